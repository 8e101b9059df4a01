import t from 'tap';
import type { StatefulSet, StatefulSetSpec } from '../../apimachinery/types/apps-v1.ts';
import { controllerrevisions, persistentvolumeclaims, pods, statefulsets } from '../../apimachinery/types/resources.ts';
import { podTemplate, TestCluster } from '../testing/test-cluster.ts';

const labels = { app: 'db' };

async function started(replicas: number, spec: Partial<StatefulSetSpec> = {}): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers: ['statefulset-controller'] });
  cluster.client.seed(statefulsets, {
    metadata: { name: 'db', namespace: 'default' },
    spec: {
      replicas,
      serviceName: 'db',
      podManagementPolicy: 'OrderedReady',
      selector: { matchLabels: labels },
      template: podTemplate(labels, 'db:1'),
      updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 0 } },
      revisionHistoryLimit: 10,
      ...spec,
    },
  } satisfies StatefulSet);
  await cluster.start();
  return cluster;
}

const change = (cluster: TestCluster, spec: object) => cluster.edit(statefulsets, 'default/db', spec);

const images = async (cluster: TestCluster): Promise<Record<string, string | undefined>> =>
  Object.fromEntries((await cluster.all(pods)).map((pod) => [pod.metadata.name, pod.spec.containers[0]?.image]));

const statusOf = async (cluster: TestCluster) => (await cluster.get(statefulsets, 'default/db')).status;

const terminating = async (cluster: TestCluster) =>
  (await cluster.all(pods)).flatMap(({ metadata }) => (metadata.deletionTimestamp ? metadata.name : [])).sort();

t.test('starts pods one after the other, each with its name and host name', async (t) => {
  await using cluster = await started(3);
  t.same(await cluster.names(pods), ['default/db-0']);
  await cluster.runPods();
  t.same(await cluster.names(pods), ['default/db-0', 'default/db-1']);
  await cluster.converge();
  t.same(await cluster.names(pods), ['default/db-0', 'default/db-1', 'default/db-2']);
  const pod = await cluster.get(pods, 'default/db-2');
  t.match(pod.metadata.labels, {
    'statefulset.kubernetes.io/pod-name': 'db-2',
    'apps.kubernetes.io/pod-index': '2',
    'controller-revision-hash': /^db-/,
  });
  t.match(pod.spec, { hostname: 'db-2', subdomain: 'db' });
  const { status } = await cluster.get(statefulsets, 'default/db');
  t.match(status, { replicas: 3, readyReplicas: 3, availableReplicas: 3, currentReplicas: 3, updatedReplicas: 3 });
  t.equal(status?.currentRevision, status?.updateRevision);
  t.ok((await cluster.eventTexts()).includes('SuccessfulCreate create Pod db-0 in StatefulSet db successful'));
});

t.test('scales down from the last; Parallel starts all at once', async (t) => {
  await using cluster = await started(3, { podManagementPolicy: 'Parallel' });
  t.equal((await cluster.all(pods)).length, 3);
  await cluster.converge();
  await change(cluster, { replicas: 1 });
  await cluster.converge();
  t.same(await cluster.names(pods), ['default/db-0']);

  await using ordered = await started(2);
  await ordered.converge();
  await change(ordered, { replicas: 0 });
  const going = (await ordered.all(pods)).filter((pod) => pod.metadata.deletionTimestamp !== undefined);
  t.same(
    going.map((pod) => pod.metadata.name),
    ['db-1'],
  );
  await ordered.converge();
  t.same(await ordered.names(pods), []);
});

t.test('a rolling update goes from the last to the partition', async (t) => {
  await using cluster = await started(3, {
    updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 2 } },
  });
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'db:2') });
  await cluster.converge();
  t.same(await images(cluster), { 'db-0': 'db:1', 'db-1': 'db:1', 'db-2': 'db:2' });
  const held = (await cluster.get(statefulsets, 'default/db')).status;
  t.match(held, { currentReplicas: 2, updatedReplicas: 1 });
  t.not(held?.currentRevision, held?.updateRevision);
  await cluster.client.delete(pods, { namespace: 'default', name: 'db-0' }, { gracePeriodSeconds: 0 });
  await cluster.converge();
  t.equal((await images(cluster))['db-0'], 'db:1', 'below the partition the old version comes back');
  await change(cluster, { updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 0 } } });
  await cluster.converge();
  t.same(await images(cluster), { 'db-0': 'db:2', 'db-1': 'db:2', 'db-2': 'db:2' });
  const done = (await cluster.get(statefulsets, 'default/db')).status;
  t.equal(done?.currentRevision, done?.updateRevision);
  t.equal((await cluster.all(controllerrevisions)).length, 2);
});

