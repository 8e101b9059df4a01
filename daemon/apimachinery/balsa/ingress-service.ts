// The Service that leads to the built-in Ingress proxy.
import type { Service } from '../types/core-v1.ts';

export const proxyServiceKey = { namespace: 'kube-system', name: 'balsa-ingress' } as const;
export const proxyServiceLabels = { 'app.kubernetes.io/name': 'balsa-ingress' } as const;

/**
 * The annotation on the Service while the proxy serves the class `traefik`. DNS and NetworkPolicies then take the proxy for Traefik
 * in kube-system. A second Service under that name would make the install of Traefik's chart fail.
 */
export const traefikAlias = { key: 'balsa.io/stands-in-for', value: 'traefik' } as const;

export const isProxyService = ({ metadata }: Service): boolean =>
  metadata.labels?.['app.kubernetes.io/name'] === proxyServiceLabels['app.kubernetes.io/name'];

export const standsInForTraefik = (service: Service | undefined): service is Service =>
  service?.metadata.annotations?.[traefikAlias.key] === traefikAlias.value;
