import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import t from 'tap';
import { podCgroupPaths } from '../../../daemon/host/cgroup-names.ts';
import { slowness, soon } from '../../../daemon/lib/testing/eventually.ts';
import { startingWith } from '../../../daemon/lib/testing/starting-with.ts';
import { freezeOfPods, whileFrozen } from '../../../daemon/volumes/backups/node/reading/freezer.ts';
import { joinGroup } from '../../../daemon/volumes/backups/node/reading/group-copy.ts';
import { undoLeftovers } from '../../../daemon/volumes/backups/node/reading/leftovers.ts';
import { withReadOnlyMount } from '../../../daemon/volumes/backups/node/reading/read-volume.ts';
import { UndoRecord } from '../../../daemon/volumes/backups/node/reading/undo-record.ts';
import { surveySource } from '../../../daemon/volumes/operations/node/copy/checks.ts';
import { send } from '../../../daemon/volumes/operations/node/copy/copy-jobs.ts';
import { sh } from '../../harness/commands.ts';
import { requireRoot } from '../../harness/test-node.ts';
import { typeScriptFlags } from '../../harness/typescript-flags.ts';
import { makeFileSystem, manifestOf, mountFileSystem, writeOddFiles } from '../../harness/volumes.ts';
import {
  cgroups,
  contextOf,
  createRig,
  inView,
  isFrozen,
  type Rig,
  runInCgroup,
  startPod,
  viewOf,
} from './view-rig.ts';

/** What a backup reads of a volume, on file systems with and without snapshots. */
requireRoot();
t.setTimeout(300_000 * slowness);

const disks = {
  xfs: mountFileSystem(t, 'xfs', 800),
  btrfs: mountFileSystem(t, 'btrfs', 800),
  ext4: mountFileSystem(t, 'ext4', 64),
};
const namesIn = (path: string): string[] => (fs.existsSync(path) ? fs.readdirSync(path) : []);
const leftovers = ({ dataDir, path }: Rig): string[] =>
  [join(dataDir, 'kubelet/volume-views'), join(path, '../.balsa-snapshots')].flatMap(namesIn);
const hooks = (pre: string, post: string, more = {}) => ({
  'pre.hook.backup.velero.io/command': JSON.stringify(['sh', '-ec', pre]),
  'post.hook.backup.velero.io/command': JSON.stringify(['sh', '-ec', post]),
  ...more,
});
const logged = hooks('echo pre >>log', 'echo post >>log');
const logOf = ({ dataDir }: Rig): string => sh('cat log 2>/dev/null | xargs', dataDir).trim();
const idle = async () => {};

/** Puts the volume into an image, as a class that enforces sizes does. */
function moveIntoImage(t, { path }: Rig, isOnBtrfs: boolean): void {
  const [image, point] = [`${path}.image`, `${path}.mount`];
  fs.writeFileSync(image, '');
  if (isOnBtrfs) execFileSync('chattr', ['+C', image]);
  makeFileSystem(image, 'xfs', 300);
  sh(`mkdir ${point}; mount -o loop ${image} ${point}; mv ${path} ${point}/files; ln -s ${point}/files ${path}`, '/');
  t.teardown(() => sh(`umount ${point}; rm ${image}`, '/'));
}

/** Writes each round's number to the files 100 to 399, in that order. */
const writer = `const fs = require('fs');
const files = Array.from({ length: 300 }, (_, at) => fs.openSync(String(100 + at), 'w'));
for (let round = 1e8; ; round++) for (const file of files) fs.writeSync(file, round + '\\n', 0);`;

for (const [disk, kind] of [
  ['xfs', 'a directory'],
  ['btrfs', 'a directory'],
  ['btrfs', 'a directory with a subvolume'],
  ['xfs', 'an image'],
  ['btrfs', 'an image'],
  ['ext4', 'a directory'],
])
  await t.test(`${kind} on ${disk} is read as of one instant`, async (t) => {
    const rig = { ...createRig(t, disks[disk]), annotations: logged, type: 'Backup' };
    if (kind === 'an image') moveIntoImage(t, rig, disk === 'btrfs');
    sh(`${kind.endsWith('subvolume') ? 'btrfs subvolume create' : 'mkdir'} inner; echo kept >inner/file`, rig.path);
    if (kind === 'a directory' && disk === 'btrfs') sh('touch nocow; chattr +C nocow; echo a >nocow', rig.path);
    await startPod(t, rig, [process.execPath, '-e', writer]);
    const last = () => fs.readFileSync(join(rig.path, '399'), 'utf8');
    await soon('the pod writes', last);
    const { value, ...result } = await viewOf(rig, async (view) => {
      t.equal(logOf(rig), 'pre post', 'the hooks are around the instant');
      const before = last();
      await soon('the pod writes again', () => last() !== before);
      t.equal(await inView(view, 'cat inner/file'), 'kept\n');
      return (await inView(view, 'cat ???')).trim().split('\n').map(Number);
    });
    t.same(result, { consistency: 'Instant', notes: [] });
    const changes = value.flatMap((round, at) => (at === 0 || round === value[at - 1] ? [] : round - value[at - 1]));
    t.match([value.length, String(changes)], [300, /^(-1)?$/]);
    t.same(leftovers(rig), []);
  });

