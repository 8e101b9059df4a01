// Finds the claims that go with other objects, and says what becomes of their data.

import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { apiOf } from '../client/api-client.ts';
import type { ControlClient } from '../client/services.ts';
import { get, typedName } from '../objects/objects.ts';
import { lossOfClaim } from './erased-volumes.ts';
import { ifReadable, type Loss } from './report.ts';

/** Owner references can form a cycle. */
const maxOwnerDepth = 5;

/** Lists the claims of a namespace, or else of all namespaces. */
export const claimsIn = (client: ControlClient, namespace = ''): Promise<readonly PersistentVolumeClaim[]> =>
  apiOf(client).items(resources.persistentvolumeclaims, { namespace });

async function claimLoss(client: ControlClient, { metadata, spec }: PersistentVolumeClaim): Promise<string> {
  const claim = `the claim ${metadata.namespace}/${metadata.name}`;
  const name = spec.volumeName;
  if (!name) return `${claim}, which has no volume`;

  const volume = await ifReadable(apiOf(client).get(resources.persistentvolumes, { name }));
  if (volume === undefined) return `${claim} and its data, unless the volume ${name} is retained`;
  if (volume.spec.persistentVolumeReclaimPolicy === 'Retain') return `${claim}; its data stays in the volume ${name}`;
  if (localPathOf(volume) !== undefined) return `${claim}; its files go into the trash`;
  return `${claim} and all data in its volume ${name}`;
}

export async function claimLosses(client: ControlClient, claims: readonly PersistentVolumeClaim[]): Promise<Loss[]> {
  const losses: Loss[] = [];
  for (const claim of claims)
    losses.push(await lossOfClaim(client, claim, `this deletes ${await claimLoss(client, claim)}`));
  return losses;
}

/** Returns the claims that `isDeleted` selects, and those that the garbage collector deletes because all their owners go. */
export async function claimsDeletedWith(
  client: ControlClient,
  claims: readonly PersistentVolumeClaim[],
  isDeleted: (object: KubernetesObject) => boolean,
): Promise<PersistentVolumeClaim[]> {
  const owners = new Map<string, KubernetesObject | undefined>();

  async function isCollected(object: KubernetesObject, depth: number): Promise<boolean> {
    if (isDeleted(object)) return true;
    const { ownerReferences = [], namespace = '' } = object.metadata ?? {};
    if (ownerReferences.length === 0 || depth === maxOwnerDepth) return false;

    for (const { apiVersion, kind, name, uid } of ownerReferences) {
      const [resource = ''] = typedName({ apiVersion, kind }).split('/');
      const reference = { resource, name, namespace };
      if (!owners.has(uid)) owners.set(uid, await ifReadable(get<KubernetesObject>(client, reference)));
      const owner = owners.get(uid);
      if (owner === undefined || !(await isCollected(owner, depth + 1))) return false;
    }
    return true;
  }

  const deleted: PersistentVolumeClaim[] = [];
  for (const claim of claims) if (await isCollected(claim, 0)) deleted.push(claim);
  return deleted;
}
