import t from 'tap';
import { updateStatus } from './testing/rules.ts';

const template = { metadata: { labels: { app: 'a' } }, spec: { containers: [{ name: 'c', image: 'i' }] } };
const workload = { spec: { selector: { matchLabels: { app: 'a' } }, template } };

t.test('counts of pods', async (t) => {
  const change = (resource: string, to: object, from: object = {}) => updateStatus(resource, workload, from, to);
  const counts = { replicas: 3, readyReplicas: 2, availableReplicas: 1 };
  for (const resource of ['replicasets', 'deployments', 'statefulsets']) t.same(change(resource, counts), [], resource);
  t.same(change('replicasets', { replicas: -1 }), [
    'status.replicas: Invalid value: -1: must be greater than or equal to 0',
    'status.fullyLabeledReplicas: Invalid value: 0: cannot be greater than status.replicas',
    'status.readyReplicas: Invalid value: 0: cannot be greater than status.replicas',
    'status.availableReplicas: Invalid value: 0: cannot be greater than status.replicas',
  ]);
  t.same(change('deployments', { replicas: 2, updatedReplicas: 3, availableReplicas: 1 }), [
    'status.updatedReplicas: Invalid value: 3: cannot be greater than status.replicas',
    'status.availableReplicas: Invalid value: 1: cannot be greater than readyReplicas',
  ]);
  t.same(change('statefulsets', { replicas: 1, availableReplicas: 1 }), [
    'status.availableReplicas: Invalid value: 1: cannot be greater than status.readyReplicas',
  ]);
  t.same(change('daemonsets', { numberReady: -1 }, { collisionCount: 1 }), [
    'status.numberReady: Invalid value: -1: must be greater than or equal to 0',
    'status.collisionCount: Invalid value: 0: cannot be decremented',
  ]);
});

const [start, end] = ['2026-01-01T00:00:00Z', '2026-01-01T00:01:00Z'];
const conditions = (...types: string[]) => ({ conditions: types.map((type) => ({ type, status: 'True' })) });
const job = (spec: object = {}) => ({
  spec: { template: { spec: { ...template.spec, restartPolicy: 'Never' } }, ...spec },
});
const change = (from: object, to: object, spec: object = {}) => updateStatus('jobs', job(spec), from, to);

t.test('how a Job ends', async (t) => {
  const complete = { startTime: start, completionTime: end, ...conditions('SuccessCriteriaMet', 'Complete') };
  t.same(change({ startTime: start, active: 1 }, complete), []);
  t.same(change({ startTime: start }, { startTime: start, ...conditions('FailureTarget', 'Failed') }), []);
  t.same(change({}, { active: 1, ready: 2, terminating: 1, ...conditions('Complete') }), [
    'status.completionTime: Required value: completionTime is required for Complete jobs',
    'status.conditions: Invalid value: cannot set Complete=True condition without the SuccessCriteriaMet=true condition',
    'status.active: Invalid value: 1: active>0 is invalid for finished job',
    'status.startTime: Required value: startTime is required for finished job',
    'status.terminating: Invalid value: 1: terminating>0 is invalid for finished job',
    'status.ready: Invalid value: 2: cannot set more ready pods than active',
  ]);
  t.same(change({}, { startTime: end, completionTime: start }), [
    `status.completionTime: Invalid value: "${start}": cannot set completionTime when there is no Complete=True condition`,
    `status.completionTime: Invalid value: "${start}": must be equal to or after \`startTime\``,
  ]);
  t.same(change({ startTime: start }, { startTime: start, ...conditions('Failed') }), [
    'status.conditions: Invalid value: cannot set Failed=True condition without the FailureTarget=true condition',
  ]);
  t.same(change(complete, { ...complete, ...conditions('SuccessCriteriaMet'), completionTime: undefined }), [
    'status.conditions: Invalid value: cannot disable the terminal Complete=True condition',
  ]);
  const old = { startTime: start, ...conditions('Complete'), active: 1 };
  t.same(change(old, { ...old, succeeded: 1 }), [], 'what is not touched may stay');
});

t.test('how a Job goes on', async (t) => {
  t.same(change({ failed: 2, succeeded: 2 }, { failed: 1, succeeded: 1 }), [
    'status.failed: Invalid value: 1: cannot decrease the failed counter',
    'status.succeeded: Invalid value: 1: cannot decrease the succeeded counter',
  ]);
  t.same(change({ startTime: start }, { startTime: end }), [
    `status.startTime: Invalid value: "${end}": field is immutable for unsuspended job once set`,
  ]);
  const resumed = { startTime: end, conditions: [{ type: 'Suspended', status: 'False' }] };
  t.same(change({ startTime: start, ...conditions('Suspended') }, resumed), []);
  t.same(change({}, { uncountedTerminatedPods: { succeeded: ['a', ''], failed: ['a'] } }), [
    'status.uncountedTerminatedPods.succeeded[1]: Invalid value: "": must not be empty',
    'status.uncountedTerminatedPods.failed[0]: Duplicate value: "a"',
  ]);
});

t.test('the indexes of a Job', async (t) => {
  const indexed = { completionMode: 'Indexed', completions: 5, parallelism: 5, backoffLimitPerIndex: 1 };
  t.same(change({ succeeded: 4 }, { succeeded: 2, completedIndexes: '0,2', failedIndexes: '1,3-4' }, indexed), []);
  t.same(change({}, { completedIndexes: '0-2,4', failedIndexes: '3-4' }, indexed), [
    'status.failedIndexes: Invalid value: "3-4": failedIndexes and completedIndexes overlap at index: 4',
  ]);
  t.same(change({}, { completedIndexes: '7' }, indexed), [
    'status.completedIndexes: Invalid value: "7": error parsing completedIndexes: too large index: "7"',
  ]);
  t.same(change({}, { completedIndexes: '0', failedIndexes: '' }), [
    'status.completedIndexes: Invalid value: "0": cannot set non-empty completedIndexes when non-indexed completion mode',
    'status.failedIndexes: Invalid value: "": cannot set non-null failedIndexes when backoffLimitPerIndex is null',
  ]);
});

t.test('containers that ended run again only where a policy or a rule says so', async (t) => {
  const rule = { action: 'Restart', exitCodes: { operator: 'In', values: [42] } };
  const ends = (exitCode: number, container: object = {}, restartPolicy = 'Never') =>
    updateStatus(
      'pods',
      { spec: { restartPolicy, containers: [{ name: 'c', image: 'i', ...container }] } },
      { containerStatuses: [{ name: 'c', state: { terminated: { exitCode } } }] },
      { containerStatuses: [{ name: 'c', state: { running: {} } }] },
    );
  const refused = ['status.containerStatuses[0].state: Forbidden: may not be transitioned to non-terminated state'];
  t.same(ends(1), refused);
  t.same(ends(0, {}, 'OnFailure'), refused);
  t.same(ends(1, {}, 'OnFailure'), []);
  t.same(ends(42, { restartPolicy: 'Never', restartPolicyRules: [rule] }), []);
  t.same(ends(41, { restartPolicy: 'Never', restartPolicyRules: [rule] }), refused);
  t.same(ends(1, { restartPolicy: 'Never' }, 'Always'), refused);
});