await t.test('a copy on ext4 has the odd files, and all that changed until the freeze', async (t) => {
  const rig = { ...createRig(t, disks.ext4), type: 'Backup' };
  writeOddFiles(rig.path);
  sh(
    'mkdir a b gone; echo 1 >a/f; echo 2 >b/f; echo 3 >same; ln same twin; touch -d 2001-01-01 a/f b/f same',
    rig.path,
  );
  const changes = 'mv a c; mv b a; rmdir gone; echo 4 >same; touch -d 2001-01-01 same; ln -s /etc b; chmod 600 c/f';
  rig.annotations = hooks(`cd ${rig.path}; ${changes}`, 'true');
  await startPod(t, rig);
  const { value, ...result } = await viewOf(rig, async () => {
    const [snapshot] = namesIn(join(disks.ext4, '.balsa-snapshots'));
    return manifestOf(join(disks.ext4, '.balsa-snapshots', snapshot, 'snapshot'));
  });
  t.same(value, manifestOf(rig.path));
  t.same([result, leftovers(rig)], [{ consistency: 'Instant', notes: [] }, []]);
});

/** A pod with a volume on each of the disks. Returns the views that the jobs of their backups have. */
async function groupOn(t, [first, second]: string[], use) {
  const rigs = [first, second].map((disk) => ({ ...createRig(t, disk), type: 'Backup', annotations: logged }));
  const [log, table] = rigs.map(({ path }) => join(path, 'n'));
  const write = `const fs = require('fs'), files = ['${log}', '${table}'].map((path) => fs.openSync(path, 'w'));
    for (let n = 1e8; ; n++) for (const file of files) fs.writeSync(file, n + '\\n', 0);`;
  await startPod(t, rigs[0], [process.execPath, '-e', write]);
  await soon('the pod writes', () => fs.readFileSync(table, 'utf8'));
  const context = contextOf(rigs[0]);
  const sources = rigs.map((rig) => contextOf(rig).operation.source);
  const view = (source) => {
    const operation = { ...context.operation, source, target: source, group: sources.map(({ volume }) => volume) };
    const own = { ...context, operation, workers: contextOf({ ...rigs[0], path: source.path }).workers };
    return withReadOnlyMount(own, { steady: true, seat: joinGroup(own) }, use);
  };
  return { rig: rigs[0], views: await Promise.all(sources.map(view)) };
}

await t.test("a pod's volumes are of one instant, on any disks and between one pair of hooks", async (t) => {
  const { rig, views } = await groupOn(t, [disks.xfs, disks.ext4], (view) => inView(view, 'cat n'));
  t.match(views, [{ consistency: 'Instant' }, { consistency: 'Instant' }]);
  t.match(String(views[0].value - views[1].value), /^[01]$/);
  t.same([logOf(rig), leftovers(rig)], ['pre post', []]);
});

await t.test("without room for one volume's copy, both volumes of its pod say so", async (t) => {
  const full = mountFileSystem(t, 'ext4', 16);
  const { bavail, bsize } = fs.statfsSync(full);
  sh(`fallocate -l ${bavail * bsize - 100 * 1024} filler`, full);
  const { views } = await groupOn(t, [disks.xfs, full], async ({ expected }) => expected);
  t.match(views, [
    { value: 'Live', consistency: 'Live', notes: [/not taken at the same moment as the other claims/] },
    { value: 'Live', consistency: 'Live', notes: startingWith(/nearly full/, /not taken at the same moment/) },
  ]);
});

