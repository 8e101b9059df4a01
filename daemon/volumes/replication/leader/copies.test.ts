import t, { type Test } from 'tap';
import type { NodeFields } from '../../../apimachinery/testing/objects.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, secrets } from '../../../apimachinery/types/resources.ts';
import { enforceSizeAnnotation } from '../../directories/rules/size.ts';
import { directoryRemoved, hasDeleteRequest } from '../../directories/rules/volume.ts';
import { replicationAtRemovalOf, volumesOn } from '../../operations/control-api/stranded.ts';
import { lookupIn } from '../rules/copy-health.ts';
import { overdueAnnotation, whyVolumeNeedsNode } from '../rules/departure.ts';
import { replicationHealth } from '../rules/health.ts';
import { misplacedCopyOf } from '../rules/misplaced-copy.ts';
import {
  type CopyState,
  replicatedVolumesAnnotation,
  replicationOf,
  secretOf,
  withReplication,
} from '../rules/record.ts';
import { drbdAnnotation, reportOf } from '../rules/report.ts';
import { deviceWith } from '../rules/testing/reported-volume.ts';
import { withoutDeletedCopy } from '../rules/transitions.ts';
import { freeSpace, ReplicatingCluster, verdict } from './testing/replicating-cluster.ts';

/** Starts with a pod on `a`, whose two volumes have these copies. */
async function start(
  t: Test,
  states: Record<string, CopyState>,
  given?: Record<string, NodeFields>,
  controllers?: string[],
): Promise<ReplicatingCluster> {
  const cluster = new ReplicatingCluster(given, controllers);
  for (const name of ['data', 'wal']) cluster.seedVolume(name, states);
  cluster.seedPod(['data', 'wal']);
  t.teardown(() => cluster.stop());
  await cluster.start();
  return cluster;
}

const secondNodes = (cluster: ReplicatingCluster) =>
  Promise.all(['data', 'wal'].map(async (name) => (await cluster.record(name)).copies[1]?.node));
const asStatus = { type: 'merge', subresource: 'status' } as const;
const withBinder = ['persistentvolume-binder-controller'];
const full = (name: string) => ({ annotations: freeSpace(name, 0) });
const zone = { labels: { 'topology.kubernetes.io/zone': 'one' } };
const withoutDrbd = { annotations: { [drbdAnnotation]: 'install the module' } };

t.test("a pod's volumes share their second node, each with its own port and Secret", async (t) => {
  const cluster = await start(t, { a: 'Seed' });
  const [data, wal] = [await cluster.record(), await cluster.record('wal')];
  t.same(await secondNodes(cluster), ['b', 'b']);
  t.equal(data.copies[1]?.path, '/b/data_default_data');
  t.not(data.port, wal.port);
  const values = (await cluster.all(secrets)).map((secret) => secret.data?.['secret']);
  t.equal(new Set(values).size, 2);
  const lists = (await cluster.all(nodes)).map(({ metadata }) => metadata.annotations?.[replicatedVolumesAnnotation]);
  t.same(lists, ['data,wal', 'data,wal', undefined]);

  await cluster.client.delete(secrets, secretOf('data', data));
  await cluster.report('b', { problem: 'no Secret' });
  t.equal((await cluster.all(secrets)).length, 2, 'a deleted Secret is made again');
});

/** The pod's claims have their second copies on b and c. Returns what is said about each claim. */
async function startApart(t: Test, cluster: ReplicatingCluster, podFields = {}) {
  cluster.seedVolume('data', { a: 'Current', b: 'Current' });
  cluster.seedVolume('wal', { a: 'Current', c: 'Current' });
  cluster.seedPod(['data', 'wal'], { nodeName: 'a', ...podFields });
  t.teardown(() => cluster.stop());
  await cluster.start();
  return async (name: string) => {
    const [volume, all] = [await cluster.get(persistentvolumes, name), await cluster.all(nodes)];
    const nodeNamed = (node) => all.find(({ metadata }) => metadata.name === node);
    return {
      misplaced: misplacedCopyOf(volume, replicationOf(volume)),
      health: replicationHealth(volume, nodeNamed),
      obstacle: whyVolumeNeedsNode(volume, 'a', nodeNamed),
    };
  };
}

t.test("a pod's claims with different standbys are named, and brought together", async (t) => {
  const cluster = new ReplicatingCluster();
  const about = await startApart(t, cluster);
  t.equal((await about('data')).misplaced, undefined);
  t.match(await about('wal'), {
    misplaced: { node: 'b', isMoving: true },
    health: { state: 'Degraded', message: /cannot fail over.*is on c, and that of the claim data is on b/ },
    obstacle: /moving to b/,
  });
  t.same(await secondNodes(cluster), ['b', 'c'], 'only the primary may give a current copy up');

  await cluster.transition('a', 'outdatePeer', 'wal');
  t.same(await secondNodes(cluster), ['b', 'b']);
  t.match((await cluster.record('wal')).formerCopies, [{ node: 'c', fate: 'Keep' }]);
  t.equal((await about('wal')).misplaced, undefined);
});

