import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { DiskReserve } from '../../../daemon/host/disk-reserve.ts';
import { slowness, soon } from '../../../daemon/lib/testing/eventually.ts';
import { reserveIn } from '../../../daemon/volumes/operations/node/copy/free-space.ts';
import { sh } from '../../harness/commands.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { mountFileSystem } from '../../harness/volumes.ts';
import { contextOf, createRig, inView, type Rig, startPod, viewOf } from './view-rig.ts';

/** A backup's copy leaves pods their space, and is called Instant only if it is of one moment. */
requireRoot();
t.setTimeout(300_000 * slowness);

const MiB = 2 ** 20;
const idle = async () => {};
const preHook = (script: string) => ({ 'pre.hook.backup.velero.io/command': JSON.stringify(['sh', '-ec', script]) });
const halfOf = (signal: string) => [{ signal, amount: { percent: 50 } }];

const mounts = {
  ext4: 'truncate -s 40M image; mkfs.ext4 -q -m 0 -I 256 -N 1000 image; mount -o loop image disk',
  'ext4 with whole seconds': 'truncate -s 40M image; mkfs.ext4 -q -I 128 image 2>&1; mount -o loop image disk',
  tmpfs: 'mount -t tmpfs -o size=40M none disk',
};
function backupOn(t, kind: keyof typeof mounts | 'xfs'): Rig {
  if (kind === 'xfs') return { ...createRig(t, mountFileSystem(t, 'xfs', 300)), type: 'Backup' };
  const outer = mountFileSystem(t, 'ext4', 64);
  sh(`mkdir disk; ${mounts[kind]}`, outer);
  return { ...createRig(t, join(outer, 'disk')), type: 'Backup' };
}

/** The kubelet's directory is on the volume's disk, and pods are evicted when half of something is used. */
function evictingAtHalf(rig: Rig, signal: string) {
  const context = contextOf(rig);
  context.kubelet.paths.root = join(rig.path, '..');
  context.kubelet.settings.eviction.thresholds = halfOf(signal);
  return context;
}

await t.test('no copy is begun that would cross the eviction threshold for inodes', async (t) => {
  const rig = backupOn(t, 'ext4');
  sh('seq 300 | xargs touch', rig.path);
  await startPod(t, rig);
  t.match(await viewOf(rig, idle, evictingAtHalf(rig, 'nodefs.inodesFree')), {
    consistency: 'Live',
    notes: [/needs 301 inodes.*so that no pod is evicted/],
  });
  t.match(await viewOf(rig, idle), { consistency: 'Instant' }, 'it fits without that threshold');
});

await t.test('a clone on ext4 reads the files of one moment', async (t) => {
  const rig = { ...backupOn(t, 'ext4'), type: 'Clone' };
  sh('echo before >table', rig.path);
  await startPod(t, rig);
  const writeAndRead = (mount) => {
    sh('echo after >table', rig.path);
    return inView(mount, 'cat table');
  };
  t.match(await viewOf(rig, writeAndRead), { consistency: 'Instant', value: /^before/ });
});

await t.test('a restore may use the space that no eviction threshold of its disk keeps', async (t) => {
  const rig = backupOn(t, 'ext4');
  const spareFor = async (type: string, signal: string) =>
    (await reserveIn(evictingAtHalf({ ...rig, type }, signal), rig.path, 'lasting')).spareBytes();
  t.ok((await spareFor('Restore', 'imagefs.available')) > 25 * MiB, 'the images have no disk of their own');
  t.ok((await spareFor('Restore', 'nodefs.available')) < 20 * MiB);
  t.ok((await spareFor('Move', 'imagefs.available')) < 20 * MiB);
});

for (const [signal, fill] of [
  ['nodefs.available', 'fallocate -l 17M dump'],
  ['nodefs.inodesFree', 'seq 470 | xargs touch'],
])
  await t.test(`the copy is removed while a hook still runs, when ${signal} runs short`, async (t) => {
    const rig = backupOn(t, 'ext4');
    rig.annotations = preHook(`cd ${rig.path}; ${fill}; while ls ../.balsa-snapshots | grep -q .; do sleep 0.05; done`);
    await startPod(t, rig);
    const result = await viewOf(rig, idle, evictingAtHalf(rig, signal));
    t.match(result, { consistency: 'Hooks', notes: [/would have filled the disk/] });
  });

await t.test('writes do not count on the same space, and one that outgrows its estimate is stopped', async (t) => {
  const { path } = backupOn(t, 'ext4');
  const { signal } = new AbortController();
  const options = { fileSystems: { node: path }, thresholds: halfOf('nodefs.available'), files: 'lasting', signal };
  const reserve = await DiskReserve.at(path, options);
  const write = (name: string) =>
    reserve.book({ bytes: 10 * MiB, inodes: 1 }, () => fs.promises.writeFile(join(path, name), Buffer.alloc(10 * MiB)));
  const results = await Promise.allSettled([write('a'), write('b')]);
  t.same(results.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
  t.equal(fs.readdirSync(path).length, 1);

  const outgrow = async (signal: AbortSignal) => {
    sh('fallocate -l 10M more', path);
    await soon('the write is aborted', () => signal.aborted);
    throw new Error('killed');
  };
  await t.rejects(reserve.whileSpaceLasts(outgrow), /not enough free space/);
});

await t.test('a write that changes no timestamp reaches the copy, and restic reads every file', async (t) => {
  const rig = backupOn(t, 'tmpfs');
  sh('head -c 4096 /dev/zero >mapped; mkfifo ../orders', rig.path);
  await startPod(t, rig, ['sh', '-c', 'exec xfs_io mapped <>../orders']);
  const write = (letter: string) =>
    `cd ${rig.path}; echo mwrite -S ${letter.charCodeAt(0)} 0 1 >../orders; until grep -q ${letter} mapped; do sleep 0.05; done`;
  sh(`echo mmap -rw 0 4096 >../orders; ${write('a')}`, rig.path);
  rig.annotations = preHook(write('b'));
  const result = await viewOf(rig, (view) => {
    view.recordAs('0');
    return inView(view, 'head -c 1 mapped');
  });
  t.same(result, { value: 'b', consistency: 'Instant', notes: [] });
  rig.isRunning = false;
  t.match(await viewOf(rig, (view) => view.comparisonWith('0')), { value: 'Content', consistency: 'Stopped' });
});

for (const kind of ['ext4', 'ext4 with whole seconds', 'xfs'] as const)
  await t.test(`on ${kind}, a writer that is not frozen makes the backup Live`, async (t) => {
    const rig = backupOn(t, kind);
    await startPod(t, rig);
    const writer = spawn('sh', ['-c', 'while :; do echo $((n += 1)) 1<>file; done'], { cwd: rig.path });
    const result = await viewOf(rig, idle).finally(() => writer.kill());
    await once(writer, 'exit');
    t.match(result, { consistency: 'Live', notes: [/other than its pods wrote/] });
  });

await t.test('a volume without pods is not Stopped if the host writes to it', async (t) => {
  const rig = backupOn(t, 'ext4');
  const result = await viewOf(rig, async () => sh('touch file', rig.path));
  t.match(result, { consistency: 'Live', notes: [/other than its pods wrote/] });
});
