// Fields of the workloads that the tests of their controllers leave at their defaults.
import t, { type Test } from 'tap';
import { computeHash } from '../apimachinery/hash.ts';
import {
  controllerrevisions,
  cronjobs,
  daemonsets,
  deployments,
  endpoints,
  endpointslices,
  jobs,
  pods,
  replicasets,
  replicationcontrollers,
  services,
  statefulsets,
} from '../apimachinery/types/resources.ts';
import { startingWith } from '../lib/testing/starting-with.ts';
import { podTemplate, TestCluster } from './testing/test-cluster.ts';

const labels = { app: 'a' };
const metadata = { name: 'a', namespace: 'default' };
const workload = { selector: { matchLabels: labels }, template: podTemplate(labels) };
const rolling = (rollingUpdate: object) => ({ updateStrategy: { type: 'RollingUpdate', rollingUpdate } });

async function started(t: Test, resource, spec: object, ...controllers: string[]) {
  const cluster = new TestCluster({ controllers: controllers.map((name) => `${name}-controller`) });
  t.teardown(() => cluster.stop());
  cluster.seedNode('node-1');
  cluster.client.seed(resource, { metadata, spec });
  await cluster.start();
  const patch = async (kind, key: object, body: object, options = {}) => {
    await cluster.client.patch(kind, key, body, { type: 'merge', ...options });
    await cluster.advance(2);
  };
  return {
    cluster,
    status: async () => (await cluster.get(resource, 'default/a')).status,
    change: (spec: object) => patch(resource, metadata, { spec }),
    setStatus: (kind, { metadata }, status: object) => patch(kind, metadata, { status }, { subresource: 'status' }),
  };
}

for (const [resource, spec, controllers, waiting, available] of [
  [
    deployments,
    { replicas: 1, strategy: { type: 'Recreate' }, progressDeadlineSeconds: 600 },
    ['deployment', 'replicaset'],
    { readyReplicas: 1, unavailableReplicas: 1, terminatingReplicas: 0 },
    { availableReplicas: 1, conditions: startingWith({ lastUpdateTime: /Z$/, lastTransitionTime: /Z$/ }) },
  ],
  [
    replicasets,
    { replicas: 1 },
    ['replicaset'],
    { readyReplicas: 1, terminatingReplicas: 0 },
    { availableReplicas: 1 },
  ],
  [
    replicationcontrollers,
    { replicas: 1, selector: labels },
    ['replicationcontroller'],
    { replicas: 1, readyReplicas: 1, fullyLabeledReplicas: 1, observedGeneration: 1 },
    { availableReplicas: 1 },
  ],
  [
    statefulsets,
    { replicas: 1, ...rolling({}) },
    ['statefulset'],
    { replicas: 1, readyReplicas: 1, updatedReplicas: 1, collisionCount: 0, observedGeneration: 1 },
    { availableReplicas: 1 },
  ],
  [daemonsets, rolling({}), ['daemonset'], { numberUnavailable: 1, observedGeneration: 1 }, { numberAvailable: 1 }],
] as const)
  t.test(`${resource.kind}: a pod is available after minReadySeconds`, async (t) => {
    const { cluster, status } = await started(
      t,
      resource,
      { ...workload, minReadySeconds: 10, ...spec },
      ...controllers,
    );
    await cluster.runPods();
    await cluster.advance(5);
    t.match(await status(), waiting);
    t.notMatch(await status(), available);
    await cluster.advance(10);
    t.match(await status(), available);
  });

for (const [resource, controller] of [
  [statefulsets, 'statefulset'],
  [daemonsets, 'daemonset'],
] as const)
  t.test(`${resource.kind}: old revisions are kept up to revisionHistoryLimit`, async (t) => {
    const spec = { ...workload, replicas: 1, revisionHistoryLimit: 1, ...rolling({ maxUnavailable: 1 }) };
    const { cluster, change } = await started(t, resource, spec, controller);
    for (const image of ['app:2', 'app:3', 'app:4']) {
      await change({ template: podTemplate(labels, image) });
      await cluster.converge();
    }
    t.equal((await cluster.names(controllerrevisions)).length, 2);
  });

t.test('a revision has sorted keys, and an unsorted one of an earlier release stays in use', async (t) => {
  const spec = { ...workload, ...rolling({ maxUnavailable: 1 }) };
  const { cluster } = await started(t, daemonsets, spec, 'daemonset');
  await cluster.converge();
  const [revision] = await cluster.all(controllerrevisions);
  t.equal(
    JSON.stringify(revision.data),
    '{"spec":{"template":{"$patch":"replace","metadata":{"labels":{"app":"a"}},"spec":{"containers":[{"image":"app:1","name":"app"}]}}}}',
  );
  const data = { spec: { template: { ...workload.template, $patch: 'replace' } } };
  t.equal(revision.metadata.name, `a-${computeHash(data, 0)}`);
  const running = await cluster.names(pods);
  cluster.client.seed(controllerrevisions, { ...revision, data });
  await cluster.restart();
  await cluster.converge();
  const kept = (await cluster.all(controllerrevisions)).map((one) => [one.metadata.name, JSON.stringify(one.data)]);
  t.strictSame(kept, [[revision.metadata.name, JSON.stringify(data)]]);
  t.strictSame(await cluster.names(pods), running);
});

