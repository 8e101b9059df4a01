import t from 'tap';
import { type ChoiceOptions, chooseRuns, describeRun, failureOf } from './log-choice.ts';

const now = Date.parse('2027-01-01T12:00:00Z');
const ended = (exitCode: number, minute = 59, reason = 'Error') => ({
  terminated: { exitCode, reason, finishedAt: `2027-01-01T11:${minute}:00Z` },
});
const healthy = { name: 'main', ready: true, state: { running: {} } };
const backingOff = { name: 'main', state: { waiting: {} }, lastState: ended(1) };
const exited = (exitCode: number) => ({ name: 'main', state: ended(exitCode) });

let created = 10;
const pod = (name: string, container: object, status: object = {}, spec: object = {}) => ({
  metadata: { name, creationTimestamp: `2027-01-01T10:00:${created++}Z` },
  spec,
  status: { phase: 'Running', containerStatuses: [container], ...status },
});

/** The runs in the order of their output. Those after `|` are chosen. */
function order(pods: object[], options: Partial<ChoiceOptions> = {}): string {
  const all = { container: '', previous: false, addsCrashes: true, now, ...options };
  const { others, last } = chooseRuns(pods.toReversed() as never, all);
  const name = (run) => `${run.pod.metadata.name}${run.isPrevious ? '(previous)' : ''}`;
  return [...others.map(name), '|', ...last.map(name)].join(' ');
}

t.test("a workload's failing pod comes last", async (t) => {
  t.equal(order([pod('a', healthy), pod('b', healthy)]), 'a b |');
  t.equal(order([pod('crashing', backingOff), pod('b', healthy)]), 'b | crashing');
  t.equal(order([pod('old', healthy), pod('unready', { ...healthy, ready: false })]), 'old | unready');
  t.equal(order([pod('evicted', exited(137), { phase: 'Failed' }), pod('b', healthy)]), 'evicted b |');
});

t.test('a container that runs again shows its recent crash first', async (t) => {
  const restarted = (lastState: object) => [pod('a', { ...healthy, lastState })];
  t.equal(order(restarted(ended(1))), '| a(previous) a');
  t.equal(order(restarted(ended(1, 30))), 'a |', 'not one of half an hour ago');
  t.equal(order(restarted(ended(255, 59, 'Unknown'))), 'a |', 'nor a reboot');
  t.equal(order(restarted(ended(1)), { addsCrashes: false }), 'a |', 'nor with -l');
  t.equal(order([pod('fresh', healthy), ...restarted(ended(1))], { previous: true }), '| a(previous)');
});

t.test("a Job's attempts keep their order, and the one that decided comes last", async (t) => {
  const attempts = (...codes: number[]) => codes.map((code, index) => pod(`${index}`, exited(code)));
  t.equal(order(attempts(1, 1, 0), { job: { hasFailed: false } }), '| 0 1 2');
  t.equal(order(attempts(0, 1, 0), { job: { hasFailed: true } }), '0 2 | 1');
  const sidecar = { initContainerStatuses: [{ name: 'proxy', state: ended(143) }] };
  const spec = { initContainers: [{ name: 'proxy', restartPolicy: 'Always' }] };
  t.equal(order([pod('a', exited(0), sidecar, spec)], { job: { hasFailed: false } }), 'a a |', 'a sidecar is killed');
});

t.test('a failed init container is named', async (t) => {
  const status = { phase: 'Failed', initContainerStatuses: [{ name: 'setup', state: ended(137, 59, 'OOMKilled') }] };
  t.equal(
    describeRun(failureOf(pod('a', { name: 'main', state: { waiting: {} } }, status) as never, now)),
    'init container setup of pod a, which ended with exit code 137 (OOMKilled) at 2027-01-01T11:59:00Z',
  );
});
