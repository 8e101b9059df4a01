import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { mountSnapshot } from '../../../daemon/kubelet/volumes/mount-snapshot.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { requireRoot } from '../../harness/test-node.ts';

requireRoot();

t.test('an image volume may have a hundred layers', async (t) => {
  const root = temporaryDirectory(t);
  const volume = join(root, 'volume');
  mkdirSync(volume);
  t.teardown(() => {
    spawnSync('umount', [volume]);
  });
  const layers = Array.from({ length: 100 }, (_, number) => {
    const layer = join(root, `io.containerd.snapshotter.v1.overlayfs/snapshots/${number}/fs`);
    mkdirSync(layer, { recursive: true });
    writeFileSync(join(layer, `file-${number}`), '');
    return layer;
  });
  await mountSnapshot({ type: 'overlay', source: 'overlay', options: [`lowerdir=${layers.join(':')}`] }, volume);
  t.equal(readdirSync(volume).length, layers.length);
});