t.test('two lasting warnings of one volume are each sent once', async (t) => {
  const cluster = new ReplicatingCluster({ a: {}, b: full('b'), c: full('c') });
  await startApart(t, cluster);
  await cluster.setConditions('a', verdict('MachineUnreachable'));
  for (let round = 0; round < 20; round++) await cluster.advance(15);
  t.match(cluster.events.join(), /FailoverBlocked.*FailoverLimited/);
  t.strictSame(cluster.events, [...new Set(cluster.events)]);
});

t.test('different standbys meet on the node that has room, and stay while neither has', async (t) => {
  const cluster = new ReplicatingCluster({ a: {}, b: full('b'), c: full('c') });
  const about = await startApart(t, cluster);
  t.match(await about('wal'), { misplaced: { isMoving: false }, obstacle: undefined });
  t.match(cluster.events.join(), /FailoverLimited.*different nodes.*node b has too little free space/);

  await cluster.patchNode('c', { metadata: { annotations: freeSpace('c', 100) } });
  await cluster.advance(20);
  t.match((await about('data')).misplaced, { node: 'c', isMoving: true });
  t.equal((await about('wal')).misplaced, undefined);
});

t.test('the copies of a pod that may run on no other node stay apart', async (t) => {
  const about = await startApart(t, new ReplicatingCluster(), { nodeSelector: { 'kubernetes.io/hostname': 'a' } });
  for (const name of ['data', 'wal']) t.equal((await about(name)).misplaced, undefined);
});

t.test('while their pod is being replaced, volumes still share their second node', async (t) => {
  const cluster = new ReplicatingCluster();
  cluster.seedVolume('data', { a: 'Current', c: 'Current' });
  cluster.seedVolume('wal', { a: 'Current' });
  t.teardown(() => cluster.stop());
  await cluster.start();
  t.same(await secondNodes(cluster), ['c', 'c']);
});

const drawbacks: Record<string, NodeFields> = {
  'lacks DRBD': withoutDrbd,
  'is cordoned': { unschedulable: true },
  'repels the pod': { taints: [{ key: 'gpu', effect: 'NoSchedule' }] },
  "is in the primary's zone": zone,
};
for (const [drawback, b] of Object.entries(drawbacks))
  t.test(`a node that ${drawback} is passed over`, async (t) => {
    const cluster = await start(t, { a: 'Seed' }, { a: zone, b, c: {} });
    t.same(await secondNodes(cluster), ['c', 'c']);
  });

t.test('a copy waits for space, and counts the copies that are not made yet', async (t) => {
  const cluster = await start(t, { a: 'Seed' }, { a: {}, b: { annotations: freeSpace('b', 2) } });
  t.same(await secondNodes(cluster), ['b', undefined]);
  t.match(cluster.events.join(), /NotProtected .*node b has too little free space in \/b/);
  await cluster.patchNode('b', { metadata: { annotations: freeSpace('b', 5) } });
  await cluster.advance(15);
  t.same(await secondNodes(cluster), ['b', 'b']);
});

t.test('a copy that stays away is rebuilt, and kept', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Outdated' });
  await cluster.setConditions('b', verdict('MachineUnreachable'));
  cluster.clock.advance(590_000);
  await cluster.advance(1);
  t.same(await secondNodes(cluster), ['b', 'b']);
  await cluster.advance(10);
  t.same(await secondNodes(cluster), ['c', 'c']);
  t.match((await cluster.record()).formerCopies, [{ node: 'b', fate: 'Keep' }]);
  t.match((await cluster.names(secrets)).map((name) => name.includes('bbbbbbbb')).join(), /^false,false$/);
});

t.test('a copy that stays away, and that no node can replace, is overdue until it catches up', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Outdated' }, { a: {}, b: {} });
  const mark = async () => (await cluster.get(persistentvolumes, 'data')).metadata.annotations?.[overdueAnnotation];
  cluster.clock.advance(590_000);
  await cluster.advance(1);
  t.equal(await mark(), undefined);
  await cluster.advance(10);
  t.equal(await mark(), 'bbbbbbbb');
  await cluster.restart();
  t.equal(await mark(), 'bbbbbbbb', 'under a new leader');
  await cluster.transition('a', 'invitePeer');
  t.equal(await mark(), undefined);
});

t.test('a copy that differs is not rebuilt', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Outdated' });
  await cluster.report('a', { verified: { at: '2026-01-01T00:00:00Z', differingBytes: 4096 } });
  cluster.clock.advance(700_000);
  await cluster.advance(20);
  t.equal((await secondNodes(cluster))[0], 'b');
});

t.test('a deleted Node is not waited for', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Outdated' });
  await cluster.client.delete(nodes, { name: 'b' });
  await cluster.advance(1);
  t.same(await secondNodes(cluster), ['c', 'c']);
});

t.test("a copy whose files are gone is rebuilt beside the pod's other volume", async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Current' });
  await cluster.transition('a', 'outdatePeer');
  await cluster.report('b', {});
  await cluster.advance(30);
  t.match((await cluster.record()).copies[1], { node: 'b', state: 'New' });
});