await t.test('a reflink copy has the odd files, and hides no change from the next backup', async (t) => {
  const rig = createRig(t, disks.xfs);
  fs.mkdirSync(join(rig.path, 'odd'));
  writeOddFiles(join(rig.path, 'odd'));
  sh('mkdir a b; echo 1 >a/f; echo 2 >b/f; touch -d 2001-01-01 a/f b/f', rig.path);
  await viewOf(rig, async (view) => {
    const [snapshot] = namesIn(join(disks.xfs, '.balsa-snapshots'));
    t.same(
      manifestOf(join(disks.xfs, '.balsa-snapshots', snapshot, 'snapshot/odd')),
      manifestOf(join(rig.path, 'odd')),
    );
    view.recordAs('0');
  });
  const changes = {
    true: 'Mtime',
    'echo 3 >new; echo 4 >>new': 'Mtime',
    'mv a c; mv b a': 'Content',
    'echo 5 >a/f; touch -d 2001-01-01 a/f': 'Content',
    'echo 6 >a/f': 'Mtime',
  };
  for (const [at, [change, comparison]] of Object.entries(changes).entries()) {
    sh(change, rig.path);
    await viewOf(rig, async (view) => {
      t.same(
        [await view.comparisonWith(String(at)), await view.comparisonWith('other')],
        [comparison, 'Content'],
        change,
      );
      view.recordAs(String(at + 1));
    });
  }
});

await t.test('a write to a mapped page during a live backup is not lost to the next', async (t) => {
  const rig = createRig(t, disks.ext4);
  sh('head -c 4096 /dev/zero >mapped; mkfifo ../orders', rig.path);
  await startPod(t, rig, ['sh', '-c', 'exec xfs_io mapped <>../orders']);
  const write = async (byte: number) => {
    fs.appendFileSync(join(disks.ext4, 'orders'), `mwrite -S ${byte} 0 1\n`);
    await soon('the pod has written', () => fs.readFileSync(join(rig.path, 'mapped'))[0] === byte);
  };
  fs.appendFileSync(join(disks.ext4, 'orders'), 'mmap -rw 0 4096\n');
  await viewOf(rig, async (view) => {
    await write(1);
    await write(2);
    view.recordAs('0');
  });
  t.equal((await viewOf(rig, (view) => view.comparisonWith('0'))).value, 'Content');
  await soon('the file shows a change', async () => {
    await write(3);
    return (await viewOf(rig, (view) => view.comparisonWith('0'))).value === 'Status';
  });
});

await t.test('the view follows no link, shows no other mount, and leaves none', async (t) => {
  const rig = createRig(t, disks.ext4);
  sh('ln -s /etc link; mkdir below', rig.path);
  fs.writeFileSync(join(mountFileSystem(t, 'ext4', 4, join(rig.path, 'below')), 'other'), '');
  const result = await viewOf(rig, async (view) => {
    await t.rejects(inView(view, 'cat link/passwd'), /Too many levels of symbolic links/);
    await t.rejects(inView(view, 'touch new'), /Read-only/);
    return inView(view, `readlink link; ls below; ! grep ${view.path} /proc/${process.pid}/mountinfo`);
  });
  t.same(result, {
    value: '/etc\n',
    consistency: 'Stopped',
    notes: [`what is mounted on ${rig.path}/below is left out`],
  });
  const context = contextOf(rig);
  const startContainer = () => context.kubelet.freezes.start(new Map([['data', { path: rig.path }]]), idle);
  t.match(await viewOf(rig, startContainer, context), { consistency: 'Live' }, 'a pod came and went');
});

await t.test('a move is refused if it would leave a mount, or the writes of a running pod, behind', async (t) => {
  const rig = createRig(t, disks.ext4);
  const survey = (type: string, step: string) => {
    const context = contextOf(rig);
    return surveySource({ ...context, operation: { ...context.operation, type, step } });
  };
  await t.resolves(survey('Move', 'Sync'));
  rig.isRunning = true;
  await t.resolves(survey('Move', 'Fill'));
  await t.rejects(survey('Move', 'Sync'), /the pod db uses the volume again/);
  rig.isRunning = false;
  mountFileSystem(t, 'ext4', 4, rig.path);
  await t.resolves(survey('Move', 'Fill'), 'a disk of its own is copied');
  mountFileSystem(t, 'ext4', 4, join(rig.path, 'lost+found'));
  await t.resolves(survey('Clone', 'Fill'));
  for (const step of ['Fill', 'Sync']) await t.rejects(survey('Move', step), /mounted on .*found would be left behind/);
});

