import t from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { pod, workload } from '../../apimachinery/testing/objects.ts';
import type { ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import { pods, replicasets, replicationcontrollers } from '../../apimachinery/types/resources.ts';
import { podTemplate, TestCluster } from '../testing/test-cluster.ts';

const labels = { app: 'web' };

async function started(spec: object): Promise<TestCluster> {
  const cluster = new TestCluster({ controllers: ['replicaset-controller'] });
  cluster.client.seed(replicasets, workload('web', spec));
  await cluster.start();
  return cluster;
}

t.test('creates the missing pods, owned and labelled, and reports them', async (t) => {
  await using cluster = await started({ replicas: 3 });
  const created = await cluster.all(pods);
  t.equal(created.length, 3);
  const set = await cluster.get(replicasets, 'default/web');
  t.match(created[0]?.metadata.ownerReferences, [
    { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'web', uid: set.metadata.uid, controller: true },
  ]);
  t.match(created[0]?.metadata, { labels, name: /^web-/ });
  t.match(set.status, { replicas: 3, fullyLabeledReplicas: 3, observedGeneration: 1 });
  t.equal(set.status?.readyReplicas, undefined);
  await cluster.converge();
  t.match((await cluster.get(replicasets, 'default/web')).status, { readyReplicas: 3, availableReplicas: 3 });
  t.match((await cluster.eventTexts()).sort(), [/^SuccessfulCreate Created pod: web-/, /^Succ/, /^Succ/]);
});

t.test('scales down by rank and replaces what finished', async (t) => {
  await using cluster = await started({ replicas: 3 });
  await cluster.converge();
  await cluster.edit(replicasets, 'default/web', { replicas: 4 });
  const unscheduled = (await cluster.all(pods)).find((pod) => pod.spec.nodeName === undefined);
  await cluster.edit(replicasets, 'default/web', { replicas: 3 });
  t.notOk(
    (await cluster.names(pods)).includes(`default/${unscheduled?.metadata.name}`),
    'the unscheduled one goes first',
  );

  const [failed] = await cluster.all(pods);
  await cluster.setStatus(pods, failed!, { phase: 'Failed' });
  await cluster.converge();
  t.equal((await cluster.all(pods)).filter((pod) => pod.status?.phase === 'Running').length, 3);
});

t.test('adopts matching orphans and releases pods whose labels were taken away', async (t) => {
  await using cluster = new TestCluster({ controllers: ['replicaset-controller'] });
  cluster.client.seed(pods, pod('orphan', {}, { labels }, { phase: 'Running' }));
  cluster.client.seed(replicasets, workload('web', { replicas: 2 }));
  await cluster.start();
  t.equal((await cluster.all(pods)).length, 2);
  const orphan = await cluster.get(pods, 'default/orphan');
  t.equal(orphan.metadata.ownerReferences?.[0]?.name, 'web');
  await cluster.client.update(pods, { ...orphan, metadata: { ...orphan.metadata, labels: { app: 'debug' } } });
  await cluster.settle();
  t.same((await cluster.get(pods, 'default/orphan')).metadata.ownerReferences ?? [], []);
  t.equal((await cluster.all(pods)).length, 3);
});

t.test('a quota that refuses pods shows as a ReplicaFailure and is retried', async (t) => {
  await using cluster = new TestCluster({ controllers: ['replicaset-controller'] });
  let attempts = 0;
  const allow = cluster.client.react((action) => {
    if (action.verb !== 'create' || action.resource !== 'pods') return;
    attempts++;
    throw apiError('Forbidden', 'exceeded quota');
  });
  cluster.client.seed(replicasets, workload('web', { replicas: 20 }));
  await cluster.start();
  t.ok(attempts <= 2, 'one attempt a round finds out');
  t.match((await cluster.get(replicasets, 'default/web')).status?.conditions, [
    { type: 'ReplicaFailure', status: 'True', reason: 'FailedCreate', message: 'exceeded quota' },
  ]);
  t.ok((await cluster.eventTexts()).includes('FailedCreate Error creating: exceeded quota'));
  allow();
  await cluster.converge();
  const status = (await cluster.get(replicasets, 'default/web')).status;
  t.equal(status?.availableReplicas, 20);
  t.same(status?.conditions ?? [], []);
});

t.test('counts a pod as available once it has been ready for minReadySeconds', async (t) => {
  await using cluster = await started({ replicas: 1, minReadySeconds: 10 });
  await cluster.runPods();
  await cluster.advance(5);
  t.match((await cluster.get(replicasets, 'default/web')).status, { readyReplicas: 1 });
  t.equal((await cluster.get(replicasets, 'default/web')).status?.availableReplicas, undefined);
  await cluster.advance(7);
  t.match((await cluster.get(replicasets, 'default/web')).status, { availableReplicas: 1 });
});

t.test('does not create twice while its cache lags behind', async (t) => {
  await using cluster = await started({ replicas: 5 });
  for (let i = 0; i < 10; i++) {
    const set = await cluster.get(replicasets, 'default/web');
    const touched = { ...set, metadata: { ...set.metadata, annotations: { touched: String(i) } } };
    await cluster.client.update(replicasets, touched);
  }
  await cluster.converge();
  t.equal(cluster.client.actions.filter((a) => a.verb === 'create' && a.resource === 'pods').length, 5);
});

t.test('replication controllers are kept the same way', async (t) => {
  await using cluster = new TestCluster({ controllers: ['replicationcontroller-controller'] });
  cluster.client.seed(replicationcontrollers, {
    metadata: { name: 'old', namespace: 'default' },
    spec: { replicas: 2, selector: labels, template: podTemplate(labels) },
  });
  await cluster.start();
  await cluster.converge();
  t.match((await cluster.get(replicationcontrollers, 'default/old')).status, { replicas: 2, availableReplicas: 2 });
  t.equal((await cluster.all(pods))[0]?.metadata.ownerReferences?.[0]?.kind, 'ReplicationController');
});

t.test('tries one pod in a namespace that is being deleted, and reports no failure', async (t) => {
  await using cluster = new TestCluster({ controllers: ['replicaset-controller'] });
  let attempts = 0;
  cluster.client.react(({ verb, resource }) => {
    if (verb !== 'create' || resource !== 'pods') return;
    attempts++;
    throw apiError('Forbidden', 'being terminated', { causes: [{ reason: 'NamespaceTerminating' }] });
  });
  cluster.client.seed(replicasets, workload('web', { replicas: 50 }));
  await cluster.start();
  await cluster.advance(5);
  t.equal(attempts, 2, 'at the start, and after its own status write');
  t.equal((await cluster.get(replicasets, 'default/web')).status?.conditions, undefined);
  t.same(await cluster.eventTexts(), []);
});

t.test('reports a new generation in the same write as the pods that it created for it', async (t) => {
  await using cluster = new TestCluster({ controllers: ['replicaset-controller'] });
  cluster.client.seed(replicasets, workload('web', { replicas: 3 }));
  const updates = t.capture(cluster.client, 'update', cluster.client.update);
  await cluster.start();
  const statuses = updates().map(({ args }) => (args[1] as ReplicaSet).status);
  t.match(
    statuses.find((status) => status?.observedGeneration === 1),
    { replicas: 3 },
  );
});
