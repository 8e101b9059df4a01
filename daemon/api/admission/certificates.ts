import {
  CertificateRequestError,
  readCertificateRequest,
  type Subject,
} from '../../apimachinery/certificate-request.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import type { CertificateSigningRequest, ClusterTrustBundle } from '../../apimachinery/types/certificates-v1.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';

const resources = ['certificatesigningrequests.certificates.k8s.io'];
const clientSigner = 'kubernetes.io/kube-apiserver-client';
const privilegedGroup = 'system:masters';

/** Whether the user may do `verb` for a signer: by its name, or for its whole domain (`example.com/*`). */
export async function maySign(
  authorizer: AuthorizerChain,
  { identity }: AdmissionRequest,
  verb: string,
  signer: string,
): Promise<boolean> {
  const allowed = (name: string) =>
    authorizer.allows({
      identity,
      verb,
      resource: {
        group: 'certificates.k8s.io',
        version: '*',
        resource: 'signers',
        subresource: '',
        namespace: '',
        name,
      },
    });
  return (await allowed(signer)) || allowed(`${signer.slice(0, signer.indexOf('/'))}/*`);
}

/** Only users who may `approve` for a signer can approve or deny its requests. */
export const certificateApproval = (authorizer: () => AuthorizerChain): AdmissionPlugin => ({
  name: 'CertificateApproval',
  operations: ['UPDATE'],
  resources,
  async validate(request) {
    if (request.subresource !== 'approval') return;
    const { signerName } = (request.old as CertificateSigningRequest).spec;
    if (await maySign(authorizer(), request, 'approve', signerName)) return;
    throw refusal(request, `user not permitted to approve requests with signerName ${JSON.stringify(signerName)}`);
  },
});

/** Only users who may `sign` for a signer can write a certificate, or a failure, into its requests. */
export const certificateSigning = (authorizer: () => AuthorizerChain): AdmissionPlugin => ({
  name: 'CertificateSigning',
  operations: ['UPDATE'],
  resources,
  async validate(request) {
    if (request.subresource !== 'status') return;
    const before = request.old as CertificateSigningRequest;
    const { object } = request;
    const decided = (csr: CertificateSigningRequest) => [csr.status?.certificate, csr.status?.conditions ?? []];
    if (equalJson(decided(object as CertificateSigningRequest), decided(before))) return;
    const { signerName } = before.spec;
    if (await maySign(authorizer(), request, 'sign', signerName)) return;
    throw refusal(request, `user not permitted to sign requests with signerName ${JSON.stringify(signerName)}`);
  },
});

const ofGarbageCollector: ReadonlySet<string> = new Set(['ownerReferences', 'finalizers', 'managedFields']);

/** Only users who may `attest` for a signer can write its bundles. That includes their labels, by which pods select them. */
export const trustBundleAttest = (authorizer: () => AuthorizerChain): AdmissionPlugin => ({
  name: 'ClusterTrustBundleAttest',
  operations: ['CREATE', 'UPDATE'],
  resources: ['clustertrustbundles.certificates.k8s.io'],
  async validate(request) {
    const { metadata, spec } = request.object as ClusterTrustBundle;
    const old = request.old as ClusterTrustBundle | undefined;
    if (!spec.signerName) return;
    if (old && equalJson(spec, old.spec) && equalJson(metadata, old.metadata, ofGarbageCollector)) return;
    if (await maySign(authorizer(), request, 'attest', spec.signerName)) return;
    throw refusal(request, `user not permitted to attest for signerName ${JSON.stringify(spec.signerName)}`);
  },
});

/** The subject that the certificate would have. */
export function requestedSubject(request: AdmissionRequest): Subject {
  try {
    return readCertificateRequest((request.object as CertificateSigningRequest).spec.request ?? '').subject;
  } catch (error) {
    throw error instanceof CertificateRequestError ? refusal(request, `unable to parse csr: ${error.message}`) : error;
  }
}

/** No certificate makes anyone an administrator beyond the reach of RBAC. */
export const certificateSubjectRestriction: AdmissionPlugin = {
  name: 'CertificateSubjectRestriction',
  operations: ['CREATE'],
  resources,
  validate(request) {
    const { spec } = request.object as CertificateSigningRequest;
    if (spec.signerName !== clientSigner) return;
    if (!requestedSubject(request).organizations.includes(privilegedGroup)) return;
    throw refusal(request, `use of ${clientSigner} signer with ${privilegedGroup} group is not allowed`);
  },
};
