import { isTooLate, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Node, PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { lastingClaimsOf, whyPodAvoids, whyPodIsNotReplaced } from '../rules/following-pods.ts';
import { replicationOf } from '../rules/record.ts';

async function volumeOfClaim(
  client: ApiClient,
  namespace: string,
  name: string,
): Promise<PersistentVolume | undefined> {
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  const volumeName = claim?.spec.volumeName;
  return volumeName ? unlessNotFound(client.get(persistentvolumes, { name: volumeName })) : undefined;
}

/**
 * Deletes a pod without waiting for its node, if `winner` has taken over all its volumes. The pod may still be running,
 * but none of its writes can complete. Returns whether it was deleted.
 */
export async function replaceIfTakenOver(client: ApiClient, pod: Pod, winner: Node): Promise<boolean> {
  const { namespace = '', name = '', uid = '', deletionGracePeriodSeconds } = pod.metadata;
  // A finalizer can keep a pod that is already deleted.
  if (deletionGracePeriodSeconds === 0 || whyPodAvoids(pod, winner) !== undefined) return false;

  const isTakenOver = (volume: PersistentVolume | undefined): volume is PersistentVolume =>
    volume !== undefined &&
    replicationOf(volume)?.primary === winner.metadata.name &&
    localPathOf(volume)?.node === winner.metadata.name;
  const volumes = await Promise.all(lastingClaimsOf(pod).map((claim) => volumeOfClaim(client, namespace, claim)));
  if (!volumes.every(isTakenOver) || whyPodIsNotReplaced(pod, volumes) !== undefined) return false;

  try {
    await client.delete(pods, { namespace, name }, { gracePeriodSeconds: 0, preconditions: { uid } });
    return true;
  } catch (error) {
    if (isTooLate(error)) return false;
    throw error;
  }
}
