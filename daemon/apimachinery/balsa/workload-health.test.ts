import t from 'tap';
import { failingWorkloads, judgeWorkloads } from './workload-health.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds) => new Date(now - seconds * 1000).toISOString();
const holds = (type, more = {}) => ({ conditions: [{ type, status: 'True', ...more }] });

const object = (kind, name, { owner, age = 3600, metadata, spec, status } = {}) => ({
  kind,
  metadata: {
    name,
    uid: name,
    creationTimestamp: ago(age),
    ownerReferences: owner && [{ uid: owner, controller: true }],
    ...metadata,
  },
  spec,
  status,
});
const podWith = (name, status, { container, ...fields } = {}) =>
  object('Pod', name, { spec: { containers: [{ name: 'main', ...container }] }, status, ...fields });
const ready = (owner, more) => podWith('ready', { phase: 'Running', ...holds('Ready') }, { owner, ...more });
const failed = (owner, more) =>
  podWith('failed', { phase: 'Failed', reason: 'Terminated' }, { owner, age: 7200, ...more });
const running = (seconds, reason, more) => {
  const container = {
    name: 'main',
    state: { running: { startedAt: ago(seconds) } },
    lastState: { terminated: { reason } },
  };
  return podWith('running', { phase: 'Running', containerStatuses: [container] }, more);
};
const set = (more) => object('ReplicaSet', 'set', { spec: { replicas: 1 }, ...more });
const job = (name, condition, more) => object('Job', name, { status: condition && holds(condition), ...more });
const deleted = (seconds) => ({ metadata: { deletionTimestamp: ago(seconds) } });

/** The objects of a cluster, and the names of those that are unhealthy. */
const cases = {
  'a pod that a shutdown has ended was replaced': [[set(), failed('set'), ready('set')], []],
  'so was one of an earlier revision': [[set({ spec: { replicas: 0 } }), failed('set')], []],
  'and one of an operator': [[failed('operator'), ready('operator')], []],
  'a pod without a controller was not': [[failed()], ['failed']],
  'a Job has succeeded': [[job('job', 'Complete'), failed('job')], []],
  'a Job has failed': [[job('job', 'Failed'), failed('job'), ready('job')], ['failed']],
  "a CronJob's next run has succeeded": [
    [job('job', 'Failed', { owner: 'cron' }), failed('job'), job('next', 'Complete', { owner: 'cron', age: 60 })],
    [],
  ],
  'a Job has failed, and its pod is gone': [[job('job', 'Failed')], ['job']],
  "of a CronJob's failed runs, the last counts": [
    [job('job', 'Failed', { owner: 'cron' }), job('next', 'Failed', { owner: 'cron', age: 60 })],
    ['next'],
  ],
  'the last run of a suspended CronJob does not, unless it was started by hand': [
    [
      object('CronJob', 'cron', { spec: { suspend: true } }),
      job('job', 'Failed', { owner: 'cron' }),
      job('manual', 'Failed', {
        owner: 'cron',
        metadata: { annotations: { 'cronjob.kubernetes.io/instantiate': 'manual' } },
      }),
    ],
    ['manual'],
  ],
  'a pod stops within its grace period': [[running(600, undefined, deleted(-100))], []],
  'a ready pod outlasts it': [[ready(undefined, deleted(100))], ['ready']],
  'a container has started after a reboot': [[running(5, 'Unknown')], []],
  'or after a crash': [[running(5, 'Error')], ['running']],
  'it stays unready': [[running(100)], ['running']],
  'its startup probe allows that': [
    [running(100, undefined, { container: { startupProbe: { failureThreshold: 30, periodSeconds: 10 } } })],
    [],
  ],
  'a quota refuses the pods': [
    [object('Deployment', 'web'), set({ owner: 'web', age: 1, status: holds('ReplicaFailure', { message: 'quota' }) })],
    ['web'],
  ],
  'every pod is rejected': [[set({ age: 2 }), failed('set', { age: 1 })], ['set']],
  'new workloads have no pods yet': [[set({ age: 1 }), object('Deployment', 'web', { age: 1 })], []],
  'old ones have none': [
    [
      object('Deployment', 'web'),
      object('StatefulSet', 'db'),
      object('DaemonSet', 'agent', { status: { desiredNumberScheduled: 2 } }),
      job('job'),
    ],
    ['web', 'db', 'agent', 'job'],
  ],
  'these want none': [[job('job', undefined, { spec: { suspend: true } }), job('done', 'Complete')], []],
  'a StatefulSet waits for its first pod': [
    [object('StatefulSet', 'db', { spec: { replicas: 3 } }), running(5, undefined, { owner: 'db' })],
    [],
  ],
};

t.test('which pods and workloads are unhealthy', async (t) => {
  for (const [name, [objects, expected]] of Object.entries(cases)) {
    const [pods, workloads] = [true, false].map((isPod) => objects.filter(({ kind }) => (kind === 'Pod') === isPod));
    const { unhealthyPods, unhealthyWorkloads } = await judgeWorkloads(pods, workloads, now);
    t.strictSame(
      [...unhealthyPods, ...unhealthyWorkloads].map((one) => one.name),
      expected,
      name,
    );
  }
});

t.test("a namespace's failing workloads hide no other's, and quote no pod's message", async (t) => {
  const podOf = (namespace, workload) => ({ namespace, name: 'p', reason: 'Error', message: 'a log', workload });
  const loud = Array.from({ length: 100 }, (_, index) => podOf('loud', `Job/j${index}`));
  const found = failingWorkloads([...loud, podOf('quiet', 'Deployment/web'), podOf('quiet', 'Deployment/web')], []);
  t.strictSame(found.slice(5), [{ namespace: 'quiet', kind: 'Deployment', name: 'web', message: 'pod p: Error' }]);
});