await t.test("an interrupted backup's post hook that hangs holds up no other namespace", async (t) => {
  const rig = { ...createRig(t, disks.ext4), isRunning: true };
  for (const [name, script] of Object.entries({ a: 'cat gate', b: 'echo post >>log' })) {
    const record = UndoRecord.open(rig.dataDir, name);
    const hook = { phase: 'post', container: 'db', command: ['sh', '-c', script], timeoutMs: 0 };
    await record.owe({ postHooks: [{ pod: { name, namespace: name, uid: rig.uid }, hook }] });
    record.close();
  }
  sh('mkfifo gate', rig.dataDir);
  const undone = undoLeftovers(contextOf(rig));
  let result: unknown;
  const viewed = viewOf(rig, idle).then((seen) => {
    result = seen;
  });
  await t.resolves(soon('the others go on', () => result && logOf(rig) === 'post'));
  await fs.promises.writeFile(join(rig.dataDir, 'gate'), '');
  await Promise.all([undone, viewed]);
  t.same(leftovers(rig), []);
});

await t.test('a post hook that hangs holds up no cancellation, and is run again', async (t) => {
  const post = 'echo post >>log; if mkdir once; then exec sleep 600; fi';
  const rig = { ...createRig(t, disks.ext4), isRunning: true, annotations: hooks('true', post) };
  const cancel = new AbortController();
  const viewed = viewOf(rig, async () => cancel.abort(new Error('cancelled')), contextOf(rig, cancel.signal));
  await t.rejects(viewed, /cancelled/);
  await soon('nothing is owed', () => leftovers(rig).length === 0);
  t.equal(logOf(rig), 'post post');
});

await t.test('without snapshots the hooks are around the whole copy, however it ends', async (t) => {
  const rig = createRig(t, disks.ext4);
  await startPod(t, rig);
  t.match(await viewOf(rig, idle), { consistency: 'Live' });
  rig.annotations = logged;
  t.match(await viewOf(rig, async () => logOf(rig)), { value: 'pre', consistency: 'Hooks' });
  await t.rejects(
    viewOf(rig, () => Promise.reject(new Error('no repository'))),
    /no repository/,
  );
  t.equal(logOf(rig), 'pre post pre post');
  const write = async () => void sh('sleep 0.05; echo row >>table', rig.path);
  t.match(await viewOf(rig, write), { consistency: 'Live', notes: [/the hook does not stop the writes/] });

  rig.annotations = hooks('echo locked >&2; exit 3', 'echo post >log');
  const context = contextOf(rig);
  const failure = 'the pre hook of the pod db failed: exit status 3: "locked"';
  await t.rejects(viewOf(rig, t.fail, context), { message: failure });
  t.same([logOf(rig), context.events], ['post', [`FailedBackupHook: ${failure}`]]);
  context.workers.get().state.ending.abort();
  t.match(await viewOf(rig, idle, context), { consistency: 'Live' }, 'a pod that ends fails no backup');
  rig.annotations['pre.hook.backup.velero.io/on-error'] = 'Continue';
  t.match(await viewOf(rig, idle), { consistency: 'Live', notes: [failure] });

  rig.annotations = hooks('echo begun >log; sleep 600', 'echo post >>log');
  const cancel = new AbortController();
  const cancelled = t.rejects(viewOf(rig, t.fail, contextOf(rig, cancel.signal)), /cancelled/);
  await soon('the pre hook runs', () => logOf(rig) === 'begun');
  cancel.abort(new Error('cancelled'));
  await cancelled;
  t.same([logOf(rig), leftovers(rig)], ['begun post', []]);
});

await t.test("a hook's fsfreeze holds only on a file system of the volume's own", async (t) => {
  const [shared, own] = [createRig(t, disks.xfs), createRig(t, disks.ext4)];
  mountFileSystem(t, 'ext4', 4, own.path);
  for (const rig of [shared, own]) {
    t.teardown(() => spawnSync('fsfreeze', ['-u', rig.path]));
    Object.assign(rig, {
      isPrivileged: true,
      annotations: hooks(`fsfreeze -f ${rig.path}`, `fsfreeze -u ${rig.path}`),
    });
    await startPod(t, rig);
  }
  t.match(await viewOf(shared, idle), { consistency: 'Instant', notes: [/thawed at once/, /post hook .* failed/] });
  const isFrozen = async () => spawnSync('fsfreeze', ['-f', own.path]).status !== 0;
  t.same(await viewOf(own, isFrozen), { value: true, consistency: 'Hooks', notes: [] });
  await viewOf(own, async () => Object.assign(own, { isRunning: false }));
  t.notOk(await isFrozen(), 'it is thawed for a pod that has gone');
});