t.test('rolling back numbers the old revision anew; OnDelete waits for the user', async (t) => {
  await using cluster = await started(1, { updateStrategy: { type: 'OnDelete' } });
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'db:2') });
  await cluster.converge();
  t.same(await images(cluster), { 'db-0': 'db:1' });
  await cluster.client.delete(pods, { namespace: 'default', name: 'db-0' }, { gracePeriodSeconds: 0 });
  await cluster.converge();
  t.same(await images(cluster), { 'db-0': 'db:2' });
  const status = await statusOf(cluster);
  t.match(status, { currentRevision: status.updateRevision, currentReplicas: 1 });
  await change(cluster, { template: podTemplate(labels, 'db:1') });
  await cluster.converge();
  t.same((await cluster.all(controllerrevisions)).map((revision) => revision.revision).sort(), [2, 3]);
});

t.test('a forged revision makes no pod in another namespace', async (t) => {
  await using cluster = await started(1);
  await cluster.converge();
  await change(cluster, {
    template: podTemplate(labels, 'db:2'),
    updateStrategy: { type: 'RollingUpdate', rollingUpdate: { partition: 1 } },
  });
  const old = (await cluster.all(controllerrevisions)).find(({ revision }) => revision === 1);
  const metadata = { namespace: 'other', labels };
  const data = { metadata, spec: { template: { ...podTemplate(labels, 'forged'), metadata } } };
  await cluster.client.update(controllerrevisions, { ...old, data });
  await cluster.settle();
  await cluster.client.delete(pods, { namespace: 'default', name: 'db-0' }, { gracePeriodSeconds: 0 });
  await cluster.converge();
  t.same(await images(cluster), { 'db-0': 'forged' });
  t.same(await cluster.names(pods), ['default/db-0']);
});

t.test('claims are made before the pod and stay after it, unless they are to go', async (t) => {
  const volumeClaimTemplates = [
    {
      metadata: { name: 'data' },
      spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
    },
  ];
  await using cluster = await started(2, {
    volumeClaimTemplates,
    persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete', whenScaled: 'Retain' },
  });
  await cluster.converge();
  t.same(await cluster.names(persistentvolumeclaims), ['default/data-db-0', 'default/data-db-1']);
  t.match((await cluster.get(pods, 'default/db-1')).spec.volumes, [
    { name: 'data', persistentVolumeClaim: { claimName: 'data-db-1' } },
  ]);
  t.match((await cluster.get(persistentvolumeclaims, 'default/data-db-0')).metadata.ownerReferences, [
    { kind: 'StatefulSet', name: 'db' },
  ]);
  await change(cluster, { replicas: 1 });
  await cluster.converge();
  t.same(await cluster.names(persistentvolumeclaims), ['default/data-db-0', 'default/data-db-1']);
});

t.test('a failed pod is replaced; restarts change nothing', async (t) => {
  await using cluster = await started(2);
  await cluster.converge();
  const pod = await cluster.get(pods, 'default/db-0');
  await cluster.setStatus(pods, pod, { phase: 'Failed' });
  await cluster.restart();
  await cluster.converge();
  const fresh = await cluster.get(pods, 'default/db-0');
  t.not(fresh.metadata.uid, pod.metadata.uid);
  t.equal(fresh.status?.phase, 'Running');
  t.ok(
    (await cluster.eventTexts()).includes('RecreatingFailedPod StatefulSet default/db is recreating failed Pod db-0'),
  );
});