t.test('only the last current copy is stranded on its node', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Current' });
  const stranded = async (node: string) => (await volumesOn(cluster.client, node)).map(({ claim }) => claim);
  await cluster.transition('a', 'outdatePeer');
  t.same([await stranded('a'), await stranded('b')], [['data'], []]);
  await cluster.setConditions('a', verdict('MachineUnreachable'));
  t.same(await stranded('b'), ['wal']);
});

t.test("a node's removal names the other copy, and the claims that are left with one", async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Current' });
  t.same((await replicationAtRemovalOf(cluster.client, 'b')).leftWithOneCopy, ['default/data', 'default/wal']);

  await cluster.transition('b', 'doubtOwnCopy');
  await cluster.setConditions('a', [{ type: 'Ready', status: 'Unknown' }]);
  const { advice } = await replicationAtRemovalOf(cluster.client, 'a');
  t.match(advice.get('data'), /^For default.data, bring a back.*volume use-copy data -n default --node b/);
});

t.test('the copies of a deleted claim', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Current' }, undefined, withBinder);
  const { client } = cluster;
  const key = { name: 'data' };
  const volume = () => client.get(persistentvolumes, key);
  const fates = async () => (await cluster.record()).formerCopies?.map(({ node, fate }) => `${fate} ${node}`);
  const setPolicy = (persistentVolumeReclaimPolicy: string) =>
    cluster.change('data', (old) => ({ ...old, spec: { ...old.spec, persistentVolumeReclaimPolicy } }));
  const first = (await cluster.record()).copies[0]!;
  await cluster.report('a', { decisionsOnDisk: 0 });
  await client.delete(persistentvolumeclaims, { namespace: 'default', ...key });
  await cluster.advance(2);
  t.same(await fates(), ['Delete a', 'Delete b']);
  t.notOk(hasDeleteRequest(await volume()));
  await setPolicy('Retain');
  t.same(await fates(), ['Keep a', 'Keep b']);
  await setPolicy('Delete');

  await cluster.change('data', (old) => withReplication(old, withoutDeletedCopy(replicationOf(old)!, 'a', first.id)!));
  t.ok(hasDeleteRequest(await volume()), 'the directory does not wait for the other node');
  t.same(reportOf(await volume(), first), {});
  await client.patch(persistentvolumes, key, { status: { reason: directoryRemoved } }, asStatus);
  await cluster.advance(2);
  t.same(await fates(), ['Delete b'], 'the order stays for a node that is away');
  await client.delete(nodes, { name: 'b' });
  await cluster.advance(150);
  t.same(await cluster.names(persistentvolumes), ['wal']);
});

t.test('the volume of a deleted claim goes, although its primary stays down', async (t) => {
  const cluster = await start(t, { a: 'Current', b: 'Current' }, undefined, withBinder);
  const standby = (await cluster.record()).copies[1]!;
  const down = { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } };
  await cluster.client.patch(nodes, { name: 'a' }, down, asStatus);
  await cluster.client.delete(persistentvolumeclaims, { namespace: 'default', name: 'data' });
  await cluster.advance(700);
  t.same(await cluster.names(persistentvolumes), ['data', 'wal'], 'it waits for the copy that can be deleted');
  t.same(await volumesOn(cluster.client, 'a'), [], 'nothing is to be rescued before a removal of the node');

  await cluster.change('data', (old) =>
    withReplication(old, withoutDeletedCopy(replicationOf(old)!, 'b', standby.id)!),
  );
  await cluster.advance(500);
  t.same(await cluster.names(persistentvolumes), ['data', 'wal'], 'a node that returns soon gets its order');
  await cluster.advance(150);
  t.same(await cluster.names(persistentvolumes), ['wal']);
});

t.test('a growth that waits names the standby and the space that it lacks', async (t) => {
  const given = { a: {}, b: { annotations: freeSpace('b', 0.125) } };
  const controllers = ['persistentvolume-expander-controller'];
  const cluster = await start(t, { a: 'Current', b: 'Current' }, given, controllers);
  const { client } = cluster;
  const key = { namespace: 'default', name: 'data' };
  const annotations = { [enforceSizeAnnotation]: 'true' };
  await client.patch(persistentvolumes, { name: 'data' }, { metadata: { annotations } }, { type: 'merge' });
  await client.patch(persistentvolumeclaims, key, { status: { phase: 'Bound' } }, asStatus);
  const grown = { spec: { resources: { requests: { storage: '20Gi' } } } };
  await client.patch(persistentvolumeclaims, key, grown, { type: 'merge' });
  await cluster.report('a', { imageBytes: 20 * 2 ** 30 });
  await cluster.report('b', { ...deviceWith(), imageBytes: 19 * 2 ** 30, problem: 'not enough free space' });
  await cluster.advance(2);

  const message = 'the growth to 20Gi waits for node b, which needs 1024 MiB more in /b, and has 128 MiB free';
  const { status } = await client.get(persistentvolumeclaims, key);
  t.match(status.conditions, [{ type: 'Resizing' }, { type: 'NodeResizeError', message }]);
  const volume = await client.get(persistentvolumes, { name: 'data' });
  t.equal(replicationHealth(volume, lookupIn((await client.list(nodes)).items)).growth, message);
});
