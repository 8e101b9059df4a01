import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import { workload } from '../../apimachinery/testing/objects.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import { deployments, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { podTemplate, TestCluster } from '../testing/test-cluster.ts';
import { findNewSet } from './new-replica-set.ts';
import { revisionAnnotation } from './revision.ts';

const labels = { app: 'web' };
const controllers = ['deployment-controller', 'replicaset-controller'];

function deployment(replicas: number, spec: Partial<Deployment['spec']> = {}): Deployment {
  const strategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: '25%', maxUnavailable: '25%' } };
  const defaults = { strategy, revisionHistoryLimit: 10, progressDeadlineSeconds: 600 };
  return workload('web', { replicas, template: podTemplate(labels), ...defaults, ...spec });
}

async function started(seed: Deployment): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers });
  cluster.client.seed(deployments, seed);
  await cluster.start();
  return cluster;
}

const change = (cluster: TestCluster, spec: object) => cluster.edit(deployments, 'default/web', spec);

async function sets(cluster: TestCluster): Promise<ReplicaSet[]> {
  return (await cluster.all(replicasets)).sort((a, b) => revision(a) - revision(b));
}

const sizes = async (cluster: TestCluster) => (await sets(cluster)).map((set) => set.spec.replicas);

const revision = (object: Deployment | ReplicaSet): number =>
  Number(object.metadata.annotations?.[revisionAnnotation] ?? 0);

t.test('creates a replica set and reports progress until all pods are available', async (t) => {
  await using cluster = await started(deployment(3));
  const [set] = await sets(cluster);
  t.match(set?.metadata, {
    name: /^web-[bcdfghjklmnpqrstvwxz2456789]+$/,
    labels: { app: 'web', 'pod-template-hash': /.+/ },
    annotations: {
      'deployment.kubernetes.io/desired-replicas': '3',
      'deployment.kubernetes.io/max-replicas': '4',
      'deployment.kubernetes.io/revision': '1',
    },
  });
  const before = await cluster.get(deployments, 'default/web');
  t.equal(revision(before), 1);
  t.match(findCondition(before.status?.conditions, 'Available'), {
    status: 'False',
    reason: 'MinimumReplicasUnavailable',
    message: 'Deployment does not have minimum availability.',
  });
  t.equal(findCondition(before.status?.conditions, 'Progressing')?.status, 'True');
  await cluster.converge();
  const after = await cluster.get(deployments, 'default/web');
  t.match(after.status, {
    replicas: 3,
    updatedReplicas: 3,
    readyReplicas: 3,
    availableReplicas: 3,
    observedGeneration: 1,
  });
  t.match(findCondition(after.status?.conditions, 'Progressing'), {
    status: 'True',
    reason: 'NewReplicaSetAvailable',
    message: `ReplicaSet "${set?.metadata.name}" has successfully progressed.`,
  });
  t.match(findCondition(after.status?.conditions, 'Available'), { status: 'True', reason: 'MinimumReplicasAvailable' });
  t.ok(
    (await cluster.eventTexts()).includes(`ScalingReplicaSet Scaled up replica set ${set?.metadata.name} from 0 to 3`),
  );
});

t.test('a rolling update never leaves its bounds and keeps the old set', async (t) => {
  await using cluster = await started(deployment(8));
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'app:2') });
  for (let round = 0; round < 30; round++) {
    const all = (await cluster.all(pods)).filter((pod) => pod.metadata.deletionTimestamp === undefined);
    const ready = all.filter((pod) => pod.status?.conditions?.some((c) => c.type === 'Ready' && c.status === 'True'));
    t.ok(all.length <= 10, `at most replicas + maxSurge pods, are ${all.length}`);
    t.ok(ready.length >= 6, `at least replicas - maxUnavailable ready, are ${ready.length}`);
    await cluster.runPods();
    await cluster.advance(1);
  }
  await cluster.converge();
  const [old, current] = await sets(cluster);
  t.equal(old?.spec.replicas, 0);
  t.equal(current?.spec.replicas, 8);
  t.equal(revision(await cluster.get(deployments, 'default/web')), 2);
  t.ok((await cluster.all(pods)).every((pod) => pod.spec.containers[0]?.image === 'app:2'));
});

t.test('rolling back reuses the old set under the next revision', async (t) => {
  await using cluster = await started(deployment(2));
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'app:2') });
  await cluster.converge();
  const [first] = await sets(cluster);
  await change(cluster, { template: podTemplate(labels, 'app:1') });
  await cluster.converge();
  const all = await sets(cluster);
  t.equal(all.length, 2);
  const back = all.find((set) => set.metadata.uid === first?.metadata.uid);
  t.equal(back?.spec.replicas, 2);
  t.equal(revision(back!), 3);
  t.equal(back?.metadata.annotations?.['deployment.kubernetes.io/revision-history'], '1');
  t.equal(revision(await cluster.get(deployments, 'default/web')), 3);
});

t.test('goes on from the revision of a replica set that it adopts, however great', async (t) => {
  await using cluster = new TestCluster({ controllers });
  cluster.client.seed(replicasets, {
    metadata: { name: 'a', namespace: 'default', labels, annotations: { [revisionAnnotation]: '3546343826724305832' } },
    spec: { replicas: 0, selector: { matchLabels: labels }, template: podTemplate(labels, 'app:0') },
  });
  cluster.client.seed(deployments, deployment(1));
  await cluster.start();
  await cluster.converge();
  const { metadata } = await cluster.get(deployments, 'default/web');
  t.equal(metadata.annotations?.[revisionAnnotation], '3546343826724305833');
});