t.test('a DaemonSet whose revision name is taken counts the collision', async (t) => {
  const spec = { ...workload, ...rolling({ maxUnavailable: 1 }) };
  const first = await started(t, daemonsets, spec, 'daemonset');
  const [{ metadata: taken }] = await first.cluster.all(controllerrevisions);
  const { cluster, change, status } = await started(
    t,
    daemonsets,
    { ...spec, template: podTemplate(labels, 'app:0') },
    'daemonset',
  );
  cluster.client.seed(controllerrevisions, {
    metadata: { name: taken.name, namespace: 'default' },
    revision: 1,
    data: {},
  });
  await change(spec);
  t.equal((await status()).collisionCount, 1);
});

t.test('a StatefulSet counts from ordinals.start, and replaces maxUnavailable pods at once', async (t) => {
  const spec = {
    replicas: 3,
    ordinals: { start: 5 },
    podManagementPolicy: 'Parallel',
    ...rolling({ maxUnavailable: 2 }),
  };
  const { cluster, change } = await started(t, statefulsets, { ...workload, ...spec }, 'statefulset');
  await cluster.converge();
  t.same(await cluster.names(pods), ['default/a-5', 'default/a-6', 'default/a-7']);
  await change({ template: podTemplate(labels, 'app:2') });
  const kept = (await cluster.all(pods)).filter(
    ({ metadata, spec }) => metadata.deletionTimestamp === undefined && spec.containers[0]?.image === 'app:1',
  );
  t.same(
    kept.map(({ metadata }) => metadata.name),
    ['a-5'],
  );
});

t.test('Jobs', async (t) => {
  const template = { ...workload.template, spec: { ...workload.template.spec, restartPolicy: 'Never' } };
  const indexed = { ...workload, template, completionMode: 'Indexed', completions: 3, parallelism: 3, backoffLimit: 9 };
  /** The Job's status after its first pod has ended with that exit code. */
  const after = async (t: Test, spec: object, exitCode: number) => {
    const { cluster, status, setStatus } = await started(t, jobs, { ...indexed, ...spec }, 'job');
    const first = (await cluster.all(pods)).find(({ metadata }) => metadata.name?.startsWith('a-0'));
    const containerStatuses = [{ name: 'app', state: { terminated: { exitCode } } }];
    await setStatus(pods, first, { phase: exitCode === 0 ? 'Succeeded' : 'Failed', containerStatuses });
    return status();
  };
  const successPolicy = { rules: [{ succeededIndexes: '0' }] };
  t.match(await after(t, { successPolicy }, 0), {
    conditions: [
      { type: 'SuccessCriteriaMet', reason: 'SuccessPolicy', lastProbeTime: /Z$/, lastTransitionTime: /Z$/ },
      { type: 'Complete' },
    ],
    terminating: Number,
  });
  t.match((await after(t, { backoffLimitPerIndex: 0, maxFailedIndexes: 0 }, 1)).conditions, [
    { status: 'True', reason: 'MaxFailedIndexesExceeded', message: /failed indexes/ },
    { type: 'Failed' },
  ]);
  const failOn = (containerName: string) => ({
    podFailurePolicy: { rules: [{ action: 'FailJob', onExitCodes: { containerName, operator: 'In', values: [7] } }] },
  });
  t.match((await after(t, failOn('app'), 7)).conditions, [{ reason: 'PodFailurePolicy' }, { type: 'Failed' }]);
  t.notOk((await after(t, failOn('other'), 7)).conditions?.length);
  const { cluster } = await started(t, jobs, { ...indexed, managedBy: 'example.com/queue' }, 'job');
  t.same(await cluster.names(pods), [], 'a Job of another controller is left alone');
});

t.test('a CronJob keeps as many finished Jobs as its limits say', async (t) => {
  const limits = { successfulJobsHistoryLimit: 1, failedJobsHistoryLimit: 2 };
  const spec = {
    schedule: '* * * * *',
    timeZone: 'Etc/UTC',
    concurrencyPolicy: 'Allow',
    jobTemplate: { spec: { template: workload.template } },
    ...limits,
  };
  const { cluster, setStatus } = await started(t, cronjobs, spec, 'cronjob');
  for (const type of ['Complete', 'Failed', 'Complete', 'Failed', 'Failed']) {
    await cluster.advance(61);
    await cluster.settle();
    const job = (await cluster.all(jobs)).find(({ status }) => status?.conditions === undefined);
    await setStatus(jobs, job, { conditions: [{ type, status: 'True' }] });
  }
  t.same((await cluster.all(jobs)).map(({ status }) => status?.conditions?.[0]?.type).sort(), [
    'Complete',
    'Failed',
    'Failed',
  ]);
});

t.test("a Service's endpoints have its appProtocol, and unready pods with publishNotReadyAddresses", async (t) => {
  const ports = [{ port: 80, appProtocol: 'h2c' }];
  const spec = { clusterIP: '10.96.0.7', selector: labels, ports, publishNotReadyAddresses: true };
  const { cluster } = await started(t, services, spec, 'endpoints', 'endpointslice');
  cluster.client.seed(pods, {
    metadata: { ...metadata, labels },
    spec: { nodeName: 'node-1', hostname: 'first', subdomain: 'a', containers: [] },
    status: { podIP: '10.244.0.2' },
  });
  await cluster.advance(3);
  t.match(await cluster.all(endpoints), [{ subsets: [{ addresses: [{ hostname: 'first' }], ports }] }]);
  t.match(await cluster.all(endpointslices), [
    { endpoints: [{ hostname: 'first', conditions: { ready: true } }], ports },
  ]);
});
