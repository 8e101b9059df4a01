import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import t, { type Test } from 'tap';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { pretendMounted } from '../../../kubelet/testing/mount-table.ts';
import { createLogger } from '../../../lib/logger.ts';
import { temporaryDirectory } from '../../../lib/testing/temporary-directory.ts';
import { removeFence } from '../../directories/node/fence.ts';
import { LocalPathGuard } from '../../directories/node/guard.ts';
import { identityFile } from '../../directories/node/identity.ts';
import { leftoverDirectories } from '../../directories/node/leftovers.ts';
import { type LocalPath, localPathObject, makeRequestAnnotation } from '../../directories/rules/volume.ts';
import { allEntries, filesIn } from '../../trash/node/entries.ts';
import { putInTrash } from '../../trash/node/put.ts';
import { restoreFromTrash } from '../../trash/node/restore.ts';
import { committed, operationOf } from '../rules/operation.ts';
import { changeVolume, finished, requestOperation, withOperation } from '../rules/operation-writes.ts';
import { send } from './copy/copy-jobs.ts';
import { adoptCopy, confirmLoss, discardCopy, identifyVolume } from './second-copies.ts';
import { checkSource, fenceSource, removeSource } from './source.ts';
import { closeStaging, fillWithNothing, finish, install, openStaging, stagingOf, undo } from './staging.ts';

const name = 'pvc-1';
const newPod = { metadata: {}, spec: {} };
const runningPod = { ...newPod, status: { phase: 'Running' } };

/** Aborts a job before its nth call to the file system, as a kill would. */
function cutAt(calls: number): AbortSignal {
  const cut = new AbortController();
  let left = calls;
  cut.signal.throwIfAborted = () => {
    if (left-- <= 0) cut.abort(new Error('cut'));
    AbortSignal.prototype.throwIfAborted.call(cut.signal);
  };
  return cut.signal;
}

const wasCut = (job: Promise<unknown>): Promise<boolean> =>
  job.then(
    () => false,
    (error) => error.message === 'cut' || Promise.reject(error),
  );

/** A volume on node `a` with the file `old`, and an operation that has staged the file `new`. */
async function staged(t: Test, type: 'Move' | 'Restore') {
  // The jobs sync their whole file system.
  const root = temporaryDirectory(t, existsSync('/dev/shm') ? '/dev/shm' : tmpdir());
  const client = new FakeClient();
  const read = () => client.get(persistentvolumes, { name });
  const [a, b] = ['a', 'b'].map((nodeName) => {
    const dataDir = join(root, nodeName);
    const options = { client, nodeName, dataDir, logger: createLogger('test', 'silent') };
    const localPaths = new LocalPathGuard(options);
    const kubelet = { ...options, localPaths, runtime: { listContainers: async () => [] } };
    const host = { kubelet, workers: { all: [], wakeAll() {} }, nodeName, dataDir };
    const local = { volume: name, node: nodeName, path: join(dataDir, 'local-path', `${name}_default_data`) };
    return {
      local,
      options,
      admit: async (pod: object = newPod) => localPaths.admit(await read(), pod),
      text: () => readFileSync(join(local.path, 'table'), 'utf8'),
      leftovers: () => readdirSync(join(dataDir, 'local-path/.balsa-operations')),
      async run(job, signal = new AbortController().signal) {
        const volume = await read();
        return job({ ...host, volume, operation: operationOf(volume), signal, report() {} });
      },
    };
  });
  const { metadata, spec } = localPathObject(a.local, {});
  metadata.annotations[makeRequestAnnotation] = '1';
  client.seed(persistentvolumes, { metadata: { ...metadata, uid: 'uid' }, spec, status: { phase: 'Bound' } });
  await a.admit();
  writeFileSync(join(a.local.path, 'table'), 'old');
  const before = await read();
  const target = type === 'Move' ? b : a;
  await requestOperation(client, name, { type, orderedBy: 'test', target: target.local });
  writeFileSync(join(await target.run(openStaging), 'table'), 'new');
  await target.run(closeStaging);
  const change = (how) => changeVolume(client, name, (volume) => how(volume, operationOf(volume)));
  const amend = (fields: object) => change((volume, operation) => withOperation(volume, { ...operation, ...fields }));
  const goTo = (step: string) => amend({ step });
  await goTo('Stop');
  await a.run(fenceSource);
  await goTo('Install');
  const commit = () => change(committed).then(() => goTo('CleanUp'));
  const end = () => change((volume, operation) => finished(volume, operation));
  return { a, b, target, before, goTo, amend, commit, end };
}

