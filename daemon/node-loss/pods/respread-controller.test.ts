import t, { type Test } from 'tap';
import type { PodFields } from '../../apimachinery/testing/objects.ts';
import { nodes, poddisruptionbudgets, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { absenceOf } from '../rules/node-loss.ts';
import { ThreeNodes } from './testing/three-nodes.ts';

/** All replicas were placed on node a while b was away, and b has just returned. */
async function crowded(t: Test, places = 'aa', fields: PodFields = {}, fastFailover = true): Promise<ThreeNodes> {
  const cluster = await ThreeNodes.start(t, { fastFailover });
  await cluster.judge('b', 'MachineUnreachable');
  await cluster.deploy(places, {}, fields);
  await cluster.judge('b');
  return cluster;
}

t.test('replicas move to a steady node one at a time, also under a new leader', async (t) => {
  const cluster = await crowded(t, 'aaaa');
  await cluster.pass(40);
  await cluster.cordon('b');
  await cluster.cordon('b', false);
  await cluster.pass(40);
  t.equal(await cluster.layout(), 'a a a a', 'the node is not steady yet');
  await cluster.restart();
  await cluster.pass(120);
  t.equal(await cluster.layout(), 'a a a a:Respread pending');
  await cluster.place('b');
  t.equal(await cluster.layout(), 'a a a b');
  await cluster.pass(25);
  await cluster.place('b');
  await cluster.pass(25);
  t.equal(await cluster.layout(), 'a a b b');
  t.equal(absenceOf(await cluster.get(nodes, 'b')), undefined);
});

const unschedulable = { type: 'PodScheduled', status: 'False', reason: 'Unschedulable' };
const failures: Record<string, (cluster: ThreeNodes) => Promise<void>> = {
  'lands on the same node': (cluster) => cluster.place('a', false),
  'does not fit': async (cluster) => cluster.setCondition(pods, await cluster.podOn(undefined), unschedulable),
  'never gets Ready': (cluster) => cluster.place('b', false).then(() => cluster.pass(600)),
};
for (const [name, fail] of Object.entries(failures))
  t.test(`a replacement that ${name} is taken back, and not tried again`, async (t) => {
    const cluster = await crowded(t);
    await cluster.pass(70);
    await fail(cluster);
    await cluster.pass(60);
    t.equal(await cluster.layout(), 'a a');
    t.equal(absenceOf(await cluster.get(nodes, 'b')), undefined);
  });

const together = [{ weight: 1, podAffinityTerm: { topologyKey: 'kubernetes.io/hostname' } }];
for (const [name, fields, fastFailover] of [
  ['an emptyDir', { volumes: [{ name: 'cache', emptyDir: {} }] }, true],
  [
    'a pod affinity',
    { affinity: { podAffinity: { preferredDuringSchedulingIgnoredDuringExecution: together } } },
    true,
  ],
  ['a node selector', { nodeSelector: { disk: 'ssd' } }, true],
  ['the setting off', {}, false],
] satisfies [string, PodFields, boolean][])
  t.test(`nothing moves with ${name}`, async (t) => {
    const cluster = await crowded(t, 'aa', fields, fastFailover);
    await cluster.pass(90);
    t.equal(await cluster.layout(), 'a a');
  });

t.test('replicas that were together before the node left stay', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('aa');
  await cluster.pass(20);
  await cluster.cordon('b');
  await cluster.cordon('b', false);
  await cluster.pass(90);
  t.equal(await cluster.layout(), 'a a');
});

t.test("a move waits for its budget, and for a node's frozen Service rules", async (t) => {
  const cluster = await crowded(t);
  const metadata = { namespace: 'default', name: 'web' };
  await cluster.client.create(poddisruptionbudgets, {
    metadata,
    spec: { minAvailable: 2, selector: { matchLabels: { app: 'web' } } },
  });
  await cluster.pass(90);
  t.equal(await cluster.layout(), 'a a');
  await cluster.judge('c', 'DaemonSilent');
  await cluster.patch(poddisruptionbudgets, metadata, { spec: { minAvailable: 1 } });
  await cluster.pass(20);
  t.equal(await cluster.layout(), 'a a');
  await cluster.judge('c');
  await cluster.pass(20);
  t.equal(await cluster.layout(), 'a a:Respread pending');
});

t.test('a move that a quota refuses is taken back', async (t) => {
  const cluster = await crowded(t);
  cluster.refuse('create', 'pods', new Error('exceeded quota'));
  await cluster.pass(90);
  t.equal(await cluster.layout(), 'a a');
  t.match((await cluster.eventTexts()).join(), /FailedCreate.*exceeded quota/);
  t.notOk((await cluster.all(replicasets))[0]?.status?.conditions?.length, 'no ReplicaFailure remains');
});

t.test('an absence ends with the return, also if the other nodes have been removed', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.cordon('b');
  for (const name of ['a', 'c']) await cluster.client.delete(nodes, { name });
  await cluster.cordon('b', false);
  t.match(absenceOf(await cluster.get(nodes, 'b')), /Z\/.+Z$/);
});

t.test("an only node's absence is recorded once a second node joins", async (t) => {
  const cluster = await ThreeNodes.start(t);
  for (const name of ['a', 'c']) await cluster.client.delete(nodes, { name });
  await cluster.cordon('b');
  t.equal(absenceOf(await cluster.get(nodes, 'b')), undefined);
  await cluster.client.create(nodes, { metadata: { name: 'd' } });
  await cluster.advance(1);
  t.match(absenceOf(await cluster.get(nodes, 'b')), /Z\/$/);
});
