import t from 'tap';
import { apiError } from '../../daemon/apimachinery/api-error.ts';
import { refusalDetails, withRefusal } from '../../daemon/apimachinery/balsa/own-refusals.ts';
import { unhealthyObjects } from './index.ts';
import { diagnosed } from './testing/diagnosed.ts';

const now = Date.parse('2030-01-01T12:00:00Z');
const ago = (seconds) => new Date(now - seconds * 1000).toISOString();
const object = (apiVersion, kind, name, rest, metadata = {}) => ({
  apiVersion,
  kind,
  metadata: { name, namespace: 'shop', uid: `${kind}-${name}`, creationTimestamp: ago(86_400), ...metadata },
  ...rest,
});
const ownedBy = (kind, name) => ({ ownerReferences: [{ kind, name, uid: `${kind}-${name}`, controller: true }] });

function runningPod(name, container = {}, { spec = {}, status = {}, metadata = {} } = {}) {
  const main = {
    name: 'main',
    ready: true,
    restartCount: 0,
    state: { running: { startedAt: ago(3600) } },
    ...container,
  };
  return object(
    'v1',
    'Pod',
    name,
    {
      spec: { nodeName: 'a', restartPolicy: 'Always', containers: [{ name: 'main', ...spec }] },
      status: {
        phase: 'Running',
        conditions: [{ type: 'Ready', status: main.ready ? 'True' : 'False' }],
        containerStatuses: [main],
        ...status,
      },
    },
    metadata,
  );
}

const ran = (from, to, exitCode = 1) => ({ terminated: { startedAt: ago(from), finishedAt: ago(to), exitCode } });
const runningFor = (seconds) => ({ running: { startedAt: ago(seconds) } });
const crashing = {
  ready: false,
  restartCount: 5,
  state: { waiting: { reason: 'CrashLoopBackOff' } },
  lastState: ran(31, 30),
};
const idsOf = (held) => unhealthyObjects(held, now).flatMap(({ causes }) => causes.map(({ id }) => id));
const event = (name, reason, message, seconds) =>
  object('v1', 'Event', reason, {
    reason,
    message,
    lastTimestamp: ago(seconds),
    involvedObject: { uid: `Pod-${name}`, fieldPath: 'spec.containers{main}' },
  });

t.test('a workload that is throttled and lacks pods has a fault', async (t) => {
  const spec = { replicas: 1, selector: { matchLabels: { app: 'web' } } };
  const statefulsets = [object('apps/v1', 'StatefulSet', 'web', { spec, status: {} })];
  const throttled = { ...event('web', 'Throttled', 'pod web-1 was deleted', 60), type: 'Warning' };
  const events = [{ ...throttled, involvedObject: { uid: 'StatefulSet-web' } }];
  t.strictSame(idsOf({ statefulsets, events, pods: [] }), ['PodFailed']);
  t.notOk(idsOf({ statefulsets, events: [], pods: [] }).includes('PodFailed'));
});

t.test('pods that the node rejects one after the other are a fault, also while the next one is pending', async (t) => {
  const spec = { replicas: 1, selector: { matchLabels: { app: 'web' } } };
  const replicasets = [object('apps/v1', 'ReplicaSet', 'web', { spec, status: { replicas: 1 } })];
  const podIn = (status, seconds) => {
    const metadata = { ...ownedBy('ReplicaSet', 'web'), labels: { app: 'web' }, creationTimestamp: ago(seconds) };
    return runningPod(`web-${seconds}`, { ready: false }, { status: { containerStatuses: [], ...status }, metadata });
  };
  const rejected = [30, 20].map((seconds) => podIn({ phase: 'Failed', reason: 'SysctlForbidden' }, seconds));
  t.strictSame(idsOf({ replicasets, pods: [...rejected, podIn({ phase: 'Pending' }, 1)] }), ['PodFailed']);
  t.strictSame(idsOf({ replicasets, pods: [rejected[0], podIn({ phase: 'Pending' }, 1)] }), [], 'one rejection');
  t.strictSame(idsOf({ replicasets, pods: [...rejected, podIn({ phase: 'Running' }, 1)] }), [], 'one has got in');
});

