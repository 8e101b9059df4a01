import t from 'tap';
import { isPodActive } from '../../apimachinery/conditions.ts';
import { node, podTemplate, workload } from '../../apimachinery/testing/objects.ts';
import {
  configmaps,
  daemonsets,
  deployments,
  endpointslices,
  events,
  jobs,
  namespaces,
  nodes,
  pods,
  replicasets,
  replicationcontrollers,
  serviceaccounts,
  services,
  statefulsets,
} from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { objectKey } from '../object-key.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { brakedClient } from './braked-client.ts';

const namespace = 'default';
const named = (name) => ({ namespace, name });

async function start(t, controller, ...objects) {
  const cluster = new TestCluster({ controllers: [`${controller}-controller`] });
  cluster.client.seed(nodes, node('n1'), node('n2'));
  cluster.client.seed(namespaces, { metadata: { name: namespace }, status: { phase: 'Active' } });
  for (const [resource, object] of objects) cluster.client.seed(resource, object);
  await cluster.start();
  t.teardown(() => cluster.stop());
  // Two recorders at one instant would give their first events the same name.
  cluster.clock.advance(1);
  return cluster;
}

const writes = ({ client }, { resource }, verb = 'create') =>
  client.actions.filter((one) => one.verb === verb && one.resource === resource && !one.subresource).length;
const throttled = async (cluster) => (await cluster.all(events)).filter(({ reason }) => reason === 'Throttled');
const active = async (cluster, app = 'web') =>
  (await cluster.all(pods)).filter((pod) => isPodActive(pod) && pod.metadata.labels.app === app);

/** Undoes the controller's work as fast as it is done, for so many seconds. `undo` returns whether it found any. */
async function fight(cluster, seconds, undo) {
  const end = cluster.clock.elapsed() + seconds * 1000;
  for (let rounds = 0; cluster.clock.elapsed() < end; await cluster.settle()) {
    if (!(await undo())) cluster.clock.advance(500);
    else if (++rounds > 600) throw new Error('nothing slows the loop');
  }
}

const each = (list, undo) => async () => {
  const found = await list();
  for (const object of found) await undo(object);
  return found.length > 0;
};
const endings = {
  rejected: (cluster, pod) => cluster.patchStatus(pods, objectKey(pod), { phase: 'Failed', reason: 'SysctlForbidden' }),
  deleted: ({ client }, pod) => client.delete(pods, objectKey(pod), { gracePeriodSeconds: 0 }),
  relabelled: (cluster, pod) => cluster.patch(pods, objectKey(pod), { metadata: { labels: { app: 'lost' } } }),
};
const losePods = (cluster, ending, seconds, filter = (_pod) => true) =>
  fight(
    cluster,
    seconds,
    each(
      async () => (await active(cluster)).filter(filter),
      (pod) => endings[ending](cluster, pod),
    ),
  );

const replicaSet = (name, replicas) => [replicasets, workload(name, { replicas })];
const owners = {
  replicaset: replicaSet('web', 2),
  replicationcontroller: [
    replicationcontrollers,
    { metadata: named('web'), spec: { replicas: 2, selector: { app: 'web' }, template: podTemplate('web') } },
  ],
  statefulset: [statefulsets, workload('web', { replicas: 2, podManagementPolicy: 'Parallel' })],
  daemonset: [daemonsets, workload('web', {})],
  job: [jobs, workload('web', { parallelism: 2 }, { restartPolicy: 'Never' })],
};

// A DaemonSet and a Job have a back-off of their own for pods that fail, and a StatefulSet's names stay taken.
const loops = {
  replicaset: ['rejected', 'deleted', 'relabelled'],
  replicationcontroller: ['rejected'],
  statefulset: ['rejected', 'deleted'],
  daemonset: ['deleted', 'relabelled'],
  job: ['relabelled'],
};
for (const [controller, kinds] of Object.entries(loops))
  for (const ending of kinds)
    t.test(`a ${controller} whose pods are ${ending} slows down, says so, and recovers`, async (t) => {
      const cluster = await start(t, controller, owners[controller]);
      await losePods(cluster, ending, 30);
      const count = writes(cluster, pods);
      t.ok(count > 14 && count < 80, `${count} pods`);
      t.match(await throttled(cluster), [{ type: 'Warning', involvedObject: { name: 'web' }, message: /pod web-/ }]);
      await cluster.advance(15);
      t.equal((await active(cluster)).length, 2);
    });

t.test('a long loop makes two pods a minute, and leaves a bounded number', async (t) => {
  const cluster = await start(t, 'replicaset', owners.replicaset);
  await losePods(cluster, 'rejected', 310);
  const before = writes(cluster, pods);
  await losePods(cluster, 'rejected', 60);
  t.equal(writes(cluster, pods) - before, 2);
  t.equal((await cluster.all(pods)).length, 52);
  t.match(await throttled(cluster), { 0: { message: /SysctlForbidden/ }, length: 2 });
});

