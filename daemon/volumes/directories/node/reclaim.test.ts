import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { FakeClient } from '../../../client/testing/fake-client.ts';
import { pretendMounted } from '../../../kubelet/testing/mount-table.ts';
import { createLogger } from '../../../lib/logger.ts';
import { replicationAnnotation } from '../../replication/rules/record.ts';
import { entryDirectory } from '../../trash/node/entries.ts';
import { trashIdOf } from '../../trash/rules/trash.ts';
import {
  deleteRequestAnnotation,
  generationAnnotation,
  localPathObject,
  localPathOf,
  makeRequestAnnotation,
  orphansOf,
  volumesToDeleteAnnotation,
} from '../rules/volume.ts';
import { identitiesDirectory, writeIdentity } from './identity.ts';
import { LocalPathVolumes } from './reclaim.ts';

function setUp(t: Test) {
  const dataDir = t.testdir();
  const client = new FakeClient();
  client.seed(nodes, { metadata: { name: 'n' }, spec: {} });
  const node = () => client.get(nodes, { name: 'n' });
  const users = new Map<string, string>();
  const logger = createLogger('test', 'silent');
  const volumes = new LocalPathVolumes({
    client,
    nodeName: 'n',
    dataDir,
    logger,
    userOf: (path) => users.get(path),
  });
  const directory = (name: string, parent = 'local-path'): string => {
    mkdirSync(join(dataDir, parent, name), { recursive: true });
    return join(dataDir, parent, name);
  };
  const names: string[] = [];
  /** A volume with an order for it, unless `change` spoils that. */
  const ordered = async (name: string, change: object = {}, path = directory(`${name}_default_a`)): Promise<string> => {
    const spec = { persistentVolumeReclaimPolicy: 'Delete', claimRef: { uid: 'claim' } };
    const volume = localPathObject({ volume: name, node: 'n', path }, spec);
    const annotations = { ...volume.metadata.annotations, [deleteRequestAnnotation]: `${name}/claim` };
    const metadata = { ...volume.metadata, uid: name, annotations };
    client.seed(persistentvolumes, { ...volume, metadata, status: { phase: 'Released' } });
    await client.patch(persistentvolumes, { name }, change, { type: 'merge' });
    names.push(name);
    const told = { metadata: { annotations: { [volumesToDeleteAnnotation]: names.join() } } };
    await client.patch(nodes, { name: 'n' }, told, { type: 'merge' });
    return path;
  };
  const statusOf = async (name: string) => (await client.get(persistentvolumes, { name })).status;
  return { client, node, users, volumes, directory, ordered, statusOf };
}

t.test('a directory goes on a valid order for that very volume, and on nothing else', async (t) => {
  const { volumes, directory, ordered, statusOf } = setUp(t);
  const doomed = await ordered('pvc-1');
  const kept = {
    retained: await ordered('pvc-2', { spec: { persistentVolumeReclaimPolicy: 'Retain' } }),
    rebound: await ordered('pvc-3', { spec: { claimRef: { uid: 'next' } } }),
    copied: await ordered('pvc-4', { metadata: { annotations: { [deleteRequestAnnotation]: 'original/claim' } } }),
    unordered: await ordered('pvc-5', { metadata: { annotations: { [deleteRequestAnnotation]: null } } }),
    foreign: await ordered('pvc-6', {}, directory('precious')),
  };
  await volumes.reclaim();
  t.notOk(existsSync(doomed));
  t.match(await statusOf('pvc-1'), { reason: 'DirectoryRemoved' });
  for (const [why, path] of Object.entries(kept)) t.ok(existsSync(path), why);
});

t.test('a volume that the Node still names but that is gone deletes nothing', async (t) => {
  const { client, volumes, ordered } = setUp(t);
  const path = await ordered('pvc-1');
  await client.patch(persistentvolumes, { name: 'pvc-1' }, { metadata: { finalizers: null } }, { type: 'merge' });
  await client.delete(persistentvolumes, { name: 'pvc-1' });
  await volumes.reclaim();
  t.ok(existsSync(path));
});

t.test('a directory that a pod uses stays until the pod is gone, and the volume says why', async (t) => {
  const { users, volumes, ordered, statusOf } = setUp(t);
  const path = await ordered('pvc-1');
  users.set(path, 'db');
  await volumes.reclaim();
  t.ok(existsSync(path));
  t.match(await statusOf('pvc-1'), { reason: 'VolumeFailedDelete', message: /the pod db uses it/ });
  users.clear();
  await volumes.reclaim();
  t.notOk(existsSync(path));
});

t.test('what has no volume stays and is reported, also when the first release remembered it', async (t) => {
  const { node, volumes, directory, ordered } = setUp(t);
  const remembered = directory('pvc-1_default_a', 'elsewhere');
  const records = directory('local-volumes', 'kubelet');
  writeFileSync(join(records, 'pvc-1'), remembered);
  const unknown = directory('pvc-2_default_a');
  await ordered('pvc-3', { spec: { persistentVolumeReclaimPolicy: 'Retain' } });
  await volumes.reclaim();
  await volumes.reportOrphans();
  t.ok(existsSync(remembered) && existsSync(unknown));
  t.same(
    orphansOf(await node()).map(({ path }) => path),
    [remembered, unknown],
  );
  t.same(readdirSync(records), [], 'a downgrade would not delete it either');
});

