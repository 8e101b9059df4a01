import t from 'tap';
import {
  ContainerState,
  ContainerStatus,
  PodSandboxState,
  PodSandboxStatus,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { annotations, containerAnnotations, containerHash, fixedResources } from '../container/labels.ts';
import type { ProbeResults } from '../probes/results.ts';
import { computeActions, type PodActions } from './actions.ts';
import type { PodRuntime, RuntimeContainer } from './pod-runtime.ts';

const container = (name: string, rest: Partial<Container> = {}): Container => ({ name, image: 'app:v1', ...rest });
const twoContainerPod = (spec: Partial<Pod['spec']>): Pod =>
  pod('p', { containers: [container('a'), container('b')], ...spec }, { uid: 'u' });
const sandbox = (attempt = 0, ready = true): PodSandboxStatus =>
  PodSandboxStatus.fromPartial({
    id: `s${attempt}`,
    metadata: { attempt },
    state: ready ? PodSandboxState.SANDBOX_READY : PodSandboxState.SANDBOX_NOTREADY,
    network: { ip: '10.0.0.1' },
  });
const has = (name: string, state: number | 'running', sandboxId = 's0', image = 'app:v1'): RuntimeContainer => ({
  name,
  sandboxId,
  status: ContainerStatus.fromPartial({
    id: `${name}-id`,
    state: state === 'running' ? ContainerState.CONTAINER_RUNNING : ContainerState.CONTAINER_EXITED,
    exitCode: state === 'running' ? 0 : state,
    annotations: { [annotations.hash]: containerHash({ name, image }) },
  }),
});
const runtime = (sandboxes: PodSandboxStatus[], ...containers: RuntimeContainer[]): PodRuntime => ({
  sandboxes,
  containers,
});
const names = (actions: PodActions) => ({
  sandbox: actions.createSandbox ? actions.attempt : 'kept',
  kill: actions.killPod ? 'pod' : actions.kills.map(({ running, reason }) => `${running.name} ${reason}`),
  init: actions.initContainersToStart.map(({ name }) => name),
  start: actions.containersToStart.map(({ name }) => name),
});

const init = { initContainers: [container('i'), container('side', { restartPolicy: 'Always' }), container('j')] };
const s = [sandbox()];

const noProbeResults: ProbeResults = {
  liveness: () => 'unknown',
  readiness: () => 'unknown',
  startup: () => 'unknown',
};

const never = { restartPolicy: 'Never' };
const onFailure = { restartPolicy: 'OnFailure' };
const bothRunning = runtime(s, has('a', 'running'), has('b', 'running'));
const bIsDead: Partial<ProbeResults> = { liveness: (id) => (id === 'b-id' ? 'failure' : 'success') };

const cases: Record<
  string,
  [spec: Partial<Pod['spec']>, has: PodRuntime, want: object, results?: Partial<ProbeResults>]
> = {
  'a new pod': [{}, runtime([]), { sandbox: 0, kill: 'pod', init: [], start: ['a', 'b'] }],
  'a new pod with init containers': [init, runtime([]), { sandbox: 0, init: ['i'], start: [] }],
  'all runs': [{}, bothRunning, { sandbox: 'kept', kill: [], start: [] }],
  'one ended, restarted': [{}, runtime(s, has('a', 0), has('b', 'running')), { start: ['a'], kill: [] }],
  'one ended well, OnFailure': [onFailure, runtime(s, has('a', 0), has('b', 'running')), { start: [], kill: [] }],
  'one ended badly, OnFailure': [onFailure, runtime(s, has('a', 1), has('b', 'running')), { start: ['a'] }],
  'one ended, Never': [never, runtime(s, has('a', 1), has('b', 'running')), { start: [], kill: [] }],
  'all ended, Never': [never, runtime(s, has('a', 1), has('b', 0)), { start: [], kill: 'pod', sandbox: 'kept' }],
  'the sandbox is lost': [
    {},
    runtime([sandbox(3, false)], has('a', 255, 's3')),
    { sandbox: 4, kill: 'pod', start: ['a', 'b'] },
  ],
  'the sandbox is lost, Never': [
    never,
    runtime([sandbox(0, false)], has('a', 255)),
    { sandbox: 'kept', kill: 'pod', start: [] },
  ],
  'the sandbox is lost after success, OnFailure': [
    onFailure,
    runtime([sandbox(0, false)], has('a', 0), has('b', 255)),
    { sandbox: 1, start: ['b'] },
  ],
  'two ready sandboxes': [{}, runtime([sandbox(1), sandbox(0)]), { sandbox: 2, kill: 'pod' }],
  'another image': [
    {},
    runtime(s, has('a', 'running', 's0', 'app:v0'), has('b', 'running')),
    { kill: ['a ContainerDefinitionChanged'], start: ['a'] },
  ],
  liveness: [{}, bothRunning, { kill: ['b LivenessProbe'], start: ['b'] }, bIsDead],
  'liveness, Never': [never, bothRunning, { kill: ['b LivenessProbe'], start: [] }, bIsDead],
  'first init container runs': [init, runtime(s, has('i', 'running')), { init: [], start: [], kill: [] }],
  'first init container done': [init, runtime(s, has('i', 0)), { init: ['side'], start: [] }],
  'sidecar started': [init, runtime(s, has('side', 'running'), has('i', 0)), { init: ['j'], start: [] }],
  'init containers done': [
    init,
    runtime(s, has('j', 0), has('side', 'running'), has('i', 0)),
    { init: [], start: ['a', 'b'] },
  ],
  'init container failed': [init, runtime(s, has('i', 1)), { init: ['i'], start: [] }],
  'init container failed, Never': [
    { ...init, restartPolicy: 'Never' },
    runtime(s, has('i', 1)),
    { init: [], kill: 'pod', sandbox: 'kept' },
  ],
  'a sidecar ended while the rest runs': [
    init,
    runtime(s, has('a', 'running'), has('b', 'running'), has('side', 1), has('i', 0)),
    { init: ['side'], start: [], kill: [] },
  ],
  'init containers of a lost sandbox run again': [
    init,
    runtime([sandbox(1), sandbox(0, false)], has('i', 0, 's0'), has('a', 255, 's0')),
    { init: ['i'], start: [] },
  ],
};

t.test('a resize restarts a container where its policy says so', async (t) => {
  const sized = (cpu: string, memory: string) =>
    container('a', {
      resources: { limits: { cpu, memory } },
      resizePolicy: [
        { resourceName: 'cpu', restartPolicy: 'NotRequired' },
        { resourceName: 'memory', restartPolicy: 'RestartContainer' },
      ],
    });
  const running = has('a', 'running');
  running.status.annotations[annotations.fixedResources] = fixedResources(sized('1', '1Gi'));
  const after = (wanted: Container) =>
    computeActions(twoContainerPod({ containers: [wanted] }), runtime(s, running), noProbeResults);
  t.same(after(sized('2', '1Gi')).kills, []);
  const actions = after(sized('1', '2Gi'));
  t.match(names(actions), { kill: ['a Resize'], start: ['a'] });
  t.equal(actions.kills[0]?.message, 'Container a resize requires restart');
});

t.test("a resize of the pod's limit restarts the containers that inherit it, where their policy says so", async (t) => {
  const resizePolicy = [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }];
  const containers = [
    container('a', { resizePolicy }),
    container('b', { resizePolicy, resources: { limits: { memory: '1Mi' } } }),
  ];
  const sized = (cpu: string, memory: string) =>
    twoContainerPod({ containers, resources: { limits: { cpu, memory } } });
  const running = containers.map((one) => {
    const started = has(one.name, 'running');
    started.status.annotations = containerAnnotations(sized('1', '1Gi'), one, 0);
    return started;
  });
  const killed = (wanted: Pod) => names(computeActions(wanted, runtime(s, ...running), noProbeResults)).kill;
  t.same(killed(sized('2', '1Gi')), []);
  t.same(killed(sized('1', '2Gi')), ['a Resize']);
  delete running[0].status.annotations[annotations.fixedPodLimits];
  t.same(killed(sized('1', '1Gi')), [], 'a container that an earlier release started runs on');
});

t.test('the end of one container has all of them run again where its rule says so', async (t) => {
  const rule = { action: 'RestartAllContainers', exitCodes: { operator: 'In', values: [42] } };
  const a = container('a', { restartPolicy: 'Never', restartPolicyRules: [rule] });
  const after = (exitCode: number) =>
    computeActions(
      twoContainerPod({ containers: [a, container('b')] }),
      runtime(s, has('a', exitCode), has('b', 'running')),
      noProbeResults,
    );
  t.equal(after(42).restartAllAfter, a);
  t.match(after(41), { restartAllAfter: undefined, containersToStart: { length: 0 } });
});

for (const [title, [spec, has, want, results]] of Object.entries(cases))
  t.test(title, async (t) => {
    const found = names(computeActions(twoContainerPod(spec), has, { ...noProbeResults, ...results }));
    t.strictSame(found, { ...found, ...want });
  });

t.test('what is done is done once: after the actions nothing is left', async (t) => {
  const after = runtime(s, has('a', 'running'), has('b', 'running'), has('j', 0), has('side', 'running'), has('i', 0));
  const left = names(computeActions(twoContainerPod(init), after, noProbeResults));
  t.strictSame(left, { sandbox: 'kept', kill: [], init: [], start: [] });
});