t.test('a running container is in a crash loop until it has outlived its last run', async (t) => {
  const idsAfter = (restartCount, state, lastState, ready = true) =>
    idsOf({ pods: [runningPod('web', { restartCount, state, lastState, ready })] });
  t.strictSame(idsAfter(5, runningFor(20), ran(100, 40), false), ['CrashLoop']);
  t.strictSame(idsAfter(5, runningFor(1), ran(42, 40)), ['CrashLoop'], 'it is ready for a moment');
  t.strictSame(idsAfter(2, runningFor(20), ran(100, 40)), [], 'the kubelet counts the crashes of longer runs');
  t.strictSame(idsAfter(5, runningFor(100), ran(180, 120)), []);
  t.strictSame(idsAfter(50, runningFor(80_000), ran(80_020, 80_019)), [], 'restarts long ago');
  t.strictSame(idsAfter(5, runningFor(2), ran(80_000, 30, 255)), [], 'a reboot of the node');
  t.strictSame(idsAfter(1, runningFor(2), ran(4, 3)), [], 'one crash');
});

t.test('a pod that status calls unhealthy is in the survey, with what it waits for', async (t) => {
  const status = { phase: 'Pending', containerStatuses: [] };
  const events = [event('web', 'Waiting', 'Waiting for volume data to be mounted', 1)];
  const summariesAt = (seconds) => {
    const pods = [runningPod('web', { ready: false }, { status, metadata: { creationTimestamp: ago(seconds) } })];
    return unhealthyObjects({ pods, events }, now).map(({ causes }) => causes[0].summary);
  };
  t.strictSame([summariesAt(20), summariesAt(40)], [[], ['it is waiting for volume data to be mounted']]);
});

t.test('a probe is blamed only for the run that it has ended', async (t) => {
  const pods = [runningPod('web', crashing, { spec: { livenessProbe: { tcpSocket: { port: 80 } } } })];
  const killing = (seconds) => [event('web', 'Killing', 'Container main failed liveness probe', seconds)];
  t.strictSame(idsOf({ pods, events: killing(30) }), ['LivenessProbe']);
  t.strictSame(idsOf({ pods, events: killing(200) }), ['CrashLoop']);
});

t.test('a readiness probe gets the time that it states', async (t) => {
  const spec = { readinessProbe: { tcpSocket: { port: 80 }, initialDelaySeconds: 60 } };
  const idsAfter = (seconds) =>
    idsOf({ pods: [runningPod('web', { ready: false, state: runningFor(seconds) }, { spec })] });
  t.strictSame([idsAfter(80), idsAfter(100)], [[], ['ReadinessProbe']]);
});

t.test('a pod that is stuck in its deletion is blamed on its node, if that is down', async (t) => {
  const pods = (seconds) => [runningPod('web', {}, { metadata: { deletionTimestamp: ago(seconds) } })];
  const node = object(
    'v1',
    'Node',
    'a',
    { status: { conditions: [{ type: 'Ready', status: 'Unknown' }] } },
    { namespace: undefined },
  );
  t.strictSame(idsOf({ pods: pods(-20) }), []);
  t.strictSame(idsOf({ pods: pods(60) }), ['Terminating']);
  t.strictSame(idsOf({ pods: pods(60), nodes: [node] }), ['NodeNotReady', 'Failover', 'NodeNotReady']);
});

t.test("of a CronJob's Jobs, the last one counts", async (t) => {
  const cronjobs = [object('batch/v1', 'CronJob', 'report', { spec: {} })];
  const job = (type, seconds) =>
    object(
      'batch/v1',
      'Job',
      type,
      { spec: {}, status: { conditions: [{ type, status: 'True' }] } },
      { ...ownedBy('CronJob', 'report'), creationTimestamp: ago(seconds) },
    );
  t.strictSame(idsOf({ cronjobs, jobs: [job('Failed', 120), job('Complete', 60)] }), []);
  t.strictSame(idsOf({ cronjobs, jobs: [job('Failed', 60), job('Complete', 120)] }), ['JobFailed']);
});

t.test("a refusal of Balsa's own is known by its event's annotation, and never by its words", async (t) => {
  const message = 'plug-in "guard" failed: a bug';
  const status = { replicas: 0, conditions: [{ type: 'ReplicaFailure', status: 'True', message }] };
  const set = object('apps/v1', 'ReplicaSet', 'web', { spec: { replicas: 1 }, status });
  const summaryOf = (error) => {
    const event = { involvedObject: { ...set.metadata, kind: set.kind }, reason: 'FailedCreate', message };
    const events = [object('v1', 'Event', 'refused', event, refusalDetails(error))];
    return unhealthyObjects({ replicasets: [set], events }, now)[0].causes[0].summary;
  };
  const refused = (reason) => withRefusal(apiError('Forbidden', message), { reason, field: 'guard', message });
  t.match(summaryOf(refused('PluginFailed')), /^the admission plugin guard fails/);
  t.match(summaryOf(refused('StorageLimitReached')), /storage limit is reached/);
  t.match(summaryOf(new Error(message)), /^the API refuses/);
});