for (const type of ['Move', 'Restore'] as const) {
  t.test(`${type}: an installation that is cut anywhere can be undone, with cuts, or completed`, async (t) => {
    let cuts = 0;
    for (let isCut = true; isCut; cuts++) {
      const { a, b, target, goTo, commit, end } = await staged(t, type);
      isCut = await wasCut(target.run(install, cutAt(cuts)));
      await t.rejects(a.admit(runningPod), /being moved or restored/);
      const isUndone = cuts % 2 === 0;
      if (isUndone) {
        await goTo('Undo');
        await wasCut(target.run(undo, cutAt(cuts / 2)));
        await target.run(undo);
      } else {
        await target.run(install);
        await commit();
        await target.run(finish);
        if (type === 'Move') await a.run(removeSource);
      }
      await end();
      const owner = isUndone ? a : target;
      await owner.admit();
      t.same([owner.text(), target.leftovers()], [isUndone ? 'old' : 'new', []], `cut ${cuts}`);
      t.notOk(existsSync((owner === a ? b : a).local.path));
    }
    t.ok(cuts > 10);
  });
}

t.test('a node that starts from its checkpoint keeps pods off a fenced volume', async (t) => {
  const { a, before, goTo } = await staged(t, 'Move');
  const offline = new LocalPathGuard({ ...a.options, offline: {} });
  await t.rejects(offline.admit(before, runningPod), /no server has said/);
  await t.rejects(new LocalPathGuard(a.options).admit(before, runningPod), /no server has said/, 'an earlier read too');
  await goTo('Undo');
  await a.admit();
  await t.resolves(offline.admit(before, runningPod));
});

t.test('a source that was used after its fence is kept, and never used again', async (t) => {
  const { a, b, goTo, commit } = await staged(t, 'Move');
  await b.run(install);
  await goTo('Undo');
  await a.admit();
  await commit();
  await t.rejects(a.run(removeSource), /may have changed since it was copied/);
  t.equal(a.text(), 'old');
  await t.rejects(a.admit(runningPod), /is on node b/);
});

t.test('the old files outlive new ones that are lost after the commit', async (t) => {
  const { a, commit } = await staged(t, 'Restore');
  await a.run(install);
  await commit();
  rmSync(a.local.path, { recursive: true });
  await t.rejects(a.run(finish), /the old files are kept/);
  t.equal(a.leftovers().length, 1);
});

t.test('a restore that is undone does not make an empty directory the volume', async (t) => {
  const { a, goTo, end } = await staged(t, 'Restore');
  // Another inode, even where the file system would reuse the number.
  mkdirSync(`${a.local.path}.other`);
  rmSync(a.local.path, { recursive: true });
  renameSync(`${a.local.path}.other`, a.local.path);
  await a.run(install);
  await goTo('Undo');
  await a.run(undo);
  await t.rejects(a.run(checkSource), /replaced by an empty directory/);
  await end();
  await t.rejects(a.admit(), /the volume is missing/);
});

t.test("a failed move's copy is reported, and goes when the volume is moved there again", async (t) => {
  const { b, end } = await staged(t, 'Move');
  const { client, dataDir } = b.options;
  t.same(await leftoverDirectories(client, dataDir), []);
  await end();
  t.match(await leftoverDirectories(client, dataDir), [/\.balsa-operations\/pvc-1\./]);
  const { id } = await requestOperation(client, name, { type: 'Move', orderedBy: 'test', target: b.local });
  await b.run(openStaging);
  t.same(b.leftovers(), [`pvc-1.${id}`]);
});

t.test('nothing is staged over an earlier copy, or for an order that the disk has passed', async (t) => {
  for (const [type, refusal] of [
    ['Move', /holds an earlier copy/],
    ['Restore', /is newer than this operation/],
  ] as const) {
    const { target, goTo } = await staged(t, type);
    await target.run(install);
    await goTo('Fill');
    await t.rejects(target.run(openStaging), refusal);
  }
});

t.test('the undo of a remembered operation leaves the files that it has installed', async (t) => {
  for (const type of ['Move', 'Restore'] as const) {
    const { target, amend } = await staged(t, type);
    await target.run(install);
    await amend({ step: 'Undo', keepsInstalled: true });
    await target.run(undo);
    t.equal(target.text(), 'new');
  }
});

t.test("the undo of a group's remembered restore takes back the files that no pod has used", async (t) => {
  for (const wasUsed of [false, true]) {
    const { a, amend } = await staged(t, 'Restore');
    await a.run(install);
    if (wasUsed) await removeFence(a.options.dataDir, name);
    await amend({ step: 'Undo', keepsInstalled: true, group: [name, 'pvc-2'] });
    await a.run(undo);
    t.equal(a.text(), wasUsed ? 'new' : 'old');
  }
});

