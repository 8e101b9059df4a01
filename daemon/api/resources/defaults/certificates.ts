import type { CertificateSigningRequest, PodCertificateRequest } from '../../../apimachinery/types/certificates-v1.ts';

export function defaultCertificateSigningRequest(request: CertificateSigningRequest): void {
  request.status ??= {};
}

export function defaultPodCertificateRequest(request: PodCertificateRequest): void {
  request.spec ??= {} as PodCertificateRequest['spec'];
  request.spec.maxExpirationSeconds ??= 86_400;
  request.status ??= {};
}