t.test("a controller's last error counts only while the obstacle is there", async (t) => {
  const idsWith = (message, held) => {
    const status = { replicas: 0, conditions: [{ type: 'ReplicaFailure', status: 'True', message }] };
    return idsOf({ ...held, replicasets: [object('apps/v1', 'ReplicaSet', 'web', { spec: { replicas: 1 }, status })] });
  };
  const exceeded = 'exceeded quota: team, requested: cpu=1,pods=1, used: cpu=1500m,pods=1, limited: cpu=2,pods=1';
  const quota = (hard) => ({
    resourcequotas: [object('v1', 'ResourceQuota', 'team', { status: { hard, used: { cpu: '1500m', pods: '1' } } })],
  });
  t.strictSame(idsWith(exceeded, quota({ cpu: '2', pods: '5' })), ['Quota']);
  t.strictSame(idsWith(exceeded, quota({ cpu: '2500m', pods: '5' })), []);
  const level = { namespace: undefined, labels: { 'pod-security.kubernetes.io/enforce': 'privileged' } };
  const noWebhooks = { validatingwebhookconfigurations: [], mutatingwebhookconfigurations: [] };
  for (const [id, message, held] of [
    ['Quota', exceeded, { resourcequotas: [] }],
    ['LimitRange', 'maximum cpu usage per Container is 1, but limit is 2', { limitranges: [] }],
    [
      'PodSecurity',
      'violates PodSecurity "baseline:latest": x',
      { namespaces: [object('v1', 'Namespace', 'shop', {}, level)] },
    ],
    ['WebhookDown', 'failed calling webhook "a.example": timeout', noWebhooks],
    ['AdmissionDenied', 'admission webhook "a.example" denied the request: no', noWebhooks],
    [
      'AdmissionDenied',
      "ValidatingAdmissionPolicy 'a' with binding 'b' denied request: no",
      { validatingadmissionpolicybindings: [] },
    ],
    [
      'MissingServiceAccount',
      'serviceaccount "robot" not found',
      { serviceaccounts: [object('v1', 'ServiceAccount', 'robot')] },
    ],
  ])
    t.strictSame([idsWith(message, {}), idsWith(message, held)], [[id], []], message);
});

t.test('states that the cluster cleans up too soon for a set-up', async (t) => {
  const rejected = runningPod('web', {}, { status: { phase: 'Failed', reason: 'OutOfcpu' } });
  const lost = object('v1', 'PersistentVolumeClaim', 'data', {
    spec: { volumeName: 'disk' },
    status: { phase: 'Lost' },
  });
  t.strictSame(idsOf({ pods: [rejected] }), ['PodFailed']);
  t.strictSame(idsOf({ pods: [runningPod('web', { ready: false })], nodes: [] }), ['MissingNode']);
  t.strictSame(idsOf({ persistentvolumeclaims: [lost] }), ['ClaimLost']);
});

t.test('a resource that is not held is not taken for empty', async (t) => {
  const services = [object('v1', 'Service', 'web', { spec: { selector: { app: 'web' } } })];
  t.strictSame([idsOf({ services }), idsOf({ services, pods: [] })], [[], ['SelectorMatchesNothing']]);
});

t.test('a malformed object harms only itself', async (t) => {
  t.strictSame(idsOf({ pods: [object('v1', 'Pod', 'odd', {}), runningPod('web', crashing)] }), ['CrashLoop']);
});

t.test('5,000 pods: a cause is said once, evicted leftovers do not count, and the work is linear', async (t) => {
  const held = { pods: [], replicasets: [], services: [] };
  let reads = 0;
  for (let app = 0; app < 500; app++) {
    const name = `app-${app}`;
    const status = { replicas: 10, readyReplicas: app === 7 ? 0 : 10 };
    held.replicasets.push(
      object('apps/v1', 'ReplicaSet', name, {
        spec: { replicas: 10, selector: { matchLabels: { app: name } } },
        status,
      }),
    );
    held.services.push(object('v1', 'Service', name, { spec: { selector: { app: name }, ports: [{ port: 80 }] } }));
    const metadata = { ...ownedBy('ReplicaSet', name), labels: { app: name } };
    for (let index = 0; index < 10; index++)
      held.pods.push(runningPod(`${name}-${index}`, app === 7 ? crashing : {}, { metadata }));
    if (app === 8)
      held.pods.push(runningPod('evicted', {}, { metadata, status: { phase: 'Failed', reason: 'Evicted' } }));
  }
  const counting = {
    get(target, key) {
      reads++;
      return target[key];
    },
  };
  const found = unhealthyObjects({ ...held, pods: held.pods.map((one) => new Proxy(one, counting)) }, now);
  t.strictSame(
    found.map(({ object, causes }) => [
      object.kind,
      object.name,
      ...causes.map(({ id, objects }) => `${objects.length} ${id}`),
    ]),
    [
      ['ReplicaSet', 'app-7', '10 CrashLoop'],
      ['Service', 'app-7', '10 CrashLoop'],
    ],
  );
  t.ok(reads < 100 * held.pods.length, `${reads} reads`);
});

