// Jobs, disruptions, pods and endpoints, on simulated nodes.
import t from 'tap';
import { conditionOf, type Json, type Rest } from './rest.ts';
import { labels, startSimulatedCluster, webPod } from './simulated-cluster.ts';

const cluster = await startSimulatedCluster(t);
t.jobs = 8;

const indexKey = 'batch.kubernetes.io/job-completion-index';
const simulating = (text: string) => ({ annotations: { 'balsa.io/simulate': text } });
const evict = (rest: Rest, name: string) =>
  rest.create(`pods/${name}/eviction`, name, { apiVersion: 'policy/v1', kind: 'Eviction' });

/** Starts `jobs/work` in a new namespace, with three indexes whose pods run until they are told to exit. */
async function startJob(spec: object): Promise<Rest> {
  const rest = await cluster.newNamespace();
  const template = webPod({ restartPolicy: 'Never' }, simulating('running: true'));
  await rest.create('jobs', 'work', {
    spec: { completionMode: 'Indexed', completions: 3, parallelism: 3, template, ...spec },
  });
  await rest.waitFor('jobs/work', ({ status }) => status.ready === 3);
  return rest;
}

async function runningPod(rest: Rest, index: number): Promise<string> {
  const runs = ({ metadata, status }) =>
    status.phase === 'Running' &&
    !metadata.deletionTimestamp &&
    metadata.annotations['balsa.io/simulate'] === 'running: true';
  const { items } = await rest.waitFor(`pods?labelSelector=${indexKey}=${index}`, ({ items }) => items.some(runs));
  return items.find(runs).metadata.name;
}

async function exit(rest: Rest, codeByIndex: Record<number, number>): Promise<void> {
  for (const [index, code] of Object.entries(codeByIndex))
    await rest.patch(`pods/${await runningPod(rest, Number(index))}`, { metadata: simulating(`exitCode: ${code}`) });
}

/** The Job's status once it has a condition, with that condition's reason. */
async function outcome(rest: Rest, type: string): Promise<Json> {
  const job = await rest.waitFor('jobs/work', type);
  return { ...job.status, reason: conditionOf(job, type).reason };
}

const onExitCode = (action: string) => ({ rules: [{ action, onExitCodes: { operator: 'In', values: [7] } }] });

t.test('backoffLimitPerIndex retries a failing index, and lets the others finish', async (t) => {
  const rest = await startJob({ backoffLimitPerIndex: 1 });
  await exit(rest, { 0: 0, 1: 1, 2: 0 });
  await exit(rest, { 1: 1 });
  t.has(await outcome(rest, 'Failed'), { failedIndexes: '1', completedIndexes: '0,2', failed: 2, succeeded: 2 });
});

t.test('a pod failure policy ignores an eviction', async (t) => {
  const rules = [{ action: 'Ignore', onPodConditions: [{ type: 'DisruptionTarget', status: 'True' }] }];
  const rest = await startJob({ backoffLimit: 0, podFailurePolicy: { rules } });
  const victim = await runningPod(rest, 0);
  await rest.patch(`pods/${victim}`, { metadata: { finalizers: ['example.com/hold'] } }, 'strategic-merge');
  await evict(rest, victim);
  const ended = await rest.waitFor(`pods/${victim}`, ({ status }) => status.phase !== 'Running');
  t.equal(ended.status.phase, 'Failed');
  await exit(rest, { 0: 0, 1: 0, 2: 0 });
  t.notOk((await outcome(rest, 'Complete')).failed);
});

t.test('a pod failure policy fails the Job on an exit code', async (t) => {
  const rest = await startJob({ podFailurePolicy: onExitCode('FailJob') });
  await exit(rest, { 1: 7 });
  t.has(await outcome(rest, 'Failed'), { reason: 'PodFailurePolicy', ready: 0, terminating: 0 });
});

t.test('FailIndex fails an index without a retry', async (t) => {
  const rest = await startJob({ backoffLimitPerIndex: 3, podFailurePolicy: onExitCode('FailIndex') });
  await exit(rest, { 0: 7, 1: 0, 2: 0 });
  t.has(await outcome(rest, 'Failed'), { failedIndexes: '0', completedIndexes: '1,2', failed: 1 });
});

