/** The definitions that the ACME controller, the nodes and `balsactl why` share. */
import type { KubernetesObject } from '../resource.ts';

/** On an Ingress or a Gateway: its TLS Secrets are to be issued. Many charts have it in their values. */
export const acmeAnnotation = 'kubernetes.io/tls-acme';
/** A new value ends the back-off. */
export const retryAnnotation = 'balsa.io/acme-retry';
/** On a Secret: the ACME server that has issued it. */
export const serverAnnotation = 'balsa.io/acme-server';

export const asksForCertificates = ({ metadata }: KubernetesObject): boolean =>
  metadata?.annotations?.[acmeAnnotation]?.trim().toLowerCase() === 'true';

/** The annotation by which an object asks cert-manager, if it has one. */
export const certManagerAnnotationOf = ({ metadata }: KubernetesObject): string | undefined =>
  ['cert-manager.io/cluster-issuer', 'cert-manager.io/issuer'].find((key) => metadata?.annotations?.[key]);

export const isIssuedByCertManager = (secret: KubernetesObject | undefined): boolean =>
  secret?.metadata?.annotations?.['cert-manager.io/certificate-name'] !== undefined;

/** The reasons of events, with their types. The newest event about a Secret is its state. */
export const certificateEvents = {
  CertificateOrdered: 'Normal',
  CertificateReady: 'Normal',
  CertificateFailed: 'Warning',
  CertificateRefused: 'Warning',
  CertificateNotManaged: 'Warning',
} as const;

export type CertificateReason = keyof typeof certificateEvents;