const reporting = (topic, reason, field, seconds = 30) => ({
  conditions: diagnosed(`main.balsa.io/${topic}`, { reason, field }, ago(seconds)),
});
const causeOf = (container, spec = {}, status = {}) =>
  unhealthyObjects({ pods: [runningPod('web', container, { spec, status })] }, now)[0]?.causes[0];

t.test('a diagnosis whose parts are absent, outdated or malformed is quoted whole', async (t) => {
  const [condition, parts] = reporting('StartFailed', 'CommandNotFound', 'command').conditions;
  const [, outdated] = reporting('StartFailed', 'CommandNotFound', 'args').conditions;
  for (const others of [[], [outdated], [{ ...parts, message: '[{"field":1}]' }]])
    t.match(causeOf(crashing, {}, { conditions: [condition, ...others] }), {
      id: 'CommandNotFound',
      summary: 'container main cannot start (command: a finding; a remedy)',
    });
});

t.test("a start is explained by the node's diagnosis, and never by the runtime's words", async (t) => {
  const message = 'executable file `nope` not found in $PATH';
  const refused = { ...crashing, state: { waiting: { reason: 'RunContainerError', message } } };
  const notFound = reporting('StartFailed', 'CommandNotFound', 'command');
  t.match(causeOf(refused), { id: 'CannotStart', summary: /not known/ });
  for (const container of [refused, crashing])
    t.match(causeOf(container, { command: ['nope'] }, notFound), {
      id: 'CommandNotFound',
      summary: 'container main cannot start (command: ["nope"]): a finding',
      next: /^a remedy/,
    });
  t.match(causeOf(refused, {}, reporting('StartFailed', 'OfANewerNode', 'stdin')), {
    id: 'CannotStart',
    next: /^a remedy/,
  });
  t.equal(causeOf({}, {}, { conditions: [{ type: 'Ready', status: 'True' }, ...notFound.conditions] }), undefined);
});

t.test('a probe is waited for only while waiting can help', async (t) => {
  const young = { ready: false, started: false, state: runningFor(20) };
  const startupProbe = { httpGet: { path: '/helthz', port: 80 }, failureThreshold: 60, periodSeconds: 10 };
  const failing = (reason, key) => reporting('ProbeFailed', reason, `startupProbe.httpGet.${key}`);
  t.equal(causeOf(young, { startupProbe }, failing('ConnectionRefused', 'port')), undefined);
  t.equal(causeOf(young, { startupProbe }, failing('PathNotFound', 'path')), undefined);
  t.match(causeOf({ ...young, state: runningFor(700) }, { startupProbe }), { id: 'StartupProbe' });
  t.match(causeOf(young, { startupProbe }, failing('UnknownPort', 'port')), { summary: /httpGet.port: 80/ });
  const readinessProbe = { httpGet: { path: '/healthz', port: 80 } };
  t.match(causeOf(young, { startupProbe, readinessProbe }, failing('PathNotFound', 'path')), {
    summary: /path: \/helthz/,
  });
  for (const key of ['initialDelaySeconds', 'periodSeconds'])
    t.match(causeOf(young, { readinessProbe: { ...readinessProbe, [key]: 5000 } }), {
      id: 'ReadinessProbe',
      summary: `readinessProbe.${key}: 5000`,
    });
  const again = { ...young, restartCount: 1, lastState: ran(1000, 21, 137) };
  const killed = (seconds) => reporting('KilledByProbe', 'Timeout', 'startupProbe.timeoutSeconds', seconds);
  t.match(causeOf(again, { startupProbe }, killed(25)), { id: 'StartupProbe', summary: /is killed/ });
  t.equal(causeOf(again, { startupProbe }, killed(2000)), undefined, 'the kill of an earlier run');
});
