// `why` gives the same time and the same level as `balsactl status`.
import t from 'tap';
import { componentsAnnotation } from '../../daemon/apimachinery/balsa/component-report.ts';
import { judgeObjects } from '../../daemon/health/judge.ts';
import { objectRules } from '../../daemon/health/rules/index.ts';
import { podRule } from '../../daemon/health/rules/workloads.ts';
import { listOf } from '../../daemon/health/testing/objects.ts';
import { deviceWith, reportedVolume } from '../../daemon/volumes/replication/rules/testing/reported-volume.ts';
import { standingOf } from './checks/health-rules.ts';
import { openWarnings } from './checks/warning-events.ts';
import { conclude, ranked } from './conclusion.ts';
import { nameOf } from './explanation.ts';
import { checkObject } from './kinds.ts';
import { thoroughFacts } from './testing/thorough-facts.ts';
import { walkFrom } from './walk.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds) => new Date(now - seconds * 1000).toISOString();
const object = (apiVersion, kind, spec?, status?, owner?) => ({
  apiVersion,
  kind,
  metadata: {
    namespace: 'default',
    name: 'a',
    uid: kind,
    labels: { app: 'a' },
    creationTimestamp: ago(120),
    ownerReferences: owner && [{ kind: owner, name: 'a', uid: owner, controller: true }],
  },
  spec,
  status,
});
const selector = { matchLabels: { app: 'a' } };
const pod = (phase, state, owner?) =>
  object(
    'v1',
    'Pod',
    {
      nodeName: 'n',
      restartPolicy: owner === 'Job' ? 'Never' : 'Always',
      containers: [{ name: 'main', readinessProbe: { exec: { command: ['true'] } } }],
    },
    { phase, containerStatuses: [{ name: 'main', restartCount: 0, state }] },
    owner,
  );
const failed = (seconds) => ({ terminated: { exitCode: 1, startedAt: ago(120), finishedAt: ago(seconds) } });
const unready = pod('Running', { running: { startedAt: ago(120) } }, 'StatefulSet');
const serving = (readyReplicas) => ({ statefulsets: [object('apps/v1', 'StatefulSet', {}, { readyReplicas })] });
const job = object('batch/v1', 'Job', { selector, template: { spec: { containers: [] } } }, {});
const api = (seconds) => {
  const conditions = [{ type: 'Available', status: 'False', lastTransitionTime: ago(seconds) }];
  return object('apiregistration.k8s.io/v1', 'APIService', {}, { conditions });
};
function node(pods, losses = []) {
  const status = { conditions: [{ type: 'Ready', status: 'True' }], allocatable: { pods } };
  const metadata = { name: 'n', annotations: { 'balsa.io/losses': losses.map(ago).join() } };
  return { apiVersion: 'v1', kind: 'Node', metadata, status };
}

const ready = (container = {}) => {
  const one = pod('Running', { running: { startedAt: ago(20) } });
  Object.assign(one.status.containerStatuses[0], { ready: true, ...container });
  const status = { ...one.status, conditions: [{ type: 'Ready', status: 'True' }] };
  return { ...one, metadata: { ...one.metadata, name: 'ready', uid: 'ready' }, status };
};
const template = { spec: { containers: [] } };
const deployment = object('apps/v1', 'Deployment', { selector, template }, {});
const replicas = (...others) => ({
  replicasets: [object('apps/v1', 'ReplicaSet', { selector, template }, {}, 'Deployment')],
  pods: [pod('Running', failed(60), 'ReplicaSet'), ...others],
});
const evicted = pod('Failed', failed(60), 'ReplicaSet');
Object.assign(evicted.status, { reason: 'Evicted', conditions: [{ type: 'Ready', status: 'False' }] });
const successor = ready();
successor.metadata.ownerReferences = evicted.metadata.ownerReferences;
const evictedTwice = {
  replicasets: [object('apps/v1', 'ReplicaSet', { selector, template }, { readyReplicas: 1 }, 'Deployment')],
  pods: [evicted, evicted, successor],
};
const service = object('v1', 'Service', { selector: { app: 'a' }, ports: [{ port: 80, targetPort: 80 }] }, {});
const gated = object('v1', 'Pod', { containers: [], schedulingGates: [{ name: 'queue' }] }, { phase: 'Pending' });
const warns = (kind) => {
  const components = [{ name: 'part', state: 'running', restarts: 0, kind, message: 'warning: it will break' }];
  const one = node('2');
  one.status.conditions.push({ type: 'ComponentsDegraded', status: 'False' });
  one.metadata.annotations[componentsAnnotation] = JSON.stringify({ total: 9, components });
  return one;
};

const daemonSet = object('apps/v1', 'DaemonSet', { selector, template }, { desiredNumberScheduled: 1 });
const switchedOff = (unschedulable) => ({
  nodes: [{ ...node('2'), spec: { unschedulable }, status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } }],
  pods: [pod('Running', { running: { startedAt: ago(120) } }, 'DaemonSet')],
});

