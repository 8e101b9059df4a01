import { formatTime } from '../../apimachinery/time.ts';
import type { CertificateSigningRequest } from '../../apimachinery/types/certificates-v1.ts';
import type { WriteContext } from './resource-descriptor.ts';
import { keepSpec, keepStatus, setOrDelete } from './status-separation.ts';

/** The server fills in the requesting user, whatever the client sent. */
export function prepareRequestForCreate(request: CertificateSigningRequest, { identity }: WriteContext): void {
  request.spec ??= { request: '', signerName: '', usages: [] };
  const { spec } = request;
  spec.username = identity.name;
  setOrDelete(spec, 'uid', identity.uid);
  spec.groups = [...identity.groups];
  if (identity.extra === undefined) delete spec.extra;
  else spec.extra = Object.fromEntries(Object.entries(identity.extra).map(([key, values]) => [key, [...values]]));
  request.status = {};
}

export function prepareRequestForUpdate(request: CertificateSigningRequest, old: CertificateSigningRequest): void {
  keepSpec(request, old);
  keepStatus(request, old);
}

/** `approval`: of the status only the conditions change. */
export function prepareRequestApproval(
  request: CertificateSigningRequest,
  old: CertificateSigningRequest,
  context: WriteContext,
): void {
  const conditions = request.status?.conditions;
  keepSpec(request, old);
  request.status = { ...old.status };
  setOrDelete(request.status, 'conditions', conditions);
  stampConditions(request, old, context);
}

const decisions = ['Approved', 'Denied'];

/** `status`: a decision that has been made stays as it is. Others are no business of this path: the rules refuse them. */
export function prepareRequestStatus(
  request: CertificateSigningRequest,
  old: CertificateSigningRequest,
  context: WriteContext,
): void {
  keepSpec(request, old);
  for (const decision of decisions) {
    const made = (old.status?.conditions ?? []).filter(({ type }) => type === decision);
    const conditions = request.status?.conditions ?? [];
    if (conditions.filter(({ type }) => type === decision).length !== made.length) continue;
    for (const [index, { type }] of conditions.entries()) if (type === decision) conditions[index] = made.shift()!;
  }
  stampConditions(request, old, context);
}

function stampConditions(request: CertificateSigningRequest, old: CertificateSigningRequest, { now }: WriteContext) {
  for (const condition of request.status?.conditions ?? []) {
    const before = old.status?.conditions?.find((other) => other.type === condition.type);
    condition.lastUpdateTime ??= formatTime(now);
    condition.lastTransitionTime ??=
      before !== undefined && before.status === condition.status ? before.lastTransitionTime : formatTime(now);
  }
}
