// The point-in-time copy of a file-backed volume on ext4: a reflink copy inside the volume's image.

import fs from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { slowness, soon } from '../../../daemon/lib/testing/eventually.ts';
import { freezeRemedyFor } from '../../../daemon/volumes/backups/node/freeze-remedy.ts';
import { cloneInImage } from '../../../daemon/volumes/backups/node/reading/clone-in-image.ts';
import { withReadOnlyMount } from '../../../daemon/volumes/backups/node/reading/read-volume.ts';
import { ScratchGuard } from '../../../daemon/volumes/backups/node/reading/scratch-guard.ts';
import { placeOf, removeScratch } from '../../../daemon/volumes/backups/node/reading/snapshots.ts';
import { makeDirectory } from '../../../daemon/volumes/directories/node/backing.ts';
import { imageOf, mountImageOf } from '../../../daemon/volumes/directories/node/image.ts';
import { unmountImage } from '../../../daemon/volumes/directories/node/xfs-image.ts';
import { surveySource } from '../../../daemon/volumes/operations/node/copy/checks.ts';
import { asFileBacked } from '../../../daemon/volumes/operations/rules/conversion.ts';
import { MiB, sh } from '../../harness/sized-volumes.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { manifestOf, mountFileSystem, writeOddFiles } from '../../harness/volumes.ts';
import { contextOf, createRig, inView, startPod, viewOf } from './view-rig.ts';

requireRoot();
t.setTimeout(300_000 * slowness);

async function fileBacked(t: Test, size: string) {
  const rig = { ...createRig(t, mountFileSystem(t, 'ext4', 400)), type: 'Backup' };
  await makeDirectory(rig.path, asFileBacked({ metadata: { name: 'pvc-1' }, spec: {} }, size));
  const { mountPoint } = (await imageOf(rig.path))!;
  const snapshots = join(mountPoint, '.balsa-snapshots');
  const clones = () => (fs.existsSync(snapshots) ? fs.readdirSync(snapshots).map((name) => join(snapshots, name)) : []);
  return { rig, mountPoint, clones };
}

await t.test('the files are cloned inside the image, and the pod can overwrite them all meanwhile', async (t) => {
  const { rig, clones } = await fileBacked(t, '100Mi');
  writeOddFiles(rig.path);
  const table = join(rig.path, 'table');
  fs.writeFileSync(table, Buffer.alloc(20 * MiB, 'a'));
  const before = manifestOf(rig.path);
  await startPod(t, rig);

  const freezes: number[] = [];
  const wanted = { steady: true, onThaw: (ms: number) => freezes.push(ms) };
  const { consistency, value } = await withReadOnlyMount(contextOf(rig), wanted, async (view) => {
    fs.writeFileSync(table, Buffer.alloc(20 * MiB, 'b'), { flag: 'r+', flush: true });
    t.same(manifestOf(join(clones()[0], 'snapshot')), before);
    return inView(view, 'tail -c 1 table');
  });
  t.same([consistency, value, freezes.length, clones()], ['Instant', 'a', 1, []]);
});

await t.test('the clone is given up before the pod runs out of space', async (t) => {
  const { rig, clones } = await fileBacked(t, '40Mi');
  await startPod(t, rig);
  const { consistency, value } = await viewOf(rig, async ({ expected, signal }) => {
    if (expected === 'Live') return clones();
    sh('fallocate -l 25M "$1/new"', rig.path);
    await soon('the reader is stopped', () => signal.aborted);
    throw signal.reason;
  });
  t.same([consistency, value], ['Live', []]);
});

await t.test('a volume without room for a clone is copied beside the image, and is told to grow', async (t) => {
  const { rig, clones } = await fileBacked(t, '30Mi');
  fs.writeFileSync(join(rig.path, 'table'), Buffer.alloc(20 * MiB, 'a'));
  await startPod(t, rig);
  const { consistency, value } = await viewOf(rig, async () => clones());
  t.same([consistency, value], ['Instant', []]);
  t.equal(await freezeRemedyFor(contextOf(rig), { consistency, frozenMs: 1900 }), undefined);
  t.match(await freezeRemedyFor(contextOf(rig), { consistency, frozenMs: 2100 }), { action: 'Grow' });
});

await t.test('the extents that one backup leaves are merged before the next', async (t) => {
  const { rig } = await fileBacked(t, '200Mi');
  const table = join(rig.path, 'a "table"\n-c');
  fs.writeFileSync(table, Buffer.alloc(48 * MiB + 100, 'a'));
  const writeEveryOtherPage = (from: number, to: number): void => {
    const file = fs.openSync(table, 'r+');
    for (let offset = from; offset < to; offset += 8192) fs.writeSync(file, String(offset), offset);
    fs.fsyncSync(file);
    fs.closeSync(file);
  };
  const extents = () => Number(/nextents = (\d+)/.exec(sh('xfs_io -r -c stat "$1"', table))?.[1]);
  await startPod(t, rig);
  await viewOf(rig, async () => writeEveryOtherPage(0, 48 * MiB));
  fs.truncateSync(table, 80 * MiB);
  writeEveryOtherPage(64 * MiB, 64 * MiB + 100_000);
  t.ok(extents() > 10_000, `${extents()} extents after the first backup`);

  const state = () => sh('cksum "$1"; stat -c "%y %z" "$1"', table);
  const before = state();
  await viewOf(rig, async () => t.ok(extents() < 100, `${extents()} extents at the second`));
  t.equal(state(), before, 'the content and the times are unchanged');
  t.ok(fs.statSync(table).blocks * 512 < 50 * MiB, 'the holes stay');
});

await t.test('a clone that a power cut has left is removed once the image is mounted', async (t) => {
  const { rig, mountPoint, clones } = await fileBacked(t, '40Mi');
  const context = contextOf(rig);
  const place = await placeOf(rig.path, 'left', context.signal);
  fs.mkdirSync(place.scratch, { recursive: true });
  const [method] = cloneInImage(context, { place, guard: new ScratchGuard(context, place.scratch) });
  await method.check();
  await method.take(context.signal);

  await unmountImage(mountPoint);
  await t.rejects(removeScratch(place.scratch), { code: 'ENOENT' });
  await mountImageOf(rig.path);
  t.equal(clones().length, 1);
  await removeScratch(place.scratch);
  t.same([clones(), fs.existsSync(place.scratch)], [[], false]);
});

await t.test('the last copy of a move mounts the image, as after a reboot', async (t) => {
  const { rig, mountPoint } = await fileBacked(t, '20Mi');
  await unmountImage(mountPoint);
  t.match(await surveySource(contextOf({ ...rig, type: 'Move' })), { tracksChanges: true });
});
