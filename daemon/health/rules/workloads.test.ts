import t from 'tap';
import { nodeLossCondition } from '../../node-loss/rules/node-loss.ts';
import { judgeObjects } from '../judge.ts';
import { listOf } from '../testing/objects.ts';
import { lostNodeRule } from './nodes.ts';
import { podRule, workloadRules } from './workloads.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds) => new Date(now - seconds * 1000).toISOString();
const holds = (type, more = {}) => ({ conditions: [{ type, status: 'True', ...more }] });

const object = (kind, name, { owner, age = 3600, metadata, spec, status } = {}) => ({
  kind,
  apiVersion: /Job$/.test(kind) ? 'batch/v1' : 'apps/v1',
  metadata: {
    name,
    namespace: 'shop',
    uid: name,
    creationTimestamp: ago(age),
    ownerReferences: owner && [{ uid: owner, name: owner, kind: 'Owner', controller: true }],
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
const pulling = (age) => podWith('pulling', { phase: 'Pending', ...holds('PodReadyToStartContainers') }, { age });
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
    ['cron'],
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
    ['cron'],
  ],
  'a shell was left with Ctrl-C': [
    [podWith('shell', { phase: 'Failed' }, { container: { stdin: true, tty: true } })],
    [],
  ],
  'an image is being pulled': [[pulling(300)], []],
  'for too long': [[pulling(700)], ['pulling']],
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
    const found = [];
    const note = (problem, one) => found.push(one.kind === 'Pod' ? one.metadata.name : problem.object.name);
    const { unseen } = await judgeObjects(listOf(objects), now, note, [podRule, ...workloadRules]);
    t.strictSame([found, unseen], [expected, []], name);
  }
});

const problemsOf = async (objects) =>
  (await judgeObjects(listOf(objects), now, undefined, [lostNodeRule, podRule, ...workloadRules])).problems;
const node = (name, status, spec = {}) => ({
  kind: 'Node',
  metadata: { name },
  spec,
  status: { conditions: [{ type: 'Ready', status }] },
});
const on = (nodeName, pod) => ({ ...pod, spec: { ...pod.spec, nodeName } });

t.test('a pod that keeps crashing is down while it is ready too', async (t) => {
  const conditions = [
    { type: 'Ready', status: 'True' },
    { type: 'main.balsa.io/KeepsCrashing', status: 'True', reason: 'OOMKilled' },
  ];
  const lastState = { terminated: { exitCode: 137, finishedAt: new Date(now).toISOString() } };
  const status = { phase: 'Running', conditions, containerStatuses: [{ name: 'main', ready: true, lastState }] };
  t.match(await problemsOf([on('a', podWith('p', status))]), [
    { id: 'pod/shop/p', level: 'down', kind: 'KeepsCrashing', cause: /runs out of memory/ },
  ]);
});

t.test("only `quoted` has a log or a user's text", async (t) => {
  const terminated = { reason: 'Error', exitCode: 3, message: 'hunter2' };
  const status = { phase: 'Running', containerStatuses: [{ name: 'main', state: { terminated } }] };
  const [{ quoted, ...problem }] = await problemsOf([on('a', podWith('p', status, { owner: 'web;hunter2' }))]);
  t.match(problem, { id: 'pod/shop/p', cause: 'container main has ended with exit code 3' });
  t.strictSame(problem.next.command, ['balsactl', 'why', 'pod/p', '-n', 'shop']);
  t.notMatch(JSON.stringify(problem), 'hunter2');
  t.equal(quoted.text, 'hunter2');
});

t.test('a pod without a node has a cause', async (t) => {
  const causeWith = async (spec, ...nodes) => {
    const pod = podWith('p', { conditions: [{ type: 'PodScheduled', status: 'False' }] });
    return (await problemsOf([{ ...pod, spec: { ...pod.spec, ...spec } }, ...nodes]))[0].cause;
  };
  t.match(await causeWith({ nodeSelector: { no: 'node' } }, node('a', 'True')), 'node selector');
  t.match(await causeWith({}, node('a', 'True', { unschedulable: true })), 'cordoned');
  t.match(await causeWith({}, node('a', 'True', { taints: [{ key: 'k', effect: 'NoSchedule' }] })), 'taint');
  t.match(await causeWith({ volumes: [{ persistentVolumeClaim: { claimName: 'db' } }] }), 'claim db does not exist');

  const mounting = { volumes: [{ persistentVolumeClaim: { claimName: 'db' } }] };
  const claim = object('PersistentVolumeClaim', 'db', {
    spec: { storageClassName: 'c' },
    status: { phase: 'Pending' },
  });
  const classOf = (volumeBindingMode) => ({ kind: 'StorageClass', metadata: { name: 'c' }, volumeBindingMode });
  t.match(await causeWith(mounting, claim), 'claim db has no volume, and its StorageClass does not exist');
  t.equal(await causeWith(mounting, claim, classOf('Immediate')), 'its claim db has no volume');
  t.notMatch(await causeWith(mounting, claim, classOf('WaitForFirstConsumer')), 'claim');
});