const leftBehind = (nodeReady, readyReplicas) => {
  const old = pod('Running', { running: { startedAt: ago(120) } }, 'ReplicaSet');
  old.metadata.deletionTimestamp = ago(100);
  const set = object('apps/v1', 'ReplicaSet', { selector, template }, { replicas: 1, readyReplicas });
  const replacement = { ...successor, spec: { ...successor.spec, nodeName: 'other' } };
  const nodes = [{ ...node('2'), status: { conditions: [{ type: 'Ready', status: nodeReady }] } }];
  return [set, { nodes, replicasets: [set], pods: [old, ...(readyReplicas ? [replacement] : [])] }];
};

const rolledOutSince = (readyReplicas) => {
  const old = object('apps/v1', 'ReplicaSet', { selector, template, replicas: 0 }, { replicas: 0 }, 'Deployment');
  const deployments = [{ ...deployment, status: { readyReplicas } }];
  return [old, { ...leftBehind('Unknown', 0)[1], replicasets: [old], deployments }];
};

const cases = {
  'a pod warms up while others serve': [unready, serving(1), 'progressing'],
  'none serves': [unready, serving(0), 'broken'],
  'a container is about to restart': [pod('Running', failed(1)), {}, 'progressing'],
  'it has not': [pod('Running', failed(60)), {}, 'broken'],
  'a Job is about to retry': [job, { pods: [pod('Failed', failed(1), 'Job')] }, 'progressing'],
  'it does not': [job, { pods: [pod('Failed', failed(60), 'Job')] }, 'broken will-break'],
  'its pod runs, and is not ready': [
    job,
    { pods: [pod('Running', { running: { startedAt: ago(120) } }, 'Job')] },
    'healthy',
  ],
  'it is suspended': [{ ...job, spec: { ...job.spec, suspend: true } }, {}, 'healthy'],
  'a pod waits behind a gate': [gated, {}, 'healthy'],
  'a ready container has crashed twice': [ready({ restartCount: 2, lastState: failed(30) }), {}, 'warning'],
  "a Deployment's only pod fails": [deployment, replicas(), 'broken'],
  'another one serves': [deployment, replicas(ready()), 'broken will-break'],
  'its only pod is evicted again and again': [deployment, evictedTwice, 'broken'],
  "a Service's only pod fails": [service, replicas(), 'broken'],
  'another one takes the requests': [service, { ...replicas(ready()), services: [service] }, 'broken will-break'],
  'a replaced pod stays on a lost node': [...leftBehind('Unknown', 1), 'healthy'],
  'it has no replacement': [...leftBehind('Unknown', 0), 'broken'],
  'its Deployment has rolled out since': [...rolledOutSince(1), 'healthy'],
  'that rollout waits for the pod': [...rolledOutSince(0), 'broken'],
  "a DaemonSet's node is lost": [daemonSet, switchedOff(false), 'broken'],
  'it was drained first': [daemonSet, switchedOff(true), 'healthy'],
  'an aggregated API blinks': [api(30), {}, 'progressing'],
  'it stays away': [api(400), {}, 'broken will-break'],
  'a node has room': [node('2'), { pods: [unready] }, 'healthy'],
  'it is full': [node('1'), { pods: [unready] }, 'warning'],
  'it warns of the whole cluster': [warns('SnapshotsOnOneDisk'), {}, 'warning'],
  'it keeps losing contact': [node('2', [600, 300, 100]), {}, 'warning'],
};

t.test("the failing readiness probe of a Job's pod is no warning", async (t) => {
  const event = { type: 'Warning', reason: 'Unhealthy', message: 'Readiness probe failed', lastTimestamp: ago(1) };
  const facts = thoroughFacts({}, { now, warnings: () => [event] });
  const [ofJob, ofSet] = ['Job', 'ReplicaSet'].map((owner) => openWarnings(pod('Running', {}, owner), facts));
  t.strictSame([ofJob, ofSet], [[], [event]]);
});

t.test('status leaves out a pod that stays on a lost node only if the pod has been replaced', async (t) => {
  const kindsOf = async ([, held]) =>
    (await judgeObjects(listOf(Object.values(held).flat()), now, undefined, [podRule])).problems.map(
      ({ kind }) => kind,
    );
  t.strictSame(await kindsOf(leftBehind('Unknown', 1)), []);
  t.strictSame(await kindsOf(leftBehind('Unknown', 0)), ['Terminating']);
  t.strictSame(await kindsOf(rolledOutSince(1)), []);
  t.strictSame(await kindsOf(rolledOutSince(0)), ['Terminating']);
  t.strictSame(await kindsOf(leftBehind('True', 1)), ['Terminating'], 'a node that runs must stop the pod');
});