t.test('Recreate lets the last old pod go before the first new one comes', async (t) => {
  await using cluster = await started(deployment(3, { strategy: { type: 'Recreate' } }));
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'app:2') });
  for (let round = 0; round < 10; round++) {
    const images = new Set((await cluster.all(pods)).map((pod) => pod.spec.containers[0]?.image));
    t.ok(images.size <= 1, 'only one version at a time');
    await cluster.runPods();
    await cluster.advance(1);
  }
  await cluster.converge();
  t.equal((await cluster.all(pods)).filter((pod) => pod.spec.containers[0]?.image === 'app:2').length, 3);
});

t.test('scaling in the middle of a rollout is spread over the sets in proportion', async (t) => {
  await using cluster = await started(
    deployment(10, { strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 3, maxUnavailable: 2 } } }),
  );
  await cluster.converge();
  cluster.becomesReady = (pod) => pod.spec.containers[0]?.image !== 'app:bad';
  await change(cluster, { template: podTemplate(labels, 'app:bad') });
  await cluster.converge();
  t.same(await sizes(cluster), [8, 5]);
  await change(cluster, { replicas: 15 });
  t.same(await sizes(cluster), [11, 7]);
});

t.test('a rollout without progress times out', async (t) => {
  await using cluster = await started(deployment(1, { progressDeadlineSeconds: 10 }));
  cluster.becomesReady = () => false;
  await cluster.runPods();
  await cluster.advance(15);
  const name = (await sets(cluster))[0]?.metadata.name;
  const { status } = await cluster.get(deployments, 'default/web');
  t.match(findCondition(status?.conditions, 'Progressing'), {
    status: 'False',
    reason: 'ProgressDeadlineExceeded',
    message: `ReplicaSet "${name}" has timed out progressing.`,
  });
  cluster.becomesReady = () => true;
  await cluster.converge();
  const healed = await cluster.get(deployments, 'default/web');
  t.match(findCondition(healed.status?.conditions, 'Progressing'), {
    status: 'True',
    reason: 'NewReplicaSetAvailable',
  });
});

t.test('paused: scales, does not roll out; resumed: rolls out', async (t) => {
  await using cluster = await started(deployment(2));
  await cluster.converge();
  await change(cluster, { paused: true, template: podTemplate(labels, 'app:2'), replicas: 4 });
  await cluster.converge();
  const paused = await cluster.get(deployments, 'default/web');
  t.same(await sizes(cluster), [4]);
  t.match(findCondition(paused.status?.conditions, 'Progressing'), {
    status: 'Unknown',
    reason: 'DeploymentPaused',
    message: 'Deployment is paused',
  });
  await change(cluster, { paused: false });
  await cluster.converge();
  t.same(await sizes(cluster), [0, 4]);
});

t.test('deletes history beyond the limit', async (t) => {
  await using cluster = await started(deployment(1, { revisionHistoryLimit: 1 }));
  await cluster.converge();
  for (const image of ['app:2', 'app:3', 'app:4']) {
    await change(cluster, { template: podTemplate(labels, image) });
    await cluster.converge();
  }
  t.same((await sets(cluster)).map(revision), [3, 4]);
});

t.test('a name taken by another template moves the hash', async (t) => {
  await using cluster = await started(deployment(1));
  const [own] = await sets(cluster);

  await using other = new TestCluster({ controllers });
  other.client.seed(replicasets, {
    metadata: { name: own!.metadata.name!, namespace: 'default', labels: { app: 'someone-else' } },
    spec: {
      replicas: 0,
      selector: { matchLabels: { app: 'someone-else' } },
      template: podTemplate({ app: 'someone-else' }),
    },
  });
  other.client.seed(deployments, deployment(1));
  await other.start();
  await other.converge();
  t.equal((await other.get(deployments, 'default/web')).status?.collisionCount, 1);
  t.equal((await other.all(pods)).length, 1);
});

t.test('a set with the exact template is preferred to an older one with equal quantities', async (t) => {
  const [older, exact] = ['1073741824', '1Gi'].map((memory, index) => ({
    metadata: { name: `web-${index}` },
    spec: { selector: {}, template: { spec: { containers: [{ name: 'c', resources: { limits: { memory } } }] } } },
  }));
  const web = deployment(1, { template: exact!.spec.template });
  t.equal(findNewSet(web, [older!]), older);
  t.equal(findNewSet(web, [older!, exact!]), exact);
});

t.test('a rollout misses its deadline while the old set cannot shrink, and goes on when it can', async (t) => {
  const strategy = { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1 } };
  await using cluster = await started(deployment(2, { strategy, progressDeadlineSeconds: 10 }));
  await cluster.converge();
  const allow = cluster.refuse('update', 'replicasets');
  await change(cluster, { template: podTemplate(labels, 'app:2') });
  await cluster.advance(15);
  const { status } = await cluster.get(deployments, 'default/web');
  t.match(findCondition(status?.conditions, 'Progressing'), { status: 'False', reason: 'ProgressDeadlineExceeded' });

  allow();
  await cluster.advance(60);
  await cluster.converge();
  t.same(await sizes(cluster), [0, 2]);
});
