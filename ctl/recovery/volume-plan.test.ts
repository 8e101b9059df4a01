import { mkdirSync, renameSync, rmdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { writeIdentity } from '../../daemon/volumes/directories/node/identity.ts';
import { generationOf, localPathObject, makeRequestOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { requireFreeSpace } from './free-space.ts';
import { planVolumes } from './volume-plan.ts';

const directory = 'pvc-1_shop_data';
const nodes = ['server', 'agent'].map((name) => ({ metadata: { name } }));

/** The plan for one volume of generation 2. `onDisk`: the generation of its directory on this machine. */
async function planOf(t: Test, situation) {
  const { node = 'server', nodeName = 'new', choice = 'servers', onDisk, isEmptied, backup = {}, parent } = situation;
  const dataDir = t.testdir();
  const here = join(dataDir, 'local-path', directory);
  if (onDisk !== undefined) mkdirSync(here, { recursive: true });
  if (onDisk > 0) await writeIdentity({ path: here }, onDisk);
  if (isEmptied) {
    renameSync(here, `${here}.gone`);
    mkdirSync(here);
  }
  if (situation.isImage) {
    rmdirSync(here);
    symlinkSync('.balsa-images/pvc-1/mount/files', here);
  }
  const path = nodeName === node ? here : join(parent ?? '/nonexistent/local-path', directory);
  const spec = {
    storageClassName: 'disk',
    claimRef: { namespace: 'shop', name: 'data' },
    capacity: { storage: '1Gi' },
  };
  const volume = { ...localPathObject({ volume: 'pvc-1', node, path }, spec), status: { phase: 'Bound' } };
  volume.metadata.uid = 'uid';
  Object.assign(volume.metadata.annotations, { 'balsa.io/directory-generation': '2', 'balsa.io/make-directory': '3' });
  if (situation.standby !== undefined) {
    const copies = [node, situation.standby].map((node, index) => ({
      id: `0000000${index}`,
      node,
      path: node === nodeName ? here : path,
      state: 'Current',
      decisions: 0,
    }));
    volume.metadata.annotations['balsa.io/replication'] = JSON.stringify({ copies, primary: node });
  }
  const backups = backup ? [{ id: 'abcdef', volume: 'pvc-1', node, isAfterSnapshot: true, ...backup }] : [];
  const config = { nodeName, dataDir, role: ['server', 'agent'] };
  const objects = { volumes: [volume], nodes, classes: [{ metadata: { name: 'disk' }, parameters: { path: parent } }] };
  return { here, plans: await planVolumes({ config, objects, servers: ['server'], backups, choice }) };
}

const restores = { action: 'restore', operation: { type: 'Restore', backup: 'abcdef', isRecovery: true } };
const unordered = (action: string, note?: RegExp) => ({ action, operation: undefined, ...(note && { note }) });

for (const [title, situation, expected] of [
  ["a server's volume", {}, restores],
  ['the same name on an empty disk', { nodeName: 'server' }, restores],
  ['that of a node that was removed', { node: 'gone' }, restores],
  ["an agent's", { node: 'agent' }, unordered('stay')],
  ["a lost agent's", { node: 'agent', choice: 'all' }, restores],
  ['none is wanted', { choice: 'none' }, unordered('stay')],
  ['files on this disk', { nodeName: 'server', onDisk: 2 }, unordered('keep')],
  ['files in an image that is not mounted', { nodeName: 'server', onDisk: 2, isImage: true }, unordered('keep')],
  ['files under another name', { onDisk: 3 }, { action: 'keep', operation: { type: 'Adopt', generation: 4 } }],
  ['an older copy on this disk', { onDisk: 1 }, unordered('wait', /Move it away/)],
  ['a directory without an identity', { nodeName: 'server', onDisk: 0 }, unordered('wait', /Move it away/)],
  ['an empty directory in its place', { nodeName: 'server', onDisk: 2, isEmptied: true }, unordered('wait', /Move it/)],
  ['a copy on an agent', { standby: 'agent' }, unordered('wait', /use-copy data -n shop --node agent/)],
  ["the standby's disk", { standby: 'new', onDisk: 2, isImage: true }, unordered('keep', /--node new/)],
  ['a copy under another name', { standby: 'gone', onDisk: 2, isImage: true }, unordered('wait', /--unlisted/)],
  [
    'both copies are lost',
    { standby: 'agent', choice: 'all' },
    { ...restores, changed: { metadata: { annotations: { 'balsa.io/replication': /Unconfirmed.*Unconfirmed/ } } } },
  ],
  ['no backup', { backup: null }, unordered('wait', /no backup/)],
  ['moved to an agent since', { backup: { node: 'agent' } }, unordered('wait', /accept pvc-1 --node agent/)],
  ['moved from an agent before', { backup: { node: 'agent', isAfterSnapshot: false } }, restores],
  ['moved from an agent since', { node: 'agent', backup: { node: 'server' } }, restores],
  ['grown since', { backup: { size: '2Gi' } }, { changed: { spec: { capacity: { storage: '2Gi' } } } }],
  ["in its class's path", { parent: '/nonexistent' }, { operation: { target: { path: `/nonexistent/${directory}` } } }],
])
  t.test(title, async (t) => t.match((await planOf(t, situation)).plans, [expected]));

t.test('a volume that is restored goes to this data directory, and is never made empty', async (t) => {
  const { here, plans } = await planOf(t, {});
  t.match(plans[0].operation.target, { node: 'new', path: here });
  t.same([makeRequestOf(plans[0].changed), generationOf(plans[0].changed)], [0, 2]);
});

t.test('a claim that is newer than the snapshot is named', async (t) => {
  const { plans } = await planOf(t, { backup: { volume: 'pvc-2', namespace: 'shop', claim: 'new' } });
  t.match(plans[1], unordered('wait', /newer than the snapshot.*volume restore new -n shop/));
});

t.test('backups that do not fit are refused', async (t) => {
  const { plans } = await planOf(t, {});
  await requireFreeSpace(plans, async () => 1);
  await t.rejects(
    requireFreeSpace(plans, async () => 2 ** 60),
    /the volumes need .* nothing was changed/,
  );
});