t.test('the verdicts', async (t) => {
  for (const [name, [start, held, expected]] of Object.entries(cases)) {
    const facts = thoroughFacts(held, { now });
    const causes = ranked(walkFrom(start, checkObject, facts));
    const found = { object: nameOf(start), state: '', causes, checked: [], notChecked: [] };
    const { verdict, level = '' } = conclude(found, standingOf(start, causes, facts), false);
    t.equal(`${verdict} ${level}`.trim(), expected, name);
  }
});

const probed = (seconds, probes, container = {}) => {
  const one = pod('Running', { running: { startedAt: ago(seconds) } });
  one.spec.containers = [{ name: 'main', ...probes }];
  Object.assign(one.status.containerStatuses[0], container);
  return one;
};
const every = (periodSeconds, failureThreshold = 3) => ({
  exec: { command: ['true'] },
  periodSeconds,
  failureThreshold,
});
const crashedAtOnce = { restartCount: 1, lastState: { terminated: { reason: 'Error', exitCode: 1 } } };
const pending = (...conditions) =>
  object('v1', 'Pod', { nodeName: 'n', containers: [] }, { phase: 'Pending', conditions });
const behindGate = (seconds) => {
  const one = probed(seconds, {}, { ready: true });
  one.spec.readinessGates = [{ conditionType: 'registered' }];
  one.status.conditions = [{ type: 'ContainersReady', status: 'True', lastTransitionTime: ago(1) }];
  return one;
};
const withoutMetrics = (seconds) => {
  const conditions = [{ type: 'ScalingActive', status: 'False', lastTransitionTime: ago(seconds) }];
  return object('autoscaling/v2', 'HorizontalPodAutoscaler', { scaleTargetRef: {} }, { conditions });
};
const skipping = (seconds) => {
  const run = object('batch/v1', 'Job', job.spec, {}, 'CronJob');
  run.metadata.creationTimestamp = ago(seconds);
  const spec = { schedule: '* * * * *', concurrencyPolicy: 'Forbid', jobTemplate: { spec: job.spec } };
  const cronJob = object('batch/v1', 'CronJob', spec, { active: [{ uid: 'Job' }] });
  const event = object('v1', 'Event');
  Object.assign(event, { reason: 'JobAlreadyActive', involvedObject: { uid: 'CronJob' }, lastTimestamp: ago(1) });
  const pods = [pod('Running', { running: { startedAt: ago(120) } }, 'Job')];
  return [cronJob, { jobs: [run], pods, events: [event] }];
};
const replicated = (states, device = {}) => [
  reportedVolume(states, { b: deviceWith(device) }),
  { nodes: ['a', 'b'].map((name) => ({ ...node('2'), metadata: { name } })) },
];

/** The object, the others, and the level of its problem. */
const agreements = {
  'a volume is protected': [...replicated({ b: 'Current', a: 'Current' }), undefined],
  'it is syncing': [...replicated({ b: 'Current', a: 'Outdated' }, { connection: 'Syncing' }), undefined],
  'it is degraded': [...replicated({ b: 'Current' }), 'down'],
  'it is paused': [...replicated({ b: 'Current', a: 'Current' }, { isSuspended: true }), 'down'],
  'a quick probe has failed for 20 s': [probed(20, { readinessProbe: every(1) }), {}, undefined],
  'a slow probe has failed for 40 s': [probed(40, { readinessProbe: every(60) }), {}, 'down'],
  'a startup probe allows 20 minutes': [probed(900, { startupProbe: every(10, 120) }), {}, undefined],
  'they are over': [probed(1300, { startupProbe: every(10, 120) }), {}, 'down'],
  'a container is unready after a crash': [probed(5, { readinessProbe: every(10) }, crashedAtOnce), {}, 'down'],
  'a pod has had no sandbox for two minutes': [pending(), {}, 'down'],
  'it pulls its image': [pending({ type: 'PodReadyToStartContainers', status: 'True' }), {}, undefined],
  'a new pod waits for its readiness gate': [behindGate(20), {}, undefined],
  'an older one does': [behindGate(40), {}, 'down'],
  'an autoscaler has no metrics yet': [withoutMetrics(60), {}, undefined],
  'it gets none': [withoutMetrics(400), {}, 'will-break'],
  'a run outlasts the interval of its CronJob': [...skipping(120), undefined],
  'it hangs': [...skipping(86_400), 'will-break'],
};

t.test('status and why agree on whether something is wrong, and how badly', async (t) => {
  for (const [name, [start, held, expected]] of Object.entries(agreements)) {
    const all = listOf([start, ...Object.values(held).flat()]);
    const { problems, unseen } = await judgeObjects(all, now, undefined, objectRules);
    const facts = thoroughFacts(held, { now });
    const { level } = standingOf(start, walkFrom(start, checkObject, facts), facts);
    const ofWhy = level === 'waiting' || level === 'note' ? undefined : level;
    t.strictSame([problems[0]?.level, ofWhy, unseen], [expected, expected, []], name);
  }
});
