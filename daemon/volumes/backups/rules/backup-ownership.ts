// Decides which cluster and namespace own a backup. The control API and the leader share these rules.
import { unlessAlreadyExists, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { ConfigMap, PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { configmaps, namespaces } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { OperationSpec } from '../../operations/rules/operation-writes.ts';
import { consistencyOf } from './backup-consistency.ts';

export const namespaceUidOf = async (client: ApiClient, name: string): Promise<string> =>
  (await client.get(namespaces, { name })).metadata.uid ?? '';

export interface StoreIdentity {
  /** The store's cluster ID. 0 on an external etcd, whose ID is read from its status. */
  readonly clusterId: bigint;
  readonly store: { status(): Promise<{ readonly clusterId: bigint }> };
}

/**
 * Returns the tags that identify this cluster's backups. `cluster` stays the same when the cluster is restored from a
 * snapshot, and `incarnation` changes with each such restore.
 */
export const backupOriginOf = async (
  client: ApiClient,
  { clusterId, store }: StoreIdentity,
): Promise<{ cluster: string; incarnation: string }> => ({
  cluster: await namespaceUidOf(client, 'kube-system'),
  incarnation: (clusterId || (await store.status()).clusterId).toString(16),
});

/** Returns the operation request for backing up `members` as one group. The same request is written to each member's volume. */
export const backupRequestFor = (
  members: readonly { readonly claim: PersistentVolumeClaim; readonly volume: PersistentVolume }[],
): Omit<OperationSpec, 'orderedBy'> => ({
  type: 'Backup',
  ...(members.length > 1 && { group: members.map(({ volume }) => volume.metadata.name ?? '') }),
  ...(members.some(({ claim }) => consistencyOf(claim) === 'Stopped') && { stopsPods: true }),
});

/**
 * Names the ConfigMap whose existence allows a namespace to restore a backup (see `grantBackup`). It is in kube-system,
 * where the namespace's users cannot create it.
 */
const grantKey = (namespaceUid: string, backup: string) => ({
  namespace: 'kube-system',
  name: `balsa-backup-${backup}-for-${namespaceUid}`,
});

/**
 * Allows a namespace to restore one backup that was made in an earlier namespace with the same name. The permission is
 * a ConfigMap that the namespace owns, so it is deleted with the namespace.
 */
export async function grantBackup(client: ApiClient, namespace: string, backup: string, user: string): Promise<void> {
  const uid = await namespaceUidOf(client, namespace);
  if (await isGranted(client, uid, backup)) return;
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Namespace', name: namespace, uid }];
  const metadata = { ...grantKey(uid, backup), ownerReferences };
  const grant: ConfigMap = { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { grantedBy: user } };
  await unlessAlreadyExists(client.create(configmaps, grant));
}

export const isGranted = async (client: ApiClient, namespaceUid: string, backup: string): Promise<boolean> =>
  (await unlessNotFound(client.get(configmaps, grantKey(namespaceUid, backup)))) !== undefined;
