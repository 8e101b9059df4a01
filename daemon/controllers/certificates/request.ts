import {
  type CertificateRequest,
  CertificateRequestError,
  readCertificateRequest,
} from '../../apimachinery/certificate-request.ts';
import type { CertificateSigningRequest } from '../../apimachinery/types/certificates-v1.ts';
import { own } from '../../lib/own-keys.ts';

export const signers = {
  apiClient: 'kubernetes.io/kube-apiserver-client',
  kubeletClient: 'kubernetes.io/kube-apiserver-client-kubelet',
  kubeletServing: 'kubernetes.io/kubelet-serving',
} as const;

export type SignerName = (typeof signers)[keyof typeof signers];

const nodeGroup = 'system:nodes';
const nodeUser = 'system:node:';

/** Returns the request as it would be signed, or why its signer refuses it. Undefined: the signer is not one of Kubernetes' own. */
export function judgeRequest({
  spec,
}: CertificateSigningRequest): CertificateRequest | { readonly problem: string } | undefined {
  const rule = own(signerRules, spec.signerName);
  if (rule === undefined) return undefined;
  try {
    const request = withOwnUnit(readCertificateRequest(spec.request));
    const problem = rule(request, spec.usages ?? []);
    return problem === undefined ? request : { problem };
  } catch (error) {
    if (!(error instanceof CertificateRequestError)) throw error;
    return { problem: error.message };
  }
}

/** The organizational unit names the node that holds a certificate, so a node's certificate may name no other. */
function withOwnUnit(request: CertificateRequest): CertificateRequest {
  const {
    commonNames: [user = ''],
    units,
  } = request.subject;
  if (!user.startsWith(nodeUser)) return request;
  return { ...request, subject: { ...request.subject, units: units.filter((unit) => nodeUser + unit === user) } };
}

export function hasCondition(request: CertificateSigningRequest, type: string): boolean {
  return (
    request.status?.conditions?.some((condition) => condition.type === type && condition.status === 'True') ?? false
  );
}

const nameProblems: readonly { readonly type: string; readonly problem: string }[] = [
  { type: 'dns', problem: 'DNS subjectAltNames are not allowed' },
  { type: 'email', problem: 'Email subjectAltNames are not allowed' },
  { type: 'ip', problem: 'IP subjectAltNames are not allowed' },
  { type: 'url', problem: 'URI subjectAltNames are not allowed' },
];

function forbiddenName({ names }: CertificateRequest, allowed: readonly string[] = []): string | undefined {
  return nameProblems.find(({ type }) => !allowed.includes(type) && names.some((name) => name.type === type))?.problem;
}

/** Encipherment is for RSA keys alone, so it may be left out. */
function usageProblem(usages: readonly string[], purpose: string): string | undefined {
  const required = ['digital signature', 'key encipherment', purpose].sort();
  const given = new Set(usages);
  const has = required.filter((usage) => given.has(usage) || usage === 'key encipherment');
  const others = [...given].filter((usage) => !required.includes(usage));
  return has.length === required.length && others.length === 0
    ? undefined
    : `usages did not match [${required.join(' ')}]`;
}

function nodeProblem({ subject: { commonNames, organizations } }: CertificateRequest): string | undefined {
  if (organizations.length !== 1 || organizations[0] !== nodeGroup) return 'subject organization is not system:nodes';
  return commonNames[0]?.startsWith(nodeUser) ? undefined : 'subject common name does not begin with system:node:';
}

/** Why a signer does not sign a request; undefined: it does. Kubernetes' rules for its own signers. */
export const signerRules: Readonly<
  Record<SignerName, (request: CertificateRequest, usages: readonly string[]) => string | undefined>
> = {
  [signers.apiClient]: (_request, usages) => {
    const other = usages.find((usage) => !['digital signature', 'key encipherment', 'client auth'].includes(usage));
    if (other !== undefined) return `invalid usage for client certificate: ${other}`;
    return usages.includes('client auth') ? undefined : 'missing required usage for client certificate: client auth';
  },
  [signers.kubeletClient]: (request, usages) =>
    nodeProblem(request) ?? forbiddenName(request) ?? usageProblem(usages, 'client auth'),
  [signers.kubeletServing]: (request, usages) => {
    if (!request.names.some(({ type }) => type === 'dns' || type === 'ip')) {
      return nodeProblem(request) ?? 'DNS or IP subjectAltName is required';
    }
    return nodeProblem(request) ?? forbiddenName(request, ['dns', 'ip']) ?? usageProblem(usages, 'server auth');
  },
};