for (const podManagementPolicy of ['OrderedReady', 'Parallel'])
  t.test(`Recreate starts no pod until all old ones are gone, with ${podManagementPolicy}`, async (t) => {
    await using cluster = await started(3, { podManagementPolicy, updateStrategy: { type: 'Recreate' } });
    await cluster.converge();
    t.equal((await statusOf(cluster)).conditions, undefined, 'the first pods are no update');

    await change(cluster, { template: podTemplate(labels, 'db:2') });
    t.same(await terminating(cluster), ['db-0', 'db-1', 'db-2']);
    for (const name of ['db-0', 'db-1'])
      await cluster.client.delete(pods, { namespace: 'default', name }, { gracePeriodSeconds: 0 });
    await cluster.settle();
    t.same(await images(cluster), { 'db-2': 'db:1' });
    const progressing = { type: 'Progressing', status: 'True', reason: 'RecreateInProgress' };
    t.match((await statusOf(cluster)).conditions, [{ ...progressing, message: 'Deleting old revision pods' }]);

    await cluster.runPods();
    t.equal((await cluster.all(pods)).length, podManagementPolicy === 'Parallel' ? 3 : 1);
    t.match((await statusOf(cluster)).conditions, [{ ...progressing, message: /^Waiting for new-revision pods/ }]);

    await cluster.converge();
    t.same(await images(cluster), { 'db-0': 'db:2', 'db-1': 'db:2', 'db-2': 'db:2' });
    const status = await statusOf(cluster);
    t.match(status, {
      currentRevision: status.updateRevision,
      conditions: [{ status: 'False', reason: 'RecreateCompleted' }],
    });
  });

t.test('a Recreate that is given up is no longer in progress', async (t) => {
  await using cluster = await started(1, { updateStrategy: { type: 'Recreate' } });
  await cluster.converge();
  await change(cluster, { template: podTemplate(labels, 'db:2') });
  await change(cluster, { updateStrategy: { type: 'OnDelete' } });
  t.equal((await statusOf(cluster)).conditions, undefined);
});

t.test('a parallel rolling update replaces the pods that are down, and others within maxUnavailable', async (t) => {
  const replaced = async (replicas: number, down: string[], rollingUpdate: object) => {
    const updateStrategy = { type: 'RollingUpdate', rollingUpdate };
    await using cluster = await started(replicas, { podManagementPolicy: 'Parallel', updateStrategy });
    cluster.becomesReady = ({ metadata }) => !down.includes(metadata.name);
    await cluster.converge();
    await change(cluster, { template: podTemplate(labels, 'db:2') });
    return await terminating(cluster);
  };
  t.same(await replaced(3, ['db-0'], { maxUnavailable: 1 }), ['db-0'], 'no second pod goes down');
  t.same(await replaced(3, ['db-0', 'db-1'], { maxUnavailable: 2 }), ['db-0', 'db-1']);
  t.same(await replaced(4, ['db-0'], { maxUnavailable: 2, partition: 1 }), ['db-2', 'db-3'], 'db-0 does not count');
  t.same(await replaced(4, [], { maxUnavailable: '50%', partition: 2 }), ['db-3'], 'half of two pods');
});

t.test('a parallel set scales down while a missing pod cannot be created', async (t) => {
  await using cluster = await started(3, { podManagementPolicy: 'Parallel' });
  await cluster.converge();
  cluster.refuse('create', 'pods');
  await cluster.client.delete(pods, { namespace: 'default', name: 'db-0' }, { gracePeriodSeconds: 0 });
  await change(cluster, { replicas: 2 });
  await cluster.advance(1);
  t.same(await terminating(cluster), ['db-2']);
});

t.test('a pod whose ordinal has a leading zero is no member', async (t) => {
  await using cluster = await started(0, { podManagementPolicy: 'Parallel' });
  const { metadata, spec } = podTemplate(labels);
  await cluster.client.create(pods, { metadata: { ...metadata, name: 'db-01', namespace: 'default' }, spec });
  await change(cluster, { replicas: 2 });
  t.same(await cluster.names(pods), ['default/db-0', 'default/db-01', 'default/db-1']);
  t.equal((await cluster.get(pods, 'default/db-01')).metadata.ownerReferences, undefined);
});