t.test('a recovery replaces no files that have turned up', async (t) => {
  const { a, amend } = await staged(t, 'Restore');
  await amend({ isRecovery: true });
  await t.rejects(a.run(confirmLoss), /has the volume/);
  await t.rejects(a.run(install), /is kept/);
  await t.rejects(a.run(openStaging), /holds an earlier copy/);
  t.equal(a.text(), 'old');
});

t.test('a second copy is deleted only while the volume is there, in another directory', async (t) => {
  const { a, b, commit, amend } = await staged(t, 'Move');
  await b.run(install);
  await commit();
  const input = await b.run(identifyVolume);
  const discard = () => a.run((context) => discardCopy({ ...context, input }));
  await amend({ type: 'Discard', step: 'Discard', source: { ...b.local, node: 'a' } });
  await t.rejects(discard(), /it is the volume itself/);
  await amend({ source: a.local });
  await discard();
  t.same([existsSync(a.local.path), b.text()], [false, 'new']);
  rmSync(b.local.path, { recursive: true });
  await t.rejects(b.run(identifyVolume), /the copy is kept/);
});

/** Makes the identity of a volume unreadable, as a failing disk does. It can still be removed. */
function breakIdentity({ path }: LocalPath): void {
  rmSync(identityFile(path));
  symlinkSync(identityFile(path), identityFile(path));
}

for (const type of ['Move', 'Restore'] as const)
  t.test(`${type}: installed files whose identity cannot be read outlive a remembered undo`, async (t) => {
    const { target, amend } = await staged(t, type);
    await target.run(install);
    await amend({ step: 'Undo', keepsInstalled: true });
    breakIdentity(target.local);
    await t.rejects(target.run(undo), /ELOOP.*balsa-identities/);
    rmSync(identityFile(target.local.path));
    writeFileSync(identityFile(target.local.path), '{"gener');
    await t.rejects(target.run(undo), /is damaged: remove it/);
    t.equal(target.text(), 'new');
  });

t.test('a directory whose identity cannot be read is not taken for an older one', async (t) => {
  const restore = await staged(t, 'Restore');
  breakIdentity(restore.a.local);
  await t.rejects(restore.a.run(openStaging), /ELOOP.*balsa-identities/);

  const { a, b, commit } = await staged(t, 'Move');
  await b.run(install);
  await commit();
  breakIdentity(a.local);
  await t.rejects(a.run(removeSource), /ELOOP.*balsa-identities/);
  t.equal(a.text(), 'old');
});

t.test('the old files stay before the commit, and while anything may use them', async (t) => {
  const { a, b, commit, amend } = await staged(t, 'Move');
  const runOn = (runtime: object, job, input?: string) =>
    a.run((context) => job({ ...context, input, kubelet: { ...context.kubelet, runtime } }));
  const busy = {
    listContainers: async () => [{ id: 'c', labels: { 'io.kubernetes.pod.name': 'db' } }],
    containerStatus: async () => ({ mounts: [{ hostPath: a.local.path }] }),
  };
  const silent = { ...busy, containerStatus: () => Promise.reject(new Error('the runtime is down')) };
  await b.run(install);
  await t.rejects(b.run(finish), /has not been committed/);
  await t.rejects(a.run(removeSource), /has not moved/);
  await commit();
  await t.rejects(runOn(busy, removeSource), /is kept: the pod db uses it/);
  await t.rejects(runOn(silent, removeSource), /the runtime is down/);
  await t.test('a mount in the volume', async (t) => {
    mkdirSync(join(a.local.path, 'share'));
    pretendMounted(t, join(a.local.path, 'share'));
    await t.rejects(a.run(removeSource), /share is still mounted/);
  });
  await amend({ type: 'Discard', step: 'Discard' });
  await t.rejects(runOn(busy, discardCopy, await b.run(identifyVolume)), /is kept: the pod db uses it/);
  t.equal(a.text(), 'old');
});