await t.test('a disk that is full, or fills, has a live copy', async (t) => {
  const rig = createRig(t, mountFileSystem(t, 'xfs', 300));
  await startPod(t, rig);
  const { bavail, bsize } = fs.statfsSync(rig.path);
  const filled = await viewOf(rig, async ({ expected, signal }) => {
    if (expected !== 'Instant') return leftovers(rig).length;
    sh(`fallocate -l ${bavail * bsize - 3 * 2 ** 20} filler`, rig.path);
    await soon('the snapshot is given up', () => signal.aborted);
    throw signal.reason;
  });
  t.match(filled, { value: 1, consistency: 'Live', notes: [/would have filled the disk/] });
  t.match(await viewOf(rig, idle), { consistency: 'Live', notes: [/its disk is nearly full/] });
});

await t.test('a clone tells how consistent it is, and its snapshot fills no disk', async (t) => {
  const rig = createRig(t, mountFileSystem(t, 'xfs', 300));
  await startPod(t, rig);
  const clone = (options: string, onListing = () => {}, acceptsLive = false) => {
    const context = contextOf(rig);
    const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done(onListing()) });
    t.teardown(() => stream.destroy());
    stream.push(`${options}\n`);
    return send({
      ...context,
      stream,
      input: { kind: 'Live', acceptsLive },
      operation: { ...context.operation, type: 'Clone' },
    });
  };
  t.same(await clone(''), { notes: ['consistency: Instant'] });
  const { bavail, bsize } = fs.statfsSync(rig.path);
  const fill = () => void sh(`[ -e filler ] || fallocate -l ${bavail * bsize - 3 * 2 ** 20} filler`, rig.path);
  t.match(await clone('source rsync --server --sender -re.iLs . ./', fill, true), { interruption: /filled the disk/ });
  await t.rejects(clone(''), /cannot be copied at one moment: .*its disk is nearly full/);
  t.match(await clone('', undefined, true), { notes: ['consistency: Live', /its disk is nearly full/] });
});

const hierarchies = [
  ['/sys/fs/cgroup', cgroups],
  ...(fs.existsSync('/sys/fs/cgroup/unified') ? [['/sys/fs/cgroup/unified', { cgroup2: true, systemd: true }]] : []),
];
for (const [root, host] of hierarchies)
  await t.test(`a freeze in ${root} ends at its limit, even while the daemon stands still`, async (t) => {
    const { uid } = createRig(t, disks.ext4);
    const cgroup = join(root, host.cgroup2 ? '' : 'freezer', podCgroupPaths(uid, host)[0]);
    t.teardown(() => host.systemd && spawnSync('rmdir', [join(cgroup, '..')]));
    await runInCgroup(t, cgroup, ['sleep', '600']);
    const [freeze, { signal }] = [freezeOfPods([uid], host, root), new AbortController()];
    await whileFrozen(freeze, 60, signal, async () => t.ok(isFrozen(cgroup)));
    t.notOk(isFrozen(cgroup));
    const standStill = async () => {
      while (isFrozen(cgroup)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    };
    await t.rejects(whileFrozen(freeze, 0.2, signal, standStill), /frozen for more than 0.2 s|did not stay frozen/);
  });

await t.test('after kill -9 the pod thaws at once, and the next start does the rest', async (t) => {
  const rig = { ...createRig(t, disks.btrfs), annotations: logged };
  await startPod(t, rig);
  const btrfs = sh('command -v btrfs', '/').trim();
  const slow = `#!/bin/sh\n${btrfs} "$@" && if [ $2 = snapshot ]; then touch ${rig.dataDir}/taken; sleep 600; fi`;
  fs.writeFileSync(join(rig.dataDir, 'btrfs'), slow, { mode: 0o755 });
  const env = { ...process.env, PATH: `${rig.dataDir}:${process.env.PATH}` };
  const program = new URL('view-rig.ts', import.meta.url).pathname;
  const daemon = spawn(process.execPath, [...typeScriptFlags, program, 'view', JSON.stringify(rig)], { env });
  t.teardown(() => daemon.kill('SIGKILL'));
  await soon('the snapshot is taken', () => fs.existsSync(join(rig.dataDir, 'taken')));
  t.ok(isFrozen(rig.cgroup));
  daemon.kill('SIGKILL');
  await once(daemon, 'exit');
  await soon('the pod is thawed', () => !isFrozen(rig.cgroup));
  t.same([logOf(rig), leftovers(rig).length], ['pre', 2]);
  // As if the watchdog had been killed too.
  fs.writeFileSync(freezeOfPods([rig.uid], cgroups).paths[0], cgroups.cgroup2 ? '1' : 'FROZEN');
  await undoLeftovers(contextOf(rig));
  t.same([isFrozen(rig.cgroup), logOf(rig), leftovers(rig)], [false, 'pre post', []]);
});
