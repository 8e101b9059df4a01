// Jobs, disruptions and pods, on simulated nodes.
import t from 'tap';
import { conditionOf, type Json, type Rest } from './rest.ts';
import { startSimulatedCluster, webPod } from './simulated-cluster.ts';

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
