import t, { type Test } from 'tap';
import { nodes, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { operationOf, outcomesOf, type VolumeOperation } from '../../operations/rules/operation.ts';
import { operationFor, withOperation } from '../../operations/rules/operation-writes.ts';
import { ReplicatingCluster, ready, verdict } from './testing/replicating-cluster.ts';

type Action = (cluster: ReplicatingCluster) => unknown;

/** Starts with the volume `data`, whose primary is `a` and whose standby is `b`. */
async function start(t: Test, seed: Action = (cluster) => cluster.seedPod(['data'])): Promise<ReplicatingCluster> {
  const cluster = new ReplicatingCluster();
  cluster.seedVolume('data');
  seed(cluster);
  t.teardown(() => cluster.stop());
  await cluster.start();
  return cluster;
}

const alone = {
  role: 'Secondary',
  disk: 'UpToDate',
  connection: 'Connecting',
  peerRole: 'Unknown',
  peerDisk: 'Unknown',
  isSuspended: false,
} as const;
const loseLink: Action = (cluster) => cluster.report('b', { device: alone });
const ignoreProbes: Action = (cluster) => cluster.silent.add('a');
const loseMachine: Action = (cluster) => cluster.setConditions('a', verdict('MachineUnreachable'));
const stopDaemon: Action = (cluster) => cluster.setConditions('a', verdict('DaemonSilent'));
const stayAway: Action = (cluster) => cluster.setConditions('a', [{ type: 'Ready', status: 'Unknown' }]);
const shutDown: Action = (cluster) =>
  cluster.setConditions('a', [{ type: 'Ready', status: 'False', message: 'node is shutting down' }]);
const evict: Action = ({ client }) =>
  client.delete(pods, { namespace: 'default', name: 'db-0' }, { gracePeriodSeconds: 30 });
const hangDisk =
  (name: string): Action =>
  (cluster) =>
    cluster.report(name, { isDiskHung: true });
const cordon =
  (name: string, unschedulable = true): Action =>
  (cluster) =>
    cluster.patchNode(name, { spec: { unschedulable } });
const operate =
  (type: VolumeOperation['type'], fields: Partial<VolumeOperation> = {}): Action =>
  (cluster) =>
    cluster.change('data', (volume) =>
      withOperation(volume, { ...operationFor(volume, { type, orderedBy: 'test' }), ...fields }),
    );
const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
const onlyOn = (name: string) => ({ nodeSelector: { 'kubernetes.io/hostname': name } });

const situations: [string, Action[], string][] = [
  ['an unreachable primary', [loseMachine], 'Failover to b'],
  ['a deleted Node', [({ client }) => client.delete(nodes, { name: 'a' })], 'Failover to b'],
  ['a node that is out of service', [(cluster) => cluster.patchNode('a', { spec: { taints } })], 'Failover to b'],
  ["the standby's word alone", [loseLink], 'none'],
  ['unanswered probes alone', [ignoreProbes], 'none'],
  ["the standby's word and unanswered probes", [loseLink, ignoreProbes], 'Failover to b'],
  ['a primary that answers again', [ignoreProbes, loseLink, ({ silent }) => silent.clear()], 'none'],
  ["the standby's word and a late Lease", [loseLink, stopDaemon], 'Failover to b'],
  ['a disk that hangs', [hangDisk('a')], 'Failover to b'],
  ['a disk that answers again', [hangDisk('a'), (cluster) => cluster.report('a', {})], 'none'],
  ["the standby's disk that hangs", [hangDisk('b')], 'none'],
  ['two disks that hang', [hangDisk('a'), hangDisk('b')], 'none'],
  ['a stopped balsad', [stopDaemon, stayAway], 'none'],
  ['an eviction from a silent node', [stayAway, evict], 'Failover to b'],
  [
    'a standby that is lost too',
    [loseMachine, (cluster) => cluster.setConditions('b', verdict('DaemonSilent'))],
    'none',
  ],
  ['a standby that has restarted', [loseMachine, (cluster) => cluster.transition('b', 'doubtOwnCopy')], 'none'],
  ['a loss while files are installed', [operate('Restore', { step: 'Install' }), loseMachine], 'none'],
  ['a cordon', [cordon('a')], 'none'],
  ['an eviction', [evict], 'none'],
  ['a drain', [cordon('a'), evict], 'Switch to b'],
  ['a drain that is given up', [cordon('a'), evict, cordon('a', false)], 'none'],
  ['a drain of both nodes', [cordon('a'), cordon('b'), evict], 'none'],
  ['a shutdown', [shutDown], 'Switch to b'],
  ['a shutdown that ends too early', [shutDown, ignoreProbes, loseLink], 'Failover to b'],
];
for (const [name, actions, request] of situations)
  t.test(`the request after ${name}: ${request}`, async (t) => {
    const cluster = await start(t);
    for (const action of actions) {
      await action(cluster);
      await cluster.advance(2);
    }
    t.equal(await cluster.request(), request);
  });

t.test('a shutdown stops the pod gracefully, if the volume can switch', async (t) => {
  const graceAfterShutdown = async (...before: Action[]) => {
    const cluster = await start(t, (one) =>
      one.seedPod(['data'], { nodeName: 'a', terminationGracePeriodSeconds: 30 }),
    );
    for (const action of [...before, shutDown]) await action(cluster);
    await cluster.advance(2);
    return (await cluster.get(pods, 'default/db-0')).metadata.deletionGracePeriodSeconds;
  };
  t.equal(await graceAfterShutdown(), 30);
  t.equal(await graceAfterShutdown(cordon('b')), undefined);
  t.equal(await graceAfterShutdown((cluster) => cluster.transition('a', 'outdatePeer')), undefined);
});

t.test('a new leader lets a failover stand', async (t) => {
  const cluster = await start(t);
  ignoreProbes(cluster);
  await loseLink(cluster);
  await cluster.restart();
  t.same(
    cluster.events.map((event) => event.split(' ')[0]),
    ['FailoverRequested'],
  );
});

const twoVolumes: Action = (cluster) => {
  cluster.seedVolume('wal');
  cluster.seedPod(['data', 'wal']);
};

t.test('a pod is replaced once all its volumes are taken over, and a backup does not delay that', async (t) => {
  const cluster = await start(t, twoVolumes);
  await operate('Backup')(cluster);
  await loseMachine(cluster);
  await cluster.transition('b', 'outdatePeer');
  const volume = await cluster.get(persistentvolumes, 'data');
  t.same(localPathOf(volume), { volume: 'data', node: 'b', path: '/b/data_default_data' });
  t.equal(outcomesOf(volume)[0]?.error, 'the copy on node b has taken over');
  t.same(await cluster.names(pods), ['default/db-0']);

  await cluster.setConditions('a', [ready]);
  t.equal(await cluster.request('wal'), 'Failover to b', 'the other volume follows although its node is back');
  await cluster.transition('b', 'outdatePeer', 'wal');
  t.same(await cluster.names(pods), []);
});

const managedFields = [{ manager: 'creator', fieldsV1: { 'f:spec': { 'f:nodeName': {} } } }];
const podsThatStay: Record<string, Action> = {
  'no controller': (cluster) => cluster.seedPod(['data'], { nodeName: 'a' }, { ownerReferences: [] }),
  'node selector': (cluster) => cluster.seedPod(['data'], { nodeName: 'a', ...onlyOn('a') }),
  'sets nodeName': (cluster) => cluster.seedPod(['data'], { nodeName: 'a' }, { managedFields }),
  'its volume share': (cluster) =>
    cluster.seedPod(['data'], { nodeName: 'a', volumes: [{ name: 'share', nfs: { server: 'nas', path: '/' } }] }),
  'logs is not replicated': (cluster) => {
    cluster.seedVolume('logs', {});
    cluster.seedPod(['data', 'logs']);
  },
};
for (const [reason, seed] of Object.entries(podsThatStay))
  t.test(`a pod that cannot follow keeps its volume, or gets it back: ${reason}`, async (t) => {
    const cluster = await start(t, seed);
    await loseMachine(cluster);
    t.equal(await cluster.request(), 'none');
    t.match(cluster.events.join(), new RegExp(`FailoverBlocked .*${reason}`));

    await cluster.setConditions('a', [ready]);
    await cluster.transition('a', 'doubtOwnCopy');
    await cluster.transition('b', 'outdatePeer');
    await cluster.transition('a', 'checkIn');
    for (const step of ['invitePeer', 'confirmPeer'] as const) await cluster.transition('b', step);
    t.same(await cluster.names(pods), ['default/db-0']);
    t.equal(await cluster.request(), 'Switch to a');
  });

t.test('a waiting pod that fits only the other node gets a switch, which ends a backup', async (t) => {
  const cluster = await start(t, (cluster) => cluster.seedPod(['data'], onlyOn('b')));
  await operate('Backup')(cluster);
  t.equal(await cluster.request(), 'Switch to b');
  t.equal(operationOf(await cluster.get(persistentvolumes, 'data'))?.step, 'Undo');
});

t.test("a waiting pod's volumes meet on one node", async (t) => {
  const cluster = await start(t, (cluster) => {
    cluster.seedVolume('wal', { b: 'Current', a: 'Current' });
    cluster.seedPod(['data', 'wal'], {});
  });
  t.same([await cluster.request(), await cluster.request('wal')], ['none', 'Switch to a']);
  await cluster.transition('b', 'outdatePeer', 'wal');
  t.same([await cluster.request(), await cluster.request('wal')], ['Switch to b', 'none']);
});
