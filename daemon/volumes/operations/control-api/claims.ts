// A namespace's users may not read or write PersistentVolumes. The server does that on their behalf, after it has
// checked their access to the claim.
import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import type { ResourceAttributes } from '../../../apimachinery/types/authorization-v1.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  subjectaccessreviews,
} from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { type LocalPath, localPathOf } from '../../directories/rules/volume.ts';
import { whyNodeTakesNoPart } from '../rules/move-target.ts';

export interface ClaimName {
  readonly namespace: string;
  readonly claim: string;
}

export interface LocalClaim {
  readonly claim: PersistentVolumeClaim;
  readonly volume: PersistentVolume;
  readonly local: LocalPath;
}

export async function isAllowed(
  client: ApiClient,
  { name: user, uid, groups, extra = {} }: Identity,
  resourceAttributes: ResourceAttributes,
): Promise<boolean> {
  const extraCopy = Object.fromEntries(Object.entries(extra).map(([key, values]) => [key, [...values]]));
  const { status } = await client.review(subjectaccessreviews, {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    metadata: {},
    spec: { user, uid, groups: [...groups], extra: extraCopy, resourceAttributes },
  });
  return status?.allowed === true;
}

export async function requireAllowed(client: ApiClient, caller: Identity, wanted: ResourceAttributes): Promise<void> {
  if (await isAllowed(client, caller, wanted)) return;
  const where = wanted.namespace ? ` in the namespace "${wanted.namespace}"` : '';
  const which = wanted.name ? ` (${wanted.name})` : '';
  throw apiError(
    'Forbidden',
    `User "${caller.name}" cannot ${wanted.verb} resource "${wanted.resource}"${where}${which}`,
  );
}

/** Reads a claim and its local-path volume, if the caller may `verb` the claim. */
export async function localClaim(
  client: ApiClient,
  caller: Identity,
  verb: 'get' | 'update' | 'delete',
  request: ClaimName,
  adviceIfUnbound = 'it gets one with its first pod',
): Promise<LocalClaim> {
  const key = { namespace: request.namespace || 'default', name: request.claim };
  await requireAllowed(client, caller, { verb, resource: 'persistentvolumeclaims', ...key });
  const claim = await client.get(persistentvolumeclaims, key);
  const subject = `the claim ${key.namespace}/${key.name}`;
  const { volumeName } = claim.spec;
  const volume = volumeName ? await client.get(persistentvolumes, { name: volumeName }) : undefined;
  // A claim may name any volume, so the volume must refer back to the claim.
  if (volume === undefined || volume.spec.claimRef?.uid !== claim.metadata.uid)
    throw apiError('BadRequest', `${subject} has no volume yet: ${adviceIfUnbound}`);
  const local = localPathOf(volume);
  if (local === undefined) throw apiError('BadRequest', `${subject} has no local-path volume: use its driver's tools`);
  return { claim, volume, local };
}

/** Rejects unless the node can run the jobs of an operation now. */
export async function requireReadyNode(client: ApiClient, name: string): Promise<Node> {
  const node = await unlessNotFound(client.get(nodes, { name }));
  const problem = node === undefined ? `node ${name} is gone` : whyNodeTakesNoPart(node);
  if (problem !== undefined) throw apiError('BadRequest', problem);
  return node!;
}
