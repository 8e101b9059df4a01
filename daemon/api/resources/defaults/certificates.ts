import type { CertificateSigningRequest } from '../../../apimachinery/types/certificates-v1.ts';

export function defaultCertificateSigningRequest(request: CertificateSigningRequest): void {
  request.status ??= {};
}