t.test('a restore replaces nothing with files that are not whole, and drops no old files', async (t) => {
  const { a, goTo } = await staged(t, 'Restore');
  const { filled, replaced } = await a.run(({ operation }) => stagingOf(operation));
  await t.rejects(a.run(fillWithNothing), /no administrator has accepted the loss of its data/);
  await t.test('a mount in the volume', async (t) => {
    pretendMounted(t, a.local.path);
    await t.rejects(a.run(openStaging), /cannot be replaced: something is mounted/);
  });
  rmSync(filled, { recursive: true });
  await t.rejects(a.run(install), /the new files are not in/);
  t.equal(a.text(), 'old');

  await a.run(closeStaging);
  await a.run(install);
  await goTo('Undo');
  rmSync(filled, { recursive: true });
  await t.rejects(a.run(undo), /the volume's old files are in/);
  t.equal(readFileSync(join(replaced, 'table'), 'utf8'), 'old');
});

t.test('a volume that is no longer locked against pods is neither replaced nor copied for the last time', async (t) => {
  const { a } = await staged(t, 'Restore');
  await removeFence(a.options.dataDir, name);
  await t.rejects(a.run(install), /is kept: it may be in use/);
  const lastPass = { stream: new PassThrough(), input: { kind: 'Last' } };
  await t.rejects(
    a.run((context) => send({ ...context, ...lastPass })),
    /is no longer locked against pods/,
  );
  t.equal(a.text(), 'old');
});

t.test('a copy that is gone does not become the volume', async (t) => {
  const { b, amend } = await staged(t, 'Move');
  await amend({ type: 'Adopt' });
  await t.rejects(b.run(adoptCopy), /ENOENT/);
  writeFileSync(b.local.path, '');
  await t.rejects(b.run(adoptCopy), /is not a directory/);
  t.notOk(existsSync(identityFile(b.local.path)));
});

t.test('a restore whose new files have vanished does not take the old ones for them', async (t) => {
  for (const triesInstall of [false, true]) {
    const { a, goTo, end } = await staged(t, 'Restore');
    rmSync(await a.run(({ operation }) => stagingOf(operation).incoming), { recursive: true });
    if (triesInstall) await t.rejects(a.run(install), /the new files have vanished/);
    await goTo('Undo');
    await a.run(undo);
    await end();
    t.strictSame([a.text(), a.leftovers()], ['old', []]);
    await a.admit();
  }
});

/** The texts of the entries in the trash of node `a`, by their cause. */
async function trashOf({ options }): Promise<Record<string, string>> {
  const { found } = await allEntries(options.dataDir, new AbortController().signal);
  const textOf = (entry) => readFileSync(join(filesIn(entry.directory, entry), 'table'), 'utf8');
  return Object.fromEntries(found.map((entry) => [entry.cause, textOf(entry)]));
}

t.test('the files that a restore replaces reach the trash, wherever the clean-up is cut', async (t) => {
  for (let cuts = 0, isCut = true; isCut; cuts += 3) {
    const { a, commit } = await staged(t, 'Restore');
    await a.run(install);
    await commit();
    isCut = await wasCut(a.run(finish, cutAt(cuts)));
    await a.run(finish);
    t.strictSame([a.text(), await trashOf(a), a.leftovers()], ['new', { Replaced: 'old' }, []]);
  }
});

t.test('a restore from the trash that is cut anywhere and undone puts the entry back', async (t) => {
  for (let cuts = 0, isCut = true; isCut; cuts += 3) {
    const { a, before, amend, goTo } = await staged(t, 'Restore');
    await a.run(undo);
    const deleted = { ...a.local, volume: 'pvc-0', path: a.local.path.replace(name, 'pvc-0') };
    mkdirSync(deleted.path);
    writeFileSync(join(deleted.path, 'table'), 'deleted');
    await putInTrash(a.options, { volume: before, place: deleted }, deleted.path);
    const [{ id }] = (await allEntries(a.options.dataDir, new AbortController().signal)).found;
    await amend({ backup: id });

    const signal = cutAt(cuts);
    isCut = await wasCut(a.run(restoreFromTrash, signal).then(() => a.run(install, signal)));
    if (!isCut) t.equal(a.text(), 'deleted');
    await goTo('Undo');
    await wasCut(a.run(undo, cutAt(cuts / 2)));
    await a.run(undo);
    t.strictSame([a.text(), await trashOf(a), a.leftovers()], ['old', { Deleted: 'deleted' }, []]);
  }
});

t.test('a deleted volume of 0.6.0 is renamed into the closed directory, and needs no space for a copy', async (t) => {
  const { a, before, amend } = await staged(t, 'Restore');
  await a.run(undo);
  await putInTrash(a.options, { volume: before, place: a.local }, a.local.path);
  const [{ id }] = (await allEntries(a.options.dataDir, new AbortController().signal)).found;
  const target = { ...a.local, path: a.local.path.replace('/pvc-', '/balsa-claims/pvc-') };
  await amend({ backup: id, source: target, target });

  await a.run(restoreFromTrash);
  await a.run(install);
  t.strictSame([readFileSync(join(target.path, 'table'), 'utf8'), await trashOf(a)], ['old', {}]);
  t.equal(statSync(join(target.path, '..')).mode & 0o777, 0o700);
});