t.test('a Job ends when it exceeds maxFailedIndexes', async (t) => {
  const rest = await startJob({ backoffLimitPerIndex: 0, maxFailedIndexes: 0 });
  await exit(rest, { 2: 1 });
  t.has(await outcome(rest, 'Failed'), { reason: 'MaxFailedIndexesExceeded', failedIndexes: '2' });
});

t.test('the pods of an Indexed Job know their index', async (t) => {
  const rest = await startJob({});
  await exit(rest, { 0: 0, 1: 0, 2: 0 });
  t.has(await outcome(rest, 'Complete'), { completedIndexes: '0-2' });
  const expected = ['0', '1', '2'].map((index) => ({
    metadata: { annotations: { [indexKey]: index } },
    spec: { hostname: `work-${index}`, containers: [{ env: [{ name: 'JOB_COMPLETION_INDEX' }] }] },
  }));
  t.has((await rest.get('pods')).items, expected);
});

t.test('a success policy completes the Job, and stops the pods that still run', async (t) => {
  for (const [rule, codes] of [
    [{ succeededCount: 3 }, { 0: 0, 1: 0, 2: 0 }],
    [{ succeededCount: 1 }, { 1: 0 }],
    [{ succeededIndexes: '2' }, { 2: 0 }],
  ]) {
    const rest = await startJob({ successPolicy: { rules: [rule] } });
    await exit(rest, codes);
    t.has(await outcome(rest, 'SuccessCriteriaMet'), { reason: 'SuccessPolicy' });
    const status = await outcome(rest, 'Complete');
    t.has(status, { reason: 'SuccessPolicy', ready: 0, terminating: 0 });
    t.notOk(status.active);
  }
});

t.test('a PodDisruptionBudget counts its pods, and blocks an eviction until it is relaxed', async (t) => {
  const rest = await cluster.newNamespace();
  const budget = 'poddisruptionbudgets/web';
  for (const name of ['a', 'b']) await rest.create('pods', name, webPod());
  await rest.create('poddisruptionbudgets', 'web', { spec: { minAvailable: 2, selector: { matchLabels: labels } } });
  await rest.waitFor(budget, ({ status }) => status.currentHealthy === 2);
  await t.rejects(evict(rest, 'a'), /429: .*disruption budget/);
  await rest.update(budget, ({ spec }) => Object.assign(spec, { minAvailable: 1 }));
  await rest.waitFor(budget, ({ status }) => status.disruptionsAllowed === 1);
  await evict(rest, 'a');
  await t.rejects(evict(rest, 'b'), /429/);
  await rest.gone('pods/a');
});

t.test('a preempted pod gets the condition DisruptionTarget', async (t) => {
  const rest = await cluster.newNamespace();
  await rest.patch('nodes/node-1/status', {
    status: { capacity: { 'example.com/seat': '1' }, allocatable: { 'example.com/seat': '1' } },
  });
  const containers = [{ name: 'app', image: 'app:v1', resources: { limits: { 'example.com/seat': '1' } } }];
  await rest.create('priorityclasses', 'urgent', { value: 1000 });
  await rest.create('pods', 'low', webPod({ containers }, { finalizers: ['example.com/hold'] }));
  await rest.waitFor('pods/low', 'Ready');
  await rest.create('pods', 'high', webPod({ containers, priorityClassName: 'urgent' }));
  const victim = await rest.waitFor('pods/low', ({ status }) => status.phase !== 'Running');
  t.has(conditionOf(victim, 'DisruptionTarget'), { reason: 'PreemptionByScheduler' });
  await rest.waitFor('pods/high', 'Ready');
});

t.test('new nodes are left without taints', async (t) => {
  t.same(
    (await cluster.get('nodes')).items.map(({ spec }) => spec.taints ?? []),
    [[], []],
  );
});

t.test('a pod needs its RuntimeClass, and is scheduled with the overhead of that', async (t) => {
  const rest = await cluster.newNamespace();
  for (const [name, podFixed] of [
    ['light', undefined],
    ['heavy', { cpu: '20m', memory: '2Mi' }],
  ]) {
    const create = (podName: string) => rest.create('pods', podName, webPod({ runtimeClassName: name }));
    await t.rejects(create('early'), /403: .*RuntimeClass/);
    await rest.create('runtimeclasses', name, { handler: 'runc', overhead: podFixed && { podFixed } });
    await create(name);
    t.same((await rest.waitFor(`pods/${name}`, 'PodScheduled')).spec.overhead, podFixed);
    await rest.delete(`runtimeclasses/${name}`);
    await rest.gone(`runtimeclasses/${name}`);
    await t.rejects(create('late'), /403: .*RuntimeClass/);
  }
});