t.test('a loop holds up neither other owners, nor ordinary replacements, nor a change of the spec', async (t) => {
  const cluster = await start(t, 'replicaset', replicaSet('web', 3));
  await cluster.runPods();
  const [lost, deleted, kept] = await active(cluster);
  await endings.rejected(cluster, lost);
  await cluster.settle();
  await losePods(cluster, 'rejected', 30, (pod) => pod.status?.phase !== 'Running');
  await endings.deleted(cluster, deleted);
  await cluster.client.create(...replicaSet('other', 100));
  await cluster.settle();
  t.equal((await active(cluster, 'other')).length, 100);
  t.equal((await active(cluster)).filter(({ metadata }) => metadata.uid !== kept.metadata.uid).length, 1);
  await cluster.patch(replicasets, named('web'), { spec: { replicas: 50 } });
  await cluster.settle();
  t.equal((await active(cluster)).length, 50);
});

t.test("one node's loop does not hold up a DaemonSet's pod on a new node", async (t) => {
  const cluster = await start(t, 'daemonset', owners.daemonset);
  await losePods(cluster, 'deleted', 30);
  await cluster.client.create(nodes, node('n3'));
  await cluster.settle();
  t.match(JSON.stringify(await active(cluster)), /"n3"/);
});

t.test('Ready pods may be deleted without end, and all new ones once', async (t) => {
  const cluster = await start(t, 'replicaset', replicaSet('web', 20));
  for (let round = 0; round < 4; round++) {
    for (const pod of await active(cluster)) await endings.deleted(cluster, pod);
    await cluster.settle();
    await cluster.runPods();
  }
  t.same([(await active(cluster)).length, await throttled(cluster)], [20, []]);
});

t.test('a rollout of one pod at a time does not wait', async (t) => {
  await using cluster = new TestCluster({ controllers: ['deployment-controller', 'replicaset-controller'] });
  const strategy = { type: 'RollingUpdate', rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };
  cluster.client.seed(deployments, workload('web', { replicas: 40, strategy }));
  await cluster.start();
  await cluster.runPods();
  const spec = { template: podTemplate('web', { image: 'app:2' }) };
  await cluster.patch(deployments, named('web'), { spec });
  await cluster.settle();
  while (await cluster.runPods());
  t.same(
    (await active(cluster)).map((pod) => pod.spec.containers[0].image),
    Array(40).fill('app:2'),
  );
});

const service = [services, { metadata: named('web'), spec: { selector: { app: 'web' }, ipFamilies: ['IPv4'] } }];
const deployment = [deployments, workload('web', { replicas: 1 })];
const remove = (resource) => (cluster) =>
  each(
    () => cluster.all(resource),
    (one) => cluster.client.delete(resource, objectKey(one)),
  );
const change = (resource, isRestored, patch) => (cluster) =>
  each(
    async () => (await cluster.all(resource)).filter(isRestored),
    (one) => cluster.patch(resource, objectKey(one), patch),
  );
const rootCa = 'root-ca-certificate-publisher';
const fights = {
  'deletes the root CA': [rootCa, [], remove(configmaps), 'ConfigMap'],
  'adds to the root CA': [rootCa, [], change(configmaps, ({ data }) => !data.x, { data: { x: 'x' } }), 'ConfigMap'],
  'deletes the default account': ['serviceaccount', [], remove(serviceaccounts), 'ServiceAccount'],
  'deletes slices': ['endpointslice', [service], remove(endpointslices), 'Service'],
  'labels slices': [
    'endpointslice',
    [service],
    change(endpointslices, ({ metadata }) => !metadata.labels.x, { metadata: { labels: { x: 'x' } } }),
    'Service',
  ],
  'deletes ReplicaSets': ['deployment', [deployment], remove(replicasets), 'Deployment'],
  'scales a ReplicaSet': [
    'deployment',
    [deployment],
    change(replicasets, ({ spec }) => spec.replicas > 0, { spec: { replicas: 0 } }),
    'Deployment',
  ],
};
for (const [name, [controller, objects, undo, kind]] of Object.entries(fights))
  t.test(`an operator that ${name} is answered ever more slowly`, async (t) => {
    const cluster = await start(t, controller, ...objects);
    await fight(cluster, 20, undo(cluster));
    t.match(await throttled(cluster), [{ involvedObject: { kind } }]);
    await cluster.advance(3);
    t.ok(await undo(cluster)(), 'the controller has the last word');
  });

t.test("a webhook that changes a ReplicaSet's template does not fill the store", async (t) => {
  const cluster = await start(t, 'deployment');
  const create = cluster.client.create.bind(cluster.client);
  cluster.client.create = (resource, object) => {
    if (resource === replicasets && writes(cluster, replicasets) < 200)
      object.spec.template.metadata.annotations = { injected: 'true' };
    return create(resource, object);
  };
  await cluster.client.create(...deployment);
  await cluster.advance(30);
  const { length } = await cluster.all(replicasets);
  t.ok(length > 10 && length < 80, `${length} ReplicaSets`);
  t.match(await throttled(cluster), [{ message: /Its ReplicaSets are created again and again/ }]);
});

t.test('patches are slowed only if they repeat', async (t) => {
  const fake = new FakeClient();
  fake.seed(nodes, node('n1'));
  const client = brakedClient(fake, new ManualClock(), () => {});
  async function annotate(valueAt) {
    for (let count = 0; count < 100; count++)
      await client.patch(
        nodes,
        { name: 'n1' },
        { metadata: { annotations: { a: valueAt(count) } } },
        { type: 'merge' },
      );
  }
  await t.resolves(annotate(String), 'as when many volumes of one node are deleted');
  await t.rejects(
    annotate(() => 'same'),
    /Node n1 is written again and again/,
  );
});
