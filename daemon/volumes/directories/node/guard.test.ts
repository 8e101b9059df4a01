import {
  chmodSync,
  cpSync,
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
import { basename, dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { apiError } from '../../../apimachinery/api-error.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { createLogger } from '../../../lib/logger.ts';
import {
  acceptRequestFor,
  generationAnnotation,
  generationOf,
  isMissing,
  localPathObject,
  makeRequestAnnotation,
  makeRequestOf,
  volumesDirectoryIn,
} from '../rules/volume.ts';
import { LocalPathGuard } from './guard.ts';
import { writeIdentity } from './identity.ts';

const provisionedAt = '2026-01-02T00:00:00Z';
const firstPod = { metadata: { creationTimestamp: '2026-01-01T00:00:00Z' }, spec: {} };
const laterPod = { metadata: { creationTimestamp: '2026-01-03T00:00:00Z' }, spec: {} };
const remove = (path: string) => rmSync(path, { recursive: true, force: true });

function setUp(t: Test) {
  const root = t.testdir();
  const [dataDir, disk, away] = ['data', 'disk', 'away'].map((name) => join(root, name));
  const client = new FakeClient();
  const options = { client, nodeName: 'n', dataDir, logger: createLogger('test', 'silent') };
  const guard = new LocalPathGuard(options);
  /** `order`: undefined for a volume that a server of an earlier release has provisioned. */
  const provision = (name: string, order?: string, parent = disk) => {
    const path = join(parent, `${name}_default_a`);
    const { metadata, spec } = localPathObject({ volume: name, node: 'n', path }, {});
    const annotations = { ...metadata.annotations, ...(order && { [makeRequestAnnotation]: order }) };
    client.seed(persistentvolumes, {
      metadata: { ...metadata, annotations, creationTimestamp: provisionedAt },
      spec,
      status: { phase: 'Bound' },
    });
    const read = () => client.get(persistentvolumes, { name });
    const admit = async (pod: object = laterPod) => guard.admit(await read(), pod);
    const accept = async () => {
      const annotations = { [makeRequestAnnotation]: String(acceptRequestFor(await read())) };
      await client.patch(persistentvolumes, { name }, { metadata: { annotations } }, { type: 'merge' });
    };
    return { path, read, admit, accept, identity: join(disk, '.balsa-identities', basename(path)) };
  };
  const used = async (name = 'pvc-1') => {
    const volume = provision(name, '1');
    await volume.admit();
    writeFileSync(join(volume.path, 'table'), 'rows');
    return volume;
  };
  const unmount = () => renameSync(disk, away);
  const mount = () => {
    remove(disk);
    renameSync(away, disk);
  };
  return { client, options, guard, dataDir, disk, away, provision, used, unmount, mount };
}

t.test('a volume is made empty, and the API knows before a pod is let in', async (t) => {
  const { client, provision } = setUp(t);
  const { path, read, admit } = provision('pvc-1', '1');
  client.patch = () => Promise.reject(apiError('ServiceUnavailable', 'no quorum'));
  for (const attempt of ['first', 'second']) await t.rejects(admit(), /no quorum/, attempt);
  delete client.patch;
  await Promise.all([admit(), admit()]);
  t.same(readdirSync(path), []);
  t.same([generationOf(await read()), makeRequestOf(await read())], [1, 0]);
});

/** Each is applied once the real disk has been put aside, and a copy of it mounted. */
const losses = {
  'the disk is not mounted': ({ disk }) => [remove(disk), mkdirSync(disk)],
  'the parent is gone': ({ disk }) => remove(disk),
  'the data directory is gone too': ({ disk, dataDir }) => [remove(disk), remove(dataDir)],
  'the directory is deleted': ({ path }) => remove(path),
  'the directory is made again': ({ path }) => [remove(path), mkdirSync(path)],
  'a new file system is on the directory': ({ path }) => [
    remove(path),
    mkdirSync(`${path}/lost+found`, { recursive: true }),
  ],
  'another disk has files at the path': ({ identity }) => remove(identity),
  'the identity is damaged': ({ identity }) => writeFileSync(identity, '{"gener'),
  'a file is in place of the parent': ({ disk }) => [remove(disk), writeFileSync(disk, '')],
};

for (const [loss, lose] of Object.entries(losses))
  t.test(`a pod waits until its volume is back: ${loss}`, async (t) => {
    const node = setUp(t);
    const volume = await node.used();
    node.unmount();
    cpSync(node.away, node.disk, { recursive: true });
    const verify = await volume.admit();
    lose({ ...node, ...volume });
    const existed = existsSync(volume.path);
    await t.rejects(verify(), /the volume is missing/, 'no container starts');
    for (const pod of [firstPod, laterPod]) await t.rejects(volume.admit(pod), /balsactl volume accept pvc-1$/);
    t.equal(existsSync(volume.path), existed);
    t.ok(isMissing(await volume.read()));
    node.mount();
    await volume.admit();
    t.equal(readFileSync(join(volume.path, 'table'), 'utf8'), 'rows');
    t.same((await volume.read()).status, { phase: 'Bound' });
  });

t.test('an empty volume that is copied with its identity, and a restored directory, are the volume', async (t) => {
  const { disk, away, provision, unmount } = setUp(t);
  const { path, admit } = provision('pvc-1', '1');
  await admit();
  unmount();
  cpSync(away, disk, { recursive: true });
  await t.resolves(admit());
  remove(path);
  mkdirSync(join(path, 'restored'), { recursive: true });
  await t.resolves(admit());
});

t.test('a volume that has moved with the data directory is pointed out, and the link brings it back', async (t) => {
  const { dataDir, disk, used } = setUp(t);
  const { path, read, admit } = await used();
  const moved = join(dataDir, 'local-path');
  renameSync(disk, moved);
  const remedy = `It is in ${moved}, as after a change of --data-dir: make ${disk} a symbolic link to that directory`;
  await t.rejects(admit(), { message: remedy });
  t.match((await read()).status.message, remedy);
  symlinkSync(moved, disk);
  await admit();
  t.equal(readFileSync(join(path, 'table'), 'utf8'), 'rows');
});

t.test('an acceptance holds once, needs no pod, and outdates the lost disk', async (t) => {
  const { guard, away, disk, used, unmount, mount } = setUp(t);
  const { path, read, admit, accept } = await used();
  unmount();
  await guard.checkAll();
  t.ok(isMissing(await read()));
  await accept();
  const ordered = await read();
  await guard.checkAll();
  t.same(readdirSync(path), []);
  await t.resolves(admit());
  remove(disk);
  await t.rejects(guard.admit(ordered, laterPod), /does not exist/, 'a remembered order makes nothing');
  t.ok(existsSync(away));
  mount();
  await t.rejects(admit(), /from before the volume was replaced/);
  await accept();
  await admit();
  t.same(readdirSync(path), ['table']);
});

t.test('an acceptance is void if the disk returns first', async (t) => {
  const { used, unmount } = setUp(t);
  const { admit, accept } = await used();
  await accept();
  await admit();
  unmount();
  await t.rejects(admit(), /does not exist/);
});

t.test('a node without a server uses its volumes, and makes none', async (t) => {
  const { options, provision, unmount, dataDir } = setUp(t);
  const { path, read, admit } = provision('pvc-1', '1');
  const remembered = await read();
  await admit();
  const offline = new LocalPathGuard({ ...options, client: { get: async () => remembered }, offline: {} });
  await t.resolves(offline.admit(remembered, firstPod));
  unmount();
  remove(dataDir);
  await t.rejects(offline.admit(remembered, firstPod), /does not exist/);
  t.notOk(existsSync(path));
});

t.test('a restored snapshot does not bring an order back to life', async (t) => {
  const { client, provision, unmount } = setUp(t);
  const { read, admit } = provision('pvc-1', '1');
  const snapshot = await read();
  await admit();
  unmount();
  client.seed(persistentvolumes, snapshot);
  await t.rejects(admit(firstPod), /does not exist/);
});

t.test('an order that an earlier release has left open makes nothing for a pod that has run', async (t) => {
  const { admit } = setUp(t).provision('pvc-1', '1');
  await t.rejects(admit({ ...firstPod, status: { phase: 'Running' } }), /does not exist/);
  await t.rejects(admit(laterPod), /does not exist/, 'nor for its successor');
});

t.test('nor does such an order make anything for a backup, while that pod runs', async (t) => {
  const { guard, provision } = setUp(t);
  const volume = await provision('pvc-1', '1').read();
  const running = { ...firstPod, status: { phase: 'Running' } };
  await t.rejects(guard.prepare(volume, undefined, running), /does not exist/);
});

t.test('a volume of an earlier release gets its identity in place, and is not made again', async (t) => {
  const { guard, dataDir, provision, unmount, mount } = setUp(t);
  const { path, read, admit, identity } = provision('pvc-1');
  mkdirSync(join(path, 'table'), { recursive: true });
  unmount();
  await t.rejects(admit(laterPod), /does not exist/);
  await t.rejects(admit({ ...firstPod, status: { phase: 'Running' } }), /does not exist/);
  for (const records of ['local-volumes', 'local-path-volumes']) {
    remove(dataDir);
    mkdirSync(join(dataDir, 'kubelet', records), { recursive: true });
    writeFileSync(join(dataDir, 'kubelet', records, 'pvc-1'), path);
    await t.rejects(admit(firstPod), /does not exist/, records);
  }
  mount();
  await guard.checkAll();
  t.ok(existsSync(identity));
  t.same(readdirSync(path), ['table']);
  t.equal(generationOf(await read()), 1);
});

t.test('a volume of an earlier release is used where no identity can be written', async (t) => {
  const { provision } = setUp(t);
  const { path, read, admit, identity } = provision('pvc-1');
  mkdirSync(path, { recursive: true });
  mkdirSync(join(identity, '../.pvc-1'), { recursive: true });
  await t.resolves(admit());
  t.equal(generationOf(await read()), 0);
});

t.test('a volume without an order is not made, even for its first pod', async (t) => {
  const { path, admit } = setUp(t).provision('pvc-1');
  await t.rejects(admit(firstPod), /does not exist/);
  t.notOk(existsSync(path));
});

t.test('a new volume waits for the disk of its neighbours', async (t) => {
  const { disk, provision, used, unmount, mount } = setUp(t);
  await used('pvc-1');
  unmount();
  const { read, admit } = provision('pvc-2', '1');
  await t.rejects(admit(), /other volumes of .* are missing/);
  t.notOk(existsSync(disk));
  t.ok(isMissing(await read()));
  mount();
  await t.resolves(admit());
  unmount();
  const third = provision('pvc-3', '1');
  await third.accept();
  await t.resolves(third.admit());
});

t.test('another node may use a volume on a shared disk, but not once the volume has been replaced', async (t) => {
  const { options, used } = setUp(t);
  const { path, read } = await used();
  const elsewhere = new LocalPathGuard({ ...options, nodeName: 'other' });
  await t.resolves(elsewhere.admit(await read(), laterPod));
  const moved = await read();
  const metadata = { ...moved.metadata, annotations: { ...moved.metadata.annotations, [generationAnnotation]: '2' } };
  await t.rejects(elsewhere.admit({ ...moved, metadata }, laterPod), /is an earlier copy/);
  await writeIdentity({ path }, 2);
  await t.rejects(elsewhere.admit(await read(), laterPod), /is an earlier copy/, 'a move that the API has forgotten');
});

t.test('the second directory of a split volume is used, and not made again', async (t) => {
  const { options, provision } = setUp(t);
  const { path, read } = provision('pvc-1', '1');
  const elsewhere = new LocalPathGuard({ ...options, nodeName: 'other' });
  await t.rejects(elsewhere.admit(await read(), firstPod), /is on node n; .* does not exist/);
  mkdirSync(path, { recursive: true });
  await t.resolves(elsewhere.admit(await read(), firstPod));
});

const modeOf = (path: string): number => statSync(path).mode & 0o777;

t.test("a new volume lies in a closed directory, and the owner's shared one keeps its mode", async (t) => {
  const { guard, disk, provision } = setUp(t);
  mkdirSync(join(disk, 'films'), { recursive: true });
  chmodSync(disk, 0o755);
  const { path, admit } = provision('pvc-1', '1', volumesDirectoryIn(disk));
  await admit();
  t.strictSame([modeOf(disk), modeOf(dirname(path))], [0o755, 0o700]);

  chmodSync(dirname(path), 0o755);
  await guard.checkAll();
  t.strictSame([modeOf(disk), modeOf(dirname(path))], [0o755, 0o750], 'a move to a node of 0.6.0 leaves it open');
});

t.test('the first volume in the closed directory waits for the disk of the older ones', async (t) => {
  const { disk, provision, used, unmount, mount } = setUp(t);
  await used();
  unmount();
  mkdirSync(disk);
  const { admit } = provision('pvc-2', '1', volumesDirectoryIn(disk));
  await t.rejects(admit(firstPod), /is not created while the other volumes/);
  mount();
  await t.resolves(admit(firstPod));
});

t.test('a volume of 0.6.0 keeps its place on other nodes', async (t) => {
  t.equal(volumesDirectoryIn('/disk/', '/disk/pvc-1_default_a'), '/disk');
  t.equal(volumesDirectoryIn('/disk', '/disk/balsa-claims/pvc-1_default_a'), '/disk/balsa-claims');
});