t.test('a pod whose containers are ready has a cause', async (t) => {
  const status = { phase: 'Running', containerStatuses: [{ name: 'main', ready: true }] };
  const causeOn = async (host, spec = {}, pod = podWith('p', status)) =>
    (await problemsOf([host, on('a', { ...pod, spec: { ...pod.spec, ...spec } })])).find(
      ({ id }) => id === 'pod/shop/p',
    ).cause;
  const cutOff = node('a', 'True');
  cutOff.status.conditions.push({ type: nodeLossCondition, status: 'True', reason: 'MachineUnreachable' });
  t.equal(await causeOn(cutOff), 'its node a is down or not ready', 'although the Node is still Ready');
  t.match(await causeOn(node('a', 'True')), 'marked not ready although its containers are ready');
  t.match(await causeOn(node('a', 'True'), { readinessGates: [{ conditionType: 'lb' }] }), 'readiness gates');
  t.equal(await causeOn(node('a', 'True'), {}, podWith('p', { phase: 'Pending' })), 'node a has not started it');
});

t.test('a lost node names the applications that it takes along, and stands for no other', async (t) => {
  const unready = (name, owner) => podWith(name, { phase: 'Running' }, { owner });
  const problems = await problemsOf([
    node('lost', 'Unknown'),
    node('well', 'True'),
    on('lost', unready('db-0', 'db')),
    on('lost', unready('web-1', 'web')),
    on('well', ready('web')),
    on('well', unready('other-1', 'other')),
  ]);
  t.match(problems[0], { id: 'node/lost', staysDown: { length: 1, 0: { name: 'db' } } });
  t.strictSame(
    problems.filter((one) => !one.mayFollowLostNode).map(({ id }) => id),
    ['node/lost', 'owner/shop/other'],
  );
});

t.test('a node that evicts its pods is their cause, and its message may stand for them', async (t) => {
  const full = node('full', 'True', { taints: [{ key: 'node.kubernetes.io/disk-pressure', effect: 'NoSchedule' }] });
  full.status.conditions.push({ type: 'DiskPressure', status: 'True' });
  const unschedulable = (name) => podWith(name, { conditions: [{ type: 'PodScheduled', status: 'False' }] });
  const applications = [
    unschedulable('waiting'),
    { ...unschedulable('misspelt'), spec: { containers: [], nodeSelector: { disk: 'sdd' } } },
    set(),
    on('full', podWith('evicted', { phase: 'Failed', reason: 'Evicted' }, { owner: 'set' })),
    on('well', podWith('unready', { phase: 'Running' })),
  ];
  const followers = (problems) => problems.filter((one) => one.mayFollowLostNode).map(({ id }) => id);

  const problems = await problemsOf([full, node('well', 'True'), ...applications]);
  const { cause } = problems.find(({ id }) => id === 'pod/shop/waiting');
  t.equal(cause, 'node full is short of disk space, and no other node can take it');
  t.strictSame(followers(problems), ['pod/shop/waiting', 'replicaset/shop/set']);
  t.strictSame(followers(await problemsOf([node('full', 'True'), node('well', 'True'), ...applications])), []);
});

t.test('the summary says whether the application still serves, and the cause names the pod', async (t) => {
  const failing = on('a', podWith('web-1', { phase: 'Running' }, { owner: 'web' }));
  t.match(await problemsOf([failing]), [{ summary: 'owner/web in shop is down', cause: /^pod web-1: / }]);
  t.match(await problemsOf([failing, on('a', ready('web'))]), [{ summary: 'owner/web in shop has a failing pod' }]);
});

t.test('a drained node may be switched off', async (t) => {
  const drained = node('a', 'Unknown', { unschedulable: true });
  const ofDaemonSet = podWith('agent', {}, { metadata: { ownerReferences: [{ kind: 'DaemonSet' }] } });
  t.strictSame(await problemsOf([drained, on('a', ofDaemonSet)]), []);
  t.match(await problemsOf([drained, on('a', ready())]), [{ id: 'node/a' }], 'but not one that is only cordoned');
});
