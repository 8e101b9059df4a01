import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { claimFinalizer } from '../../apimachinery/resource-claims.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { ResourceClaim, ResourceClaimConsumerReference } from '../../apimachinery/types/resource-v1.ts';
import { pods, resourceclaims } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Lister } from '../../client/informer.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { podClaimAnnotation } from './pod-claims.ts';

/** Whether no container of the pod runs, and none will. */
export function isDone(pod: Pod): boolean {
  return isPodTerminal(pod) || (pod.metadata.deletionTimestamp !== undefined && !pod.spec.nodeName);
}

async function stillUses(
  client: ApiClient,
  podLister: Lister<Pod>,
  namespace: string,
  { apiGroup, resource, name, uid }: ResourceClaimConsumerReference,
): Promise<boolean> {
  // A consumer that is not a pod is left for its own controller to remove.
  if (apiGroup || resource !== 'pods') return true;
  const cached = podLister.get(joinKey(namespace, name));
  if (cached?.metadata.uid === uid) return !isDone(cached);
  // The cache may be behind the claim.
  const pod = await unlessNotFound(client.get(pods, { namespace, name }));
  return pod !== undefined && pod.metadata.uid === uid && !isDone(pod);
}

/** Removes pods that are done from the claim's consumers, and deallocates the claim when the last one goes. */
export async function releaseClaim(client: ApiClient, cached: ResourceClaim, podLister: Lister<Pod>): Promise<void> {
  let claim = cached;
  const key = objectKey(claim);
  const { namespace = '', finalizers = [], deletionTimestamp, annotations } = claim.metadata;
  const before = claim.status?.reservedFor ?? [];
  const inUse = await Promise.all(before.map((consumer) => stillUses(client, podLister, namespace, consumer)));
  const reservedFor = before.filter((_, index) => inUse[index]);
  const hasShrunk = reservedFor.length < before.length;
  // Without the finalizer, something other than a scheduler has allocated the claim.
  const deallocates =
    reservedFor.length === 0 && finalizers.includes(claimFinalizer) && (hasShrunk || deletionTimestamp !== undefined);

  // Each write names the version that it follows from: the scheduler may be adding a consumer.
  if (hasShrunk || (deallocates && claim.status?.allocation !== undefined)) {
    const status = {
      reservedFor: reservedFor.length === 0 ? null : reservedFor,
      ...(deallocates ? { allocation: null, devices: null } : {}),
    };
    const patch = { metadata: { resourceVersion: claim.metadata.resourceVersion }, status };
    claim = await client.patch(resourceclaims, key, patch, { type: 'merge', subresource: 'status' });
  }
  if (deallocates) {
    const { resourceVersion } = claim.metadata;
    const metadata = { resourceVersion, finalizers: finalizers.filter((name) => name !== claimFinalizer) };
    await client.patch(resourceclaims, key, { metadata }, { type: 'merge' });
  }

  // A finished pod may stay for long, and its claim would count against the quota. That of a deleted pod is garbage collected.
  const owner = controllerOf(claim);
  if (reservedFor.length > 0 || deletionTimestamp !== undefined) return;
  if (owner?.kind !== 'Pod' || annotations?.[podClaimAnnotation] === undefined) return;
  const pod = podLister.get(joinKey(namespace, owner.name));
  if (pod?.metadata.uid === owner.uid && isDone(pod))
    await client.delete(resourceclaims, key, { preconditions: { uid: claim.metadata.uid ?? '' } });
}
