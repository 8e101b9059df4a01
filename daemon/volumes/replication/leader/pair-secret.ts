// The Secret with which a volume's two copies authenticate each other.
import { randomBytes } from 'node:crypto';
import { unlessAlreadyExists, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { secrets } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { type Replication, secretOf } from '../rules/record.ts';

/** DRBD takes up to 63 characters. */
const secretBytes = 24;

/** Creates the Secret of the record's pair, and deletes those of earlier pairs. The last one is collected with the volume. */
export async function syncPairSecret(
  client: ApiClient,
  volume: PersistentVolume,
  record: Replication | undefined,
): Promise<void> {
  const { name = '', uid = '' } = volume.metadata;
  const wanted = record?.copies.length === 2 ? secretOf(name, record) : undefined;
  const { namespace, name: prefix } = secretOf(name, { copies: [], primary: '' });
  const { items } = await client.list(secrets, { namespace, metadataOnly: true, skipUnreadable: true });
  const existing = items
    .filter(({ metadata }) => metadata.name?.startsWith(prefix) && metadata.ownerReferences?.[0]?.uid === uid)
    .map(({ metadata }) => metadata.name ?? '');

  if (wanted !== undefined && !existing.includes(wanted.name)) {
    const ownerReferences = [{ apiVersion: 'v1', kind: 'PersistentVolume', name, uid }];
    const data = { secret: btoa(randomBytes(secretBytes).toString('hex')) };
    const secret = { metadata: { ...wanted, ownerReferences }, immutable: true, data };
    await unlessAlreadyExists(client.create(secrets, secret));
  }
  for (const earlier of existing.filter((one) => one !== wanted?.name))
    await unlessNotFound(client.delete(secrets, { namespace, name: earlier }));
}
