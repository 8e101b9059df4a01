import t from 'tap';
import type { Job } from '../../../apimachinery/types/batch-v1.ts';
import { context, create, created, rowOf, update } from '../testing/rules.ts';
import { countIndexes } from './job-policies.ts';

const template = { spec: { containers: [{ name: 'c', image: 'nginx' }], restartPolicy: 'Never' } };
const job = (spec: object) => ({ spec: { template, ...spec } });
const refused = (spec: object) => create('jobs', job(spec));

t.test('failure policies', async (t) => {
  const rules = (...list: object[]) => ({ podFailurePolicy: { rules: list } });
  const codes = (values: number[], more: object = {}) => ({ onExitCodes: { operator: 'In', values, ...more } });
  t.same(refused(rules({ action: 'FailJob', ...codes([1, 42]) })), []);
  t.same(refused(rules({ action: 'FailIndex', ...codes([2, 1]) })), [
    'spec.podFailurePolicy.rules[0].action: Invalid value: "FailIndex": requires the backoffLimitPerIndex to be set',
    'spec.podFailurePolicy.rules[0].onExitCodes.values: Invalid value: [2,1]: must be ordered',
  ]);
  t.same(refused(rules({ action: 'Ignore', ...codes([0], { containerName: 'x' }) })), [
    'spec.podFailurePolicy.rules[0].onExitCodes.containerName: Invalid value: "x": must be one of the container or initContainer names in the pod template',
    'spec.podFailurePolicy.rules[0].onExitCodes.values[0]: Invalid value: 0: must not be 0 for the In operator',
  ]);
  t.same(refused(rules({})), [
    'spec.podFailurePolicy.rules[0].action: Required value: valid values: ["Count" "FailIndex" "FailJob" "Ignore"]',
    'spec.podFailurePolicy.rules[0]: Invalid value: specifying one of OnExitCodes and OnPodConditions is required',
  ]);
  t.same(refused({ podReplacementPolicy: 'TerminatingOrFailed', ...rules({ action: 'FailJob', ...codes([1]) }) }), [
    'spec.podReplacementPolicy: Unsupported value: "TerminatingOrFailed": supported values: "Failed"',
  ]);
});

t.test('success policies and indexes', async (t) => {
  const indexed = (rule: object) => ({
    completionMode: 'Indexed',
    completions: 5,
    parallelism: 5,
    successPolicy: { rules: [rule] },
  });
  t.same(refused(indexed({ succeededIndexes: '0,2-4', succeededCount: 3 })), []);
  t.same(refused(indexed({ succeededIndexes: '0,2-4', succeededCount: 5 })), [
    'spec.successPolicy.rules[0].succeededCount: Invalid value: 5: must be less than or equal to 4 (the number of indexes in the specified succeededIndexes field)',
  ]);
  t.equal(countIndexes('0,2-4', 5), 4);
  t.equal(countIndexes('', 5), 0);
  t.equal(countIndexes('7', 5), 'too large index: "7"');
  t.equal(countIndexes('3,1', 5), 'non-increasing order, previous: 3, current: 1');
  t.equal(countIndexes('a', 5), 'cannot convert string to integer for index: "a"');
  t.same(refused({ backoffLimitPerIndex: 1 }), [
    'spec.backoffLimitPerIndex: Invalid value: 1: requires indexed completion mode',
  ]);
  t.same(refused({ managedBy: 'me' }), [
    'spec.managedBy: Invalid value: "me": must be a domain-prefixed path (such as "acme.io/foo")',
  ]);
  const size = (completions: number, parallelism: number) =>
    job({ completionMode: 'Indexed', completions, parallelism });
  t.same(update('jobs', size(2, 2), size(3, 3)), []);
  t.same(update('jobs', size(2, 2), size(3, 2)), [
    'spec.completions: Invalid value: 3: can only be modified in tandem with spec.parallelism',
  ]);
});

t.test('a suspended job may change where its pods go and what they ask for', async (t) => {
  const container = { name: 'c', image: 'i' };
  const job = (pod: object, more: object = {}) => ({
    spec: { suspend: true, template: { spec: { restartPolicy: 'Never', containers: [container], ...pod } } },
    ...more,
  });
  const change = (pod: object, from: object = job({})) => update('jobs', from, job(pod));
  const larger = { containers: [{ ...container, resources: { requests: { cpu: '2' } } }] };
  const nodeAffinity = {
    requiredDuringSchedulingIgnoredDuringExecution: {
      nodeSelectorTerms: [{ matchExpressions: [{ key: 'a', operator: 'Exists' }] }],
    },
  };
  const podAffinity = {
    requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'z', labelSelector: { matchLabels: { a: 'b' } } }],
  };
  t.same(change({ ...larger, nodeSelector: { a: 'b' }, affinity: { nodeAffinity } }), []);
  t.match(change({ affinity: { podAffinity } }), [/^spec\.template\.spec: .*: field is immutable$/]);
  t.match(change({ containers: [{ name: 'c', image: 'other' }] }), [/^spec\.template\.spec: .*: field is immutable$/]);
  const running = { ...job({}), spec: { ...job({}).spec, suspend: false } };
  t.match(change(larger, running), [/^spec\.template: .*: field is immutable$/]);
});

t.test('the time zone in a schedule', async (t) => {
  const cron = (schedule: string, timeZone?: string) => ({
    spec: { schedule, ...(timeZone && { timeZone }), jobTemplate: { spec: { template } } },
  });
  const old = cron('TZ=UTC 1 * * * *');
  t.match(create('cronjobs', old), [/^spec\.schedule: .*: cannot use TZ or CRON_TZ in schedule/]);
  t.same(update('cronjobs', old, cron('TZ=UTC 2 * * * *')), [], 'what has one may keep it');
  t.match(update('cronjobs', old, cron('TZ=UTC 2 * * * *', 'UTC')), [/cannot use both timeZone field and TZ/]);
});

t.test('a Job from before Kubernetes 1.27 can be updated without the prefixed labels', async (t) => {
  const labels = { 'controller-uid': 'u1', 'job-name': 'x' };
  const old = created('jobs', job({})) as unknown as Job;
  old.spec.selector = { matchLabels: labels };
  old.spec.template.metadata = { labels };
  t.same(rowOf('jobs').validateUpdate!(old, old, context), []);
});
