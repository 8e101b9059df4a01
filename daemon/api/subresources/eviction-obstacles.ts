// `kubectl drain` and kured know nothing of the quorum or of replicated volumes, but they retry an eviction that is refused.
import { apiError } from '../../apimachinery/api-error.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes } from '../../apimachinery/types/resources.ts';
import { isUnderOperation, whyVolumeNeedsNode } from '../../volumes/replication/rules/departure.ts';
import { lastingClaimsOf } from '../../volumes/replication/rules/following-pods.ts';
import { cacheKey } from '../registry/stored-object.ts';
import type { SubresourceCreate } from '../resource-api.ts';

/** Returns a sentence if the cluster would lose its quorum without the node. */
export type QuorumCheck = (node: string) => Promise<string | undefined>;

const refusal = (reason: string, message: string): Error =>
  apiError('TooManyRequests', `Cannot evict pod yet: ${message}. To insist, delete the pod.`, {
    causes: [{ reason, message }],
  });

/**
 * Returns the refusal for a pod whose node may not go now. Only a cordon shows that the node is about to go. On any other
 * node, the next pod may simply start in the same place, so an ordinary eviction costs one look into the cache.
 */
export async function refusalByNode(
  { api: { registry } }: SubresourceCreate,
  pod: Pod,
  whyQuorumNeeds: QuorumCheck | undefined,
): Promise<Error | undefined> {
  const nodeNamed = (name: string): Node | null => registry.cached(nodes, name) ?? null;
  const { nodeName = '' } = pod.spec;
  if (nodeNamed(nodeName)?.spec?.unschedulable !== true) return undefined;

  const volumes = lastingClaimsOf(pod).flatMap((claimName) => {
    const claim = registry.cached(persistentvolumeclaims, cacheKey(pod.metadata.namespace ?? '', claimName));
    const volume = registry.cached(persistentvolumes, claim?.spec.volumeName ?? '');
    return volume !== undefined && volume.spec.claimRef?.uid === claim?.metadata.uid ? [volume] : [];
  });
  for (const volume of volumes.filter((one) => !isUnderOperation(one))) {
    const message = whyVolumeNeedsNode(volume, nodeName, nodeNamed);
    if (message !== undefined) return refusal('ReplicatedVolume', message);
  }

  const message = volumes.some(isUnderOperation) ? undefined : await whyQuorumNeeds?.(nodeName);
  return message === undefined ? undefined : refusal('Quorum', message);
}
