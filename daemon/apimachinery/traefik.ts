// The names that Traefik and its Helm charts have in k3s.
import type { IngressClass } from './types/networking-v1.ts';

/** The `spec.controller` of the IngressClasses that Traefik serves. */
export const traefikController = 'traefik.io/ingress-controller';
/** The HelmChart, its release, its HelmChartConfig and its Service. */
export const traefikKey = { namespace: 'kube-system', name: 'traefik' } as const;
export const traefikCrdKey = { namespace: 'kube-system', name: 'traefik-crd' } as const;
/** The command that messages name. */
export const useTraefikCommand = 'balsactl config set ingress-controller=traefik';

export const isTraefiksClass = ({ spec }: IngressClass): boolean => spec.controller === traefikController;