t.test("a pod's generation counts the changes of its spec and its deletion, and the kubelet observes it", async (t) => {
  const rest = await cluster.newNamespace();
  const initContainers = [{ name: 'init', image: 'init:v1' }];
  await rest.create('pods', 'web', webPod({ initContainers }, { generation: 40, finalizers: ['example.com/hold'] }));
  const { tolerations } = (await rest.waitFor('pods/web', 'Ready')).spec;
  for (const [generation, patch] of [
    [1, { metadata: { generation: 9, annotations: { a: 'b' } } }],
    [2, { spec: { containers: [{ name: 'app', image: 'app:v2' }] } }],
    [3, { spec: { initContainers: [{ name: 'init', image: 'init:v2' }] } }],
    [4, { spec: { tolerations: [...tolerations, { key: 'a', operator: 'Exists' }] } }],
  ]) {
    t.equal((await rest.patch('pods/web', patch, 'strategic-merge')).metadata.generation, generation);
    await rest.waitFor('pods/web', ({ status }) => status.observedGeneration === generation);
  }
  await rest.patch('pods/web/ephemeralcontainers', {
    spec: { ephemeralContainers: [{ name: 'debug', image: 'debug:v1' }] },
  });
  for (let next = 6; next <= 500; next++)
    await rest.patch('pods/web', { spec: { activeDeadlineSeconds: 9000 - next } });
  await rest.waitFor('pods/web', ({ status }) => status.observedGeneration === 500);
  t.equal((await rest.delete('pods/web', { gracePeriodSeconds: 60 })).metadata.generation, 501);
});

const slicesOf = (service: string) => `endpointslices?labelSelector=kubernetes.io/service-name=${service}`;
const addressesOf = ({ items }: Json): string =>
  items
    .flatMap(({ endpoints }) => endpoints ?? [])
    .flatMap(({ addresses }) => addresses)
    .join();

t.test(
  "a Service's Endpoints and EndpointSlices begin empty, follow its pods, come back, and go with it",
  async (t) => {
    const rest = await cluster.newNamespace();
    await rest.create('services', 'web', {
      spec: { selector: labels, ports: [{ name: 'web', port: 80, targetPort: 'http' }] },
    });
    t.notOk((await rest.waitFor('endpoints/web', Boolean)).subsets);
    t.equal(addressesOf(await rest.waitFor(slicesOf('web'), ({ items }) => items.length === 1)), '');
    await rest.create('pods', 'a', webPod());
    const { podIP } = (await rest.waitFor('pods/a', 'Ready')).status;
    const ports = [{ name: 'web', port: 8080, protocol: 'TCP' }];
    const { subsets } = await rest.waitFor('endpoints/web', ({ subsets }) => subsets?.[0].addresses);
    t.has(subsets, [{ addresses: [{ ip: podIP, targetRef: { name: 'a' } }], ports }]);
    const hasPod = (list: Json) => list.items.length === 1 && addressesOf(list) === podIP;
    await rest.waitFor(slicesOf('web'), hasPod);
    await rest.delete(slicesOf('web'));
    t.has((await rest.waitFor(slicesOf('web'), hasPod)).items, [{ ports }]);
    await rest.delete('services/web');
    await rest.gone('endpoints/web');
    await rest.waitFor(slicesOf('web'), ({ items }) => items.length === 0);
  },
);

t.test("a user's Endpoints are mirrored to an EndpointSlice", async (t) => {
  const rest = await cluster.newNamespace();
  const ports = [{ port: 80 }];
  const at = (ip: string) => ({ subsets: [{ addresses: [{ ip }], ports }] });
  await rest.create('services', 'db', { spec: { ports } });
  await rest.create('endpoints', 'db', at('192.0.2.1'));
  t.has((await rest.waitFor(slicesOf('db'), (list) => addressesOf(list) === '192.0.2.1')).items, [{ ports }]);
  await rest.patch('endpoints/db', at('192.0.2.2'));
  await rest.waitFor(slicesOf('db'), (list) => addressesOf(list) === '192.0.2.2');
  await rest.delete('endpoints/db');
  await rest.waitFor(slicesOf('db'), ({ items }) => items.length === 0);
});
