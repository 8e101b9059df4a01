import t from 'tap';
import type { MountPoint } from '../../../host/mount-table.ts';
import { hasOwnMount } from './volume-processes.ts';

const mount = (root: string, path: string, device = '147:1') => ({ device, root, path }) as MountPoint;
const host = [mount('/', '/disk/.balsa-images/pvc-1.aaaaaaaa/mount'), mount('/files', '/mnt/look')];
const isKilled = (...mounts: MountPoint[]): boolean => hasOwnMount(mounts, host, '147:1');

t.test('a failover kills those who were given the volume, and no bystander', async (t) => {
  t.ok(isKilled(mount('/files', '/data')), 'a container');
  t.ok(isKilled(mount('/files/pg', '/data')), 'a container with a subPath');
  t.ok(isKilled(...host, mount('/files', '/run/balsa-volumes/default/db')), 'a backup');
  t.notOk(isKilled(mount('/files', '/data', '147:2')), "another volume's container");
  t.notOk(isKilled(...host), 'a system service');
  t.notOk(isKilled(...host.map(({ root, path }) => mount(root, `/host${path}`))), 'a pod that mounts /');
  t.notOk(isKilled(mount('/files', '/host_pods/1/volumes/kubernetes.io~local-volume/pvc-1')), "a backup tool's agent");
});
