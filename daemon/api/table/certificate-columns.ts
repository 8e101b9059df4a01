import { humanDuration } from '../../apimachinery/duration.ts';
import type {
  CertificateSigningRequest,
  ClusterTrustBundle,
  PodCertificateRequest,
} from '../../apimachinery/types/certificates-v1.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { ageColumn, labelText, nameColumn, orNone, text } from './column.ts';

/** `Approved,Issued`; a decision wins over `Pending`. */
function requestCondition({ status }: CertificateSigningRequest): string {
  const has = (type: string) => status?.conditions?.some((condition) => condition.type === type) === true;
  const words = [has('Denied') ? 'Denied' : has('Approved') ? 'Approved' : 'Pending'];
  if (has('Failed')) words.push('Failed');
  if (status?.certificate) words.push('Issued');
  return words.join(',');
}

export const certificateRequestColumns: readonly Column<CertificateSigningRequest>[] = [
  nameColumn,
  ageColumn,
  text('SignerName', ({ spec }) => orNone(spec.signerName)),
  text('Requestor', ({ spec }) => spec.username ?? ''),
  text('RequestedDuration', ({ spec }) =>
    spec.expirationSeconds === undefined ? '<none>' : humanDuration(spec.expirationSeconds * 1000),
  ),
  text('Condition', requestCondition),
];

export const trustBundleColumns: readonly Column<ClusterTrustBundle>[] = [
  nameColumn,
  text('SignerName', ({ spec }) => orNone(spec.signerName)),
];

export const podCertificateColumns: readonly Column<PodCertificateRequest>[] = [
  nameColumn,
  text('PodName', ({ spec }) => spec.podName),
  text('ServiceAccountName', ({ spec }) => spec.serviceAccountName),
  text('NodeName', ({ spec }) => spec.nodeName),
  text('SignerName', ({ spec }) => spec.signerName),
  text('State', ({ status }) => status?.conditions?.[0]?.type ?? 'Pending'),
  text('UnverifiedUserAnnotations', ({ spec }) => labelText(spec.unverifiedUserAnnotations), true),
];
