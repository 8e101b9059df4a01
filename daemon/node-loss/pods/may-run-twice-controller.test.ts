import t, { type Test } from 'tap';
import { isPodActive } from '../../apimachinery/conditions.ts';
import { podSpec } from '../../apimachinery/testing/objects.ts';
import { deployments, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { isMarkedToRunTwice, mayRunTwiceCondition } from '../rules/may-run-twice-condition.ts';
import { ThreeNodes, writesToShare } from './testing/three-nodes.ts';

const start = (t: Test) => ThreeNodes.start(t, { fastFailover: false, controllers: ['may-run-twice-controller'] });

async function marks(cluster: ThreeNodes): Promise<boolean[]> {
  await cluster.advance(1);
  return (await cluster.all(pods)).filter(isPodActive).map(isMarkedToRunTwice);
}

const change = (cluster: ThreeNodes, spec: object) =>
  cluster.patch(deployments, { namespace: 'default', name: 'web' }, { spec });

t.test('the condition follows the number of replicas, without a Service and without fast-failover', async (t) => {
  const cluster = await start(t);
  await cluster.deploy('ab', {}, writesToShare);
  t.strictSame(await marks(cluster), [true, true]);

  await change(cluster, { replicas: 1 });
  t.strictSame(await marks(cluster), [false]);

  await change(cluster, { replicas: 2 });
  t.strictSame(await marks(cluster), [true, true]);
  t.equal((await cluster.all(replicasets)).length, 1, 'there was no rollout');
});

t.test('an only replica loses a condition that its node has written', async (t) => {
  const cluster = await start(t);
  await cluster.deploy('a', {}, writesToShare);
  await cluster.setCondition(pods, await cluster.podOn('a'), { type: mayRunTwiceCondition, status: 'True' });
  t.strictSame(await marks(cluster), [false]);
});

t.test('pods that write to no volume get no condition', async (t) => {
  const cluster = await start(t);
  await cluster.deploy('ab');
  t.strictSame(await marks(cluster), [false, false]);
});

t.test('the condition follows a change of the Deployment that leaves its ReplicaSet alone', async (t) => {
  const cluster = await start(t);
  const metadata = { labels: { app: 'web' }, annotations: { 'balsa.io/fast-failover': 'true' } };
  await cluster.deploy('a', { template: { metadata, spec: podSpec(writesToShare) } });
  t.strictSame(await marks(cluster), [true]);

  await change(cluster, { strategy: { type: 'Recreate', rollingUpdate: null } });
  t.strictSame(await marks(cluster), [false]);
});
