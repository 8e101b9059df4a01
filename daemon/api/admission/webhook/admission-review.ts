import { randomUUID } from 'node:crypto';
import { isObject } from '../../../apimachinery/json-value.ts';
import type { Status } from '../../../apimachinery/types/meta-v1.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import type { AdmissionRequest, ObjectKind } from '../admission.ts';
import { objectView } from '../object-view.ts';

/** `request` of an AdmissionReview, which is also `request` in CEL. */
export interface ReviewRequest {
  readonly uid: string;
  readonly kind: object;
  readonly resource: object;
  readonly [field: string]: unknown;
}

/** A webhook's response. */
export interface ReviewResponse {
  readonly uid: string;
  readonly allowed: boolean;
  readonly status?: Status;
  readonly patch?: string;
  readonly patchType?: string;
  readonly warnings?: readonly string[];
  readonly auditAnnotations?: Readonly<Record<string, string>>;
}

const optionsKinds: Readonly<Record<string, string>> = {
  CREATE: 'CreateOptions',
  UPDATE: 'UpdateOptions',
  DELETE: 'DeleteOptions',
};

export function reviewRequest(request: AdmissionRequest, shown: ResourceDescriptor): ReviewRequest {
  const { row, identity, operation, dryRun } = request;
  const isConnection = operation === 'CONNECT';
  const view = objectView(request, shown);
  const kindOf = ({ group, version, kind }: ObjectKind) => ({ group, version, kind });
  const resourceOf = ({ handle: { group, version, resource } }: ResourceDescriptor) => ({ group, version, resource });
  const { subresource, name } = request;
  // A namespace is said to be in itself.
  const namespace = row.storage === 'namespaces' ? name : request.namespace;
  return {
    uid: randomUUID(),
    kind: kindOf(view.kind),
    resource: resourceOf(shown),
    ...(subresource === '' ? {} : { subResource: subresource }),
    requestKind: kindOf(objectView(request, row).kind),
    requestResource: resourceOf(row),
    ...(subresource === '' ? {} : { requestSubResource: subresource }),
    ...(name === '' ? {} : { name }),
    ...(namespace === '' ? {} : { namespace }),
    operation,
    userInfo: {
      username: identity.name,
      ...(identity.uid === undefined ? {} : { uid: identity.uid }),
      groups: identity.groups,
      ...(identity.extra === undefined ? {} : { extra: identity.extra }),
    },
    object: view.show(request.object) ?? null,
    oldObject: view.show(request.old) ?? null,
    dryRun,
    options: isConnection
      ? null
      : {
          ...Object.fromEntries(Object.entries(request.options ?? {}).filter(([option]) => option !== 'dryRun')),
          kind: optionsKinds[operation] ?? '',
          apiVersion: 'meta.k8s.io/v1',
          ...(dryRun ? { dryRun: ['All'] } : {}),
        },
  };
}

/** Checks an answer; throws with the words after `received invalid webhook response: `. */
export function readResponse(answer: unknown, uid: string, version: string, mayPatch: boolean): ReviewResponse {
  if (!isObject(answer)) throw new Error('webhook response is no object');
  const { response } = answer;
  // Webhooks from before v1 need say neither what their answer is nor what it is to.
  if (version === 'v1beta1' && isObject(response))
    return { ...(response as unknown as ReviewResponse), patchType: 'JSONPatch', ...(!mayPatch && { patch: '' }) };
  const expected = `admission.k8s.io/${version}`;
  if (version === 'v1' && (answer['apiVersion'] !== expected || answer['kind'] !== 'AdmissionReview')) {
    throw new Error(
      `expected webhook response of ${expected}, Kind=AdmissionReview, got ${String(answer['apiVersion'] ?? '')}, Kind=${String(answer['kind'] ?? '')}`,
    );
  }
  if (!isObject(response)) throw new Error('webhook response was absent');
  const { patch, patchType = null } = response;
  if (response['uid'] !== uid)
    throw new Error(`expected response.uid=${JSON.stringify(uid)}, got ${JSON.stringify(response['uid'] ?? '')}`);
  if (patch && !mayPatch) throw new Error('validating webhook may not return response.patch');
  if (patchType !== null && !mayPatch) throw new Error('validating webhook may not return response.patchType');
  if (patch && patchType === null) throw new Error('webhook returned response.patch but not response.patchType');
  if (!patch && patchType !== null) throw new Error('webhook returned response.patchType but not response.patch');
  return response as unknown as ReviewResponse;
}
