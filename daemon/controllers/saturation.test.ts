import t, { type Test } from 'tap';
import { workload } from '../apimachinery/testing/objects.ts';
import { deployments, namespaces, pods, replicasets } from '../apimachinery/types/resources.ts';
import { podTemplate, TestCluster } from './testing/test-cluster.ts';

const labels = { app: 'web' };

/** Starts a Deployment of 8 pods, none of which is ready yet. */
async function start(t: Test, isSaturated: boolean) {
  const cluster = new TestCluster({
    controllers: ['deployment-controller', 'replicaset-controller'],
    background: { turn: async () => {}, isSaturated },
  });
  t.teardown(() => cluster.stop());
  cluster.client.seed(deployments, workload('web', { replicas: 8, progressDeadlineSeconds: 600 }));
  await cluster.start();
  await cluster.advance(10);
  const names = (await cluster.all(pods)).map(({ metadata }) => metadata.name);
  /** Returns the available pods in the statuses of the ReplicaSet and of the Deployment. */
  const available = async (): Promise<number[]> =>
    [...(await cluster.all(replicasets)), ...(await cluster.all(deployments))].map(
      ({ status }) => status?.availableReplicas ?? 0,
    );
  const setReady = async (count: number): Promise<number[]> => {
    cluster.becomesReady = ({ metadata }) => names.indexOf(metadata.name) < count;
    await cluster.runPods();
    return available();
  };
  return { cluster, available, setReady };
}

t.test('a quiet server writes each count at once', async (t) => {
  const { setReady } = await start(t, false);
  for (const count of [1, 2, 1]) t.same(await setReady(count), [count, count]);
});

t.test('a saturated server delays interim counts, and later changes do not put them off', async (t) => {
  const { cluster, available, setReady } = await start(t, true);
  t.same(await setReady(1), [0, 0]);
  cluster.clock.advance(900);
  t.same(await setReady(2), [0, 0]);
  cluster.clock.advance(100);
  await cluster.settle();
  t.same(await available(), [2, 0]);
  t.same(await setReady(3), [2, 0], 'the next change has its own delay');
  await cluster.advance(3);
  t.same(await available(), [3, 3]);
});

t.test('completion, a lost pod and a changed condition are written at once', async (t) => {
  const { setReady } = await start(t, true);
  for (const count of [8, 7, 5]) t.same(await setReady(count), [count, count]);
});

t.test('an old ReplicaSet reports an available pod at once', async (t) => {
  const { cluster } = await start(t, true);
  const [{ metadata }] = await cluster.all(replicasets);
  await cluster.edit(deployments, 'default/web', { template: podTemplate({ ...labels, version: '2' }) });
  await cluster.advance(10);
  const old = (await cluster.all(pods)).find((pod) => !pod.metadata.labels.version && !pod.metadata.deletionTimestamp);
  cluster.becomesReady = (pod) => pod.metadata.uid === old.metadata.uid;
  await cluster.runPods();
  t.equal((await cluster.client.get(replicasets, metadata)).status.availableReplicas, 1);
});

t.test('a ReplicaSet in a namespace that is being deleted is reconciled late', async (t) => {
  const { cluster, available, setReady } = await start(t, true);
  await setReady(8);
  await cluster.client.create(namespaces, { metadata: { name: 'default', finalizers: ['example.com/hold'] } });
  await cluster.client.delete(namespaces, { name: 'default' });
  await cluster.settle();
  t.same(await setReady(0), [8, 8]);
  await cluster.advance(10);
  t.same(await available(), [0, 0]);
});
