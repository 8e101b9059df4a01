import { persistentvolumes } from '../../../../daemon/apimachinery/types/resources.ts';
import { replicationOf } from '../../../../daemon/volumes/replication/rules/record.ts';
import type { ReplicationSite } from '../site.ts';

export const onFirstMachine = { nodeSelector: { 'kubernetes.io/hostname': 'm1' } };

export async function waitForProtectedVolumes(site: ReplicationSite, count: number): Promise<void> {
  await site.retry(`${count} volumes have two current copies`, async () => {
    const { items } = await site.client.list(persistentvolumes);
    const copies = items.flatMap((volume) => replicationOf(volume)?.copies ?? []);
    return copies.filter(({ state }) => state === 'Current').length === 2 * count;
  });
}

export async function deleteVolumes(site: ReplicationSite): Promise<void> {
  await site.server.kubectl(['delete', 'statefulsets,persistentvolumeclaims', '--all', '--wait=false']);
  await site.retry('the volumes are deleted', async () => {
    const { items } = await site.client.list(persistentvolumes);
    return items.every(
      ({ spec, status }) => spec?.persistentVolumeReclaimPolicy === 'Retain' && status?.phase === 'Released',
    );
  });
}
