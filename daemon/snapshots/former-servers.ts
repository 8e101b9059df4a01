import type { ApiClient } from '../client/api-client.ts';
import { revokeCertificatesOf } from '../pki/removed-nodes.ts';
import type { PutRequest, Store } from '../store/store.ts';

/** Servers that a restore has left out, until their certificates are revoked. */
const pendingKey = Buffer.from('/balsa/former-servers');
/** There for each store that this one succeeds. */
const formerClusterKey = (clusterId: string): Buffer => Buffer.from(`/balsa/former-clusters/${clusterId}`);

const record = (key: Buffer, fields: object): PutRequest => ({
  key,
  value: Buffer.from(JSON.stringify({ format: 1, ...fields })),
});

/** Returns the records that a restored store begins with, so that servers of the old cluster are recognized when they come back. */
export function formerServerRecords(names: readonly string[], clusterIds: readonly string[]): readonly PutRequest[] {
  return [record(pendingKey, { names }), ...clusterIds.map((id) => record(formerClusterKey(id), {}))];
}

/** Revokes the certificates of the servers that a restore has left out. Runs before this server admits joins. */
export async function revokeFormerServers(store: Store, client: ApiClient): Promise<void> {
  const [pending] = (await store.range({ key: pendingKey, serializable: true })).kvs;
  if (pending === undefined) return;
  for (const name of (JSON.parse(pending.value.toString()) as { names: string[] }).names)
    await revokeCertificatesOf(client, name);
  await store.deleteRange({ key: pendingKey });
}

/** Whether this store was reset or restored from the one with that cluster id. */
export async function succeeds(running: { store: Store; clusterId: bigint }, clusterId: bigint): Promise<boolean> {
  if (clusterId === 0n || clusterId === running.clusterId) return false;
  return (await running.store.range({ key: formerClusterKey(String(clusterId)), serializable: true })).count > 0;
}
