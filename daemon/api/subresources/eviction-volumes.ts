// `kubectl drain` and kured know nothing of replicated volumes, but they retry an eviction that is refused.
import { apiError } from '../../apimachinery/api-error.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import { replicatedVolumeCause, whyVolumeRefusesEviction } from '../../local-path/rules/replication/departure.ts';
import { lastingClaimsOf } from '../../local-path/rules/replication/following-pods.ts';
import { cacheKey } from '../registry/stored-object.ts';
import type { SubresourceCreate } from '../resource-api.ts';

/**
 * Returns the refusal for a pod that could run nowhere after its eviction, until its replicated volume can switch nodes.
 * On a node that is not cordoned, the next pod simply starts in the same place.
 */
export function volumeRefusalOf({ api: { registry } }: SubresourceCreate, pod: Pod): Error | undefined {
  const read = <T>(resource: string, namespace: string, name = ''): T | undefined =>
    registry.hub.cacheOf(registry.require('', 'v1', resource)).get(cacheKey(namespace, name))?.object as T | undefined;
  const nodeNamed = (name: string): Node | null => read<Node>('nodes', '', name) ?? null;
  const { nodeName = '' } = pod.spec;
  if (nodeNamed(nodeName)?.spec?.unschedulable !== true) return undefined;

  for (const claimName of lastingClaimsOf(pod)) {
    const claim = read<PersistentVolumeClaim>('persistentvolumeclaims', pod.metadata.namespace ?? '', claimName);
    const volume = read<PersistentVolume>('persistentvolumes', '', claim?.spec.volumeName);
    if (volume === undefined || volume.spec.claimRef?.uid !== claim?.metadata.uid) continue;
    const message = whyVolumeRefusesEviction(volume, nodeName, nodeNamed);
    if (message !== undefined)
      return apiError('TooManyRequests', `Cannot evict pod yet: ${message}. To insist, delete the pod.`, {
        causes: [{ reason: replicatedVolumeCause, message }],
      });
  }
  return undefined;
}