t.test("a directory of another node's volume is reported, also while a pod uses it", async (t) => {
  const { client, node, users, volumes, directory } = setUp(t);
  const path = directory('pvc-1_default_a');
  client.seed(persistentvolumes, localPathObject({ volume: 'pvc-1', node: 'other', path }, {}));
  users.set(path, 'db');
  await volumes.reportOrphans();
  t.same(orphansOf(await node()), [{ volume: 'pvc-1', node: 'n', path }]);
});

t.test('a disk error is reported on its volume, spares the others, and is retried', async (t) => {
  const { volumes, ordered, statusOf } = setUp(t);
  const paths = [await ordered('pvc-1'), await ordered('pvc-2')];
  await t.test('while it lasts', async (t) => {
    const inTheWay = entryDirectory(dirname(paths[0]), trashIdOf('pvc-1', 'n', undefined, undefined));
    mkdirSync(join(inTheWay, 'entry.json.new'), { recursive: true });
    t.teardown(() => rmSync(inTheWay, { recursive: true }));
    await volumes.reclaim();
    t.match(await statusOf('pvc-1'), { reason: 'VolumeFailedDelete', message: /EISDIR/ });
    t.strictSame(paths.map(existsSync), [true, false]);
  });
  await volumes.reclaim();
  t.match(await statusOf('pvc-1'), { reason: 'DirectoryRemoved' });
});

const annotated = (annotations: object) => ({ metadata: { annotations } });

t.test('a deletion waits for the disk, and spares what is at the path meanwhile', async (t) => {
  const { client, volumes, directory, ordered, statusOf } = setUp(t);
  const path = await ordered('pvc-1', annotated({ [generationAnnotation]: '1' }));
  await writeIdentity(localPathOf(await client.get(persistentvolumes, { name: 'pvc-1' })), 1);
  await ordered('pvc-2');
  const disk = dirname(path);
  renameSync(disk, `${disk}.away`);
  const other = directory('pvc-1_default_a');
  await volumes.reclaim();
  t.ok(existsSync(other));
  t.match(await statusOf('pvc-1'), { reason: 'VolumeMissing', message: /has no identity/ });
  t.match(await statusOf('pvc-2'), { reason: 'VolumeMissing' }, 'also for a volume of an earlier release');
  rmSync(disk, { recursive: true });
  renameSync(`${disk}.away`, disk);
  await volumes.reclaim();
  for (const name of ['pvc-1', 'pvc-2']) t.match(await statusOf(name), { reason: 'DirectoryRemoved' });
  t.strictSame(readdirSync(disk), ['.balsa-identities', '.balsa-trash']);
  t.strictSame(readdirSync(join(disk, '.balsa-identities')), []);
  t.equal(readdirSync(join(disk, '.balsa-trash')).length, 2);
});

t.test('a deletion without a directory ends if it was never made, or is given up', async (t) => {
  const { volumes, directory, ordered, statusOf } = setUp(t);
  const orders = { 'pvc-unmade': '1', 'pvc-accepted': '2' };
  for (const [name, order] of Object.entries(orders))
    await ordered(name, annotated({ [makeRequestAnnotation]: order }), join(directory(''), `${name}_default_a`));
  await volumes.reclaim();
  for (const name of Object.keys(orders)) t.match(await statusOf(name), { reason: 'DirectoryRemoved' }, name);
});

t.test("a reinstalled node ends a replicated volume's deletion, and spares what else is at its path", async (t) => {
  const { volumes, directory, ordered, statusOf } = setUp(t);
  const made = { [generationAnnotation]: '1' };
  const replicated = annotated({ ...made, [replicationAnnotation]: JSON.stringify({ copies: [], primary: 'n' }) });
  await ordered('pvc-1', replicated, join(directory(''), 'pvc-1_default_a'));
  const other = await ordered('pvc-2', replicated);
  await ordered('pvc-3', annotated(made), join(directory(''), 'pvc-3_default_a'));
  await volumes.reclaim();

  t.match(await statusOf('pvc-1'), { reason: 'DirectoryRemoved' });
  t.ok(existsSync(other));
  for (const name of ['pvc-2', 'pvc-3']) {
    const { reason, message } = await statusOf(name);
    t.equal(reason, 'VolumeMissing');
    t.match(message, /Its claim is deleted.*volume accept/);
    t.notMatch(message, /restore/);
  }
});

t.test('a deletion whose report was lost is reported again', async (t) => {
  const { client, volumes, ordered, statusOf } = setUp(t);
  const path = await ordered('pvc-1');
  client.patch = () => Promise.reject(new Error('no server'));
  await volumes.reclaim();
  t.notOk(existsSync(path));
  delete client.patch;
  await volumes.reclaim();
  t.match(await statusOf('pvc-1'), { reason: 'DirectoryRemoved' });
  t.same(readdirSync(identitiesDirectory(path)), []);
});

t.test('a directory stays whole while something is mounted in it', async (t) => {
  const { volumes, directory, ordered, statusOf } = setUp(t);
  await ordered('pvc-1');
  const share = directory('pvc-1_default_a/share');
  pretendMounted(t, share);
  await volumes.reclaim();
  t.ok(existsSync(share));
  t.match(await statusOf('pvc-1'), { reason: 'VolumeFailedDelete', message: /share is still mounted/ });
});

t.test('a volume that cannot be read from the API is neither removed nor called an orphan', async (t) => {
  const { client, node, volumes, ordered } = setUp(t);
  const path = await ordered('pvc-1');
  client.react(({ resource }) => {
    if (resource === 'persistentvolumes') throw new Error('no server');
  });
  await volumes.reclaim();
  await t.rejects(volumes.reportOrphans(), /no server/);
  t.same([existsSync(path), orphansOf(await node())], [true, []]);
});
