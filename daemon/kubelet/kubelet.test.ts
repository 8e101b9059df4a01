import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { findCondition, isPodReady } from '../apimachinery/conditions.ts';
import { unitsOf } from '../apimachinery/quantity.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import { configmaps, leases, nodes, pods } from '../apimachinery/types/resources.ts';
import { soon } from '../lib/testing/eventually.ts';
import type { ContainerRuntime } from './runtime/runtime.ts';
import { startHollowNode } from './testing/hollow-node.ts';

type Node = Awaited<ReturnType<typeof startHollowNode>>;

const untilGone = ({ client }: Node, name: string) =>
  soon(`${name} is gone`, async () => (await client.list(pods)).items.every(({ metadata }) => metadata.name !== name));

/** Stops the kubelet, which writes its last events then. */
async function reasonsOf(node: Node, name: string): Promise<string[]> {
  await node.stop();
  return (await node.eventsOf(name)).map(({ reason }) => reason);
}

const starts = ({ runtime }: Node) => runtime.journal.filter((line) => line.startsWith('start'));
const pending = ({ status }: Pod) => findCondition(status?.conditions, 'PodResizePending');
const requesting = (cpu: string) => ({
  containers: [{ name: 'c', image: 'app:v1', resources: { requests: { cpu } } }],
});
const only = (pod: Pod) => pod.status?.containerStatuses?.[0];

t.test('registers the node, with labels, conditions and a lease', async (t) => {
  const node = await startHollowNode(t);
  const { metadata, status } = await node.client.get(nodes, { name: 'n1' });
  t.match(metadata.labels, { 'kubernetes.io/os': 'linux', 'beta.kubernetes.io/os': 'linux' });
  t.match(metadata.annotations?.['balsa.io/drbd'], /^true$|drbd module|programs are missing/);
  t.strictSame(
    status?.conditions?.map(({ type, status, reason }) => [type, status, reason]),
    [
      ['MemoryPressure', 'False', 'KubeletHasSufficientMemory'],
      ['DiskPressure', 'False', 'KubeletHasNoDiskPressure'],
      ['PIDPressure', 'False', 'KubeletHasSufficientPID'],
      ['Ready', 'True', 'KubeletReady'],
    ],
  );
  t.equal(status?.capacity?.['pods'], '110');
  const lease = await node.client.get(leases, { namespace: 'kube-node-lease', name: 'n1' });
  t.match(lease.spec, { holderIdentity: 'n1', leaseDurationSeconds: 40 });
});

t.test('lets pods have what an administrator says the node has', async (t) => {
  const node = await startHollowNode(t);
  const say = async (count: string | null) => {
    const status = { capacity: { 'example.com/dongle': count } };
    await node.client.patch(nodes, { name: 'n1' }, { status }, { type: 'merge', subresource: 'status' });
    await node.restart();
    const { status: now } = await node.client.get(nodes, { name: 'n1' });
    return [now?.capacity?.['example.com/dongle'], now?.allocatable?.['example.com/dongle'], now?.capacity?.['pods']];
  };
  t.strictSame(await say('3'), ['3', '3', '110']);
  t.strictSame(await say(null), [undefined, undefined, '110']);
});

t.test('runs a pod, and lets the API forget it once it is taken down', async (t) => {
  const node = await startHollowNode(t);
  await node.create('web');
  const pod = await node.until('web', isPodReady);
  t.equal(pod.status?.phase, 'Running');
  t.match(pod.status?.podIP, /^10\.200\./);
  t.match(only(pod), { ready: true, started: true, restartCount: 0, containerID: /^hollow:\/\// });
  t.notOk(pod.status?.conditions?.some((one) => one.status === 'True' && one.reason !== undefined));
  await node.remove('web', 3);
  await untilGone(node, 'web');
  t.equal(node.runtime.sandboxes.size, 0);
  t.equal(node.runtime.containers.size, 0);
  t.strictSame(await reasonsOf(node, 'web'), ['Pulled', 'Created', 'Started', 'Killing']);
});

t.test('a container that starts again finds its files as they are now', async (t) => {
  const node = await startHollowNode(t);
  const key = { namespace: 'default', name: 'settings' };
  const settings = await node.client.create(configmaps, { metadata: key, data: { mode: 'old' } });
  const volumeMounts = [{ name: 'v', mountPath: '/etc/mode', subPath: 'mode' }];
  await node.create('p', { volumes: [{ name: 'v', configMap: { name: 'settings' } }] }, { volumeMounts });
  await node.until('p', isPodReady);
  const mode = (): string[] => {
    const running = [...node.runtime.containers.values()].filter(({ status }) => status.state === 1);
    return running.map(({ config }) => {
      const mount = config.mounts.find(({ containerPath }) => containerPath === '/etc/mode');
      return readFileSync(mount!.hostPath, 'utf8');
    });
  };
  t.strictSame(mode(), ['old']);
  await node.client.update(configmaps, { ...settings, data: { mode: 'new' } });
  // Later than what is read for one pod serves the next, and sooner than volumes are looked at by themselves.
  const now = performance.now.bind(performance);
  Object.defineProperty(performance, 'now', { value: () => now() + 20_000, configurable: true });
  t.teardown(() => Reflect.deleteProperty(performance, 'now'));
  for (const [id] of node.runtime.containers) node.runtime.exit(id, 1);
  await node.until('p', (pod) => only(pod)?.restartCount === 1 && isPodReady(pod));
  t.strictSame(mode(), ['new']);
});

t.test('a new pod gets a ConfigMap as it is now, although another pod has just read it', async (t) => {
  const node = await startHollowNode(t);
  const metadata = { namespace: 'default', name: 'settings' };
  const settings = await node.client.create(configmaps, { metadata, data: { MODE: 'old' } });
  const containers = [{ name: 'c', image: 'app:v1', envFrom: [{ configMapRef: { name: 'settings' } }] }];
  await node.create('first', { containers });
  await node.until('first', isPodReady);
  await node.client.update(configmaps, { ...settings, data: { MODE: 'new' } });
  await node.create('second', { containers });
  await node.until('second', isPodReady);
  const modes = [...node.runtime.containers.values()].map(({ config }) =>
    String(config.envs.find(({ key }) => key === 'MODE')?.value),
  );
  t.strictSame(modes, ['old', 'new']);
});

t.test('init containers run one after the other, sidecars beside the rest', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p', {
    restartPolicy: 'Never',
    initContainers: [
      { name: 'first', image: 'app:v1' },
      { name: 'side', image: 'app:v1', restartPolicy: 'Always' },
      { name: 'second', image: 'app:v1' },
    ],
  });
  await node.until('p', (pod) => pod.status?.initContainerStatuses?.[0]?.state?.running);
  t.strictSame(starts(node), ['start first 0']);
  node.exit('first', 0);
  await node.until('p', (pod) => pod.status?.initContainerStatuses?.[2]?.state?.running);
  node.exit('second', 0);
  await node.until('p', isPodReady);
  node.exit('p', 0);
  const pod = await node.inPhase('p', 'Succeeded');
  t.match(only(pod)?.state?.terminated, { exitCode: 0, reason: 'Completed' });
  t.throws(() => node.runtime.running('side'), /no container side is running/);
});

t.test('a crash is followed by a restart, the next by a back-off', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p');
  await node.until('p', isPodReady);
  node.exit('p', 1);
  await node.until('p', (pod) => only(pod)?.restartCount === 1 && isPodReady(pod));
  node.exit('p', 2);
  const pod = await node.until('p', (one) => only(one)?.state?.waiting);
  t.equal(pod.status?.phase, 'Running');
  t.strictSame(only(pod)?.state?.waiting, {
    reason: 'CrashLoopBackOff',
    message: `back-off 10s restarting failed container=p pod=p_default(${pod.metadata?.uid})`,
  });
  t.match(only(pod)?.lastState?.terminated, { exitCode: 2, reason: 'Error' });
  t.ok((await reasonsOf(node, 'p')).includes('BackOff'));
});

t.test('a failed init container of a pod that never restarts fails the pod', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p', { restartPolicy: 'Never', initContainers: [{ name: 'init', image: 'app:v1' }] });
  await node.until('p', (pod) => pod.status?.initContainerStatuses?.[0]?.state?.running);
  node.exit('init', 7);
  const pod = await node.inPhase('p', 'Failed');
  t.match(pod.status?.initContainerStatuses?.[0]?.state?.terminated, { exitCode: 7 });
  t.notOk(node.runtime.journal.some((line) => line.startsWith('create p')));
});

t.test('what cannot start says why, and starts once it can', async (t) => {
  const node = await startHollowNode(t, {
    pull: (image) => {
      if (image === 'gone:v1') throw new Error('no such image');
    },
  });
  await node.create('config', {}, { envFrom: [{ configMapRef: { name: 'settings' } }] });
  await node.create('never', {}, { image: 'gone:v1', imagePullPolicy: 'Never' });
  await node.create('pull', {}, { image: 'gone:v1' });
  await node.create('name', {}, { image: 'Not An Image' });
  await node.create('root', {}, { securityContext: { runAsNonRoot: true, runAsUser: 0 } });
  const waiting = async (name: string) => {
    const pod = await node.until(name, (one) => (only(one)?.state?.waiting?.message ?? '') !== '');
    return only(pod)?.state?.waiting;
  };
  t.match(await waiting('config'), {
    reason: 'CreateContainerConfigError',
    message: 'configmap "settings" not found',
  });
  t.match(await waiting('never'), {
    reason: 'ErrImageNeverPull',
    message: 'Container image "gone:v1" is not present with pull policy of Never',
  });
  await node.until('pull', (pod) => only(pod)?.state?.waiting?.reason === 'ImagePullBackOff');
  t.match(await waiting('name'), { reason: 'InvalidImageName', message: /couldn't parse image name "Not An Image"/ });
  t.match(await waiting('root'), { reason: 'CreateContainerConfigError', message: /breaks non-root policy/ });
  await node.client.create(configmaps, {
    metadata: { name: 'settings', namespace: 'default' },
    data: { COLOUR: 'green' },
  });
  await node.until('config', isPodReady);
  t.ok(node.containerOf('config')?.config.envs.some(({ key, value }) => key === 'COLOUR' && value === 'green'));
});

t.test('a kubelet that comes back finds its pods, starts nothing twice, and takes down what was deleted', async (t) => {
  const node = await startHollowNode(t);
  await node.create('stays');
  await node.create('goes');
  await node.until('stays', isPodReady);
  const before = await node.until('goes', isPodReady);
  const started = starts(node).length;
  // Gone from the API without this node's doing.
  await node.restart(() => node.remove('goes', 0));
  while (node.runtime.sandboxes.size > 1) await delay(10);
  t.equal([...node.runtime.sandboxes.values()][0]?.config.metadata?.name, 'stays');
  t.notOk(
    [...node.runtime.containers.values()].some(({ config }) =>
      Object.values(config.labels).includes(before.metadata?.uid ?? ''),
    ),
  );
  t.equal(starts(node).length, started);
  t.ok(isPodReady(await node.get('stays')));
});

t.test('a lost sandbox is made again, with the next number', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p');
  await node.until('p', isPodReady);
  node.runtime.loseSandbox([...node.runtime.sandboxes.keys()][0] ?? '');
  await node.until('p', (pod) => only(pod)?.restartCount === 1 && isPodReady(pod));
  t.match(node.runtime.journal.filter((line) => line.startsWith('run')).at(-1), /_1$/);
  t.ok((await reasonsOf(node, 'p')).includes('SandboxChanged'));
});

t.test('another image replaces the container in place', async (t) => {
  const node = await startHollowNode(t, { images: ['app:v1', 'app:v2'] });
  const pod = await node.create('p');
  await node.until('p', isPodReady);
  await node.patch('p', { spec: { containers: [{ name: 'p', image: 'app:v2' }] } });
  const after = await node.until('p', (one) => only(one)?.image === 'app:v2' && isPodReady(one));
  t.equal(after.metadata?.uid, pod.metadata?.uid);
  t.equal(node.runtime.sandboxes.size, 1);
});

t.test('liveness failure restarts a container; readiness failure only takes it out', async (t) => {
  let alive = true;
  let able = true;
  const node = await startHollowNode(t, {
    exec: (_, [command]) => ({ exitCode: (command === 'alive' ? alive : able) ? 0 : 1 }),
  });
  const livenessProbe = { exec: { command: ['alive'] }, periodSeconds: 0.02, failureThreshold: 2 };
  const readinessProbe = { exec: { command: ['able'] }, periodSeconds: 0.02, failureThreshold: 1 };
  await node.create('p', {}, { livenessProbe, readinessProbe });
  await node.until('p', isPodReady);
  able = false;
  await node.until('p', (pod) => !isPodReady(pod));
  t.equal(only(await node.get('p'))?.restartCount, 0);
  able = true;
  await node.until('p', isPodReady);
  alive = false;
  await node.until('p', (pod) => (only(pod)?.restartCount ?? 0) > 0);
  t.ok((await reasonsOf(node, 'p')).includes('Unhealthy'));
});

t.test('a deadline that has passed, and a node that is full, fail the pod', async (t) => {
  const node = await startHollowNode(t);
  await node.create('late', { activeDeadlineSeconds: 1 });
  await node.create('big', requesting('1000'));
  const big = await node.inPhase('big', 'Failed');
  t.match(big.status, {
    reason: 'OutOfcpu',
    message: /^Pod was rejected: Node didn't have enough resource: cpu, requested: 1000000/,
  });
  t.equal(big.status?.containerStatuses, undefined);
  const late = await node.inPhase('late', 'Failed');
  t.equal(late.status?.reason, 'DeadlineExceeded');
});

t.test('refuses a pod that is not for this node, whoever put it there', async (t) => {
  const node = await startHollowNode(t);
  const failed = async (name: string) => {
    const { status } = await node.inPhase(name, 'Failed');
    return [status?.reason, status?.message];
  };
  const containers = [{ name: 'c', image: 'app:v1', ports: [{ containerPort: 80, hostPort: 8080 }] }];
  await node.create('first', { containers });
  await node.until('first', isPodReady);
  await node.create('second', { containers });
  t.strictSame(await failed('second'), [
    'NodePorts',
    "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports",
  ]);
  await node.create('elsewhere', { nodeSelector: { disk: 'ssd' } });
  t.strictSame(await failed('elsewhere'), [
    'NodeAffinity',
    "Pod was rejected: Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector",
  ]);
  await node.client.patch(nodes, { name: 'n1' }, { metadata: { labels: { disk: 'ssd' } } }, { type: 'merge' });
  await node.create('here', { nodeSelector: { disk: 'ssd' } });
  await node.until('here', isPodReady);
  const taints = [{ key: 'out', effect: 'NoExecute' }];
  await node.client.patch(nodes, { name: 'n1' }, { spec: { taints } }, { type: 'merge' });
  await node.restart();
  await node.create('repelled');
  t.strictSame(await failed('repelled'), [
    'TaintToleration',
    "Pod was rejected: Predicate TaintToleration failed: node(s) had taints that the pod didn't tolerate",
  ]);
  await node.create('tolerant', { tolerations: [{ key: 'out', operator: 'Exists' }] });
  await node.until('tolerant', isPodReady);
  t.equal((await node.get('first')).status?.phase, 'Running', 'what runs already stays');
});

t.test('a kubelet that ends between creating and starting a container leaves no second one behind', async (t) => {
  const node = await startHollowNode(t);
  const { startContainer } = node.runtime;
  const { promise: created, resolve: reached } = Promise.withResolvers<void>();
  // As if the process had been killed here: the call never returns.
  node.runtime.startContainer = () => {
    reached();
    return new Promise(() => {});
  };
  await node.create('p');
  await created;
  await node.restart(async () => {
    t.equal(node.runtime.containers.size, 1);
    node.runtime.startContainer = startContainer;
  });
  const pod = await node.until('p', isPodReady);
  t.equal(only(pod)?.restartCount, 0);
  t.equal(node.runtime.containers.size, 1);
  t.equal(node.runtime.sandboxes.size, 1);
  t.strictSame(starts(node), ['start p 0']);
});

t.test('a shorter grace period hurries the end of a pod', async (t) => {
  const node = await startHollowNode(t);
  const graces: number[] = [];
  const { stopContainer } = node.runtime;
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  node.runtime.stopContainer = async (id: string, seconds?: number) => {
    graces.push(seconds ?? 0);
    // The first try waits for a process that takes its time; the second is in a hurry.
    if (graces.length === 1) await released;
    else release();
    await stopContainer.call(node.runtime, id);
  };
  await node.create('p', { terminationGracePeriodSeconds: 600 });
  await node.until('p', isPodReady);
  await node.remove('p', 600);
  while (graces.length === 0) await delay(10);
  await node.remove('p', 1);
  await untilGone(node, 'p');
  t.strictSame(graces, [600, 2]);
});

t.test('a resize that the node has no room for waits, and says so', async (t) => {
  const node = await startHollowNode(t);
  const resize = (cpu: string) => node.patch('p', { spec: requesting(cpu) });
  await node.create('p', requesting('10m'));
  await node.inPhase('p', 'Running');
  await resize('9000');
  const waiting = await node.until('p', pending);
  t.match(pending(waiting), {
    status: 'True',
    reason: 'Infeasible',
    message: /^Node didn't have enough capacity: cpu, requested: 9000000, capacity: \d+$/,
  });
  t.same(waiting.status?.containerStatuses?.[0]?.allocatedResources, { cpu: '10m' });

  await node.restart();
  await resize('20m');
  const resized = await node.until('p', (pod) => pending(pod) === undefined);
  t.same(resized.status?.containerStatuses?.[0]?.allocatedResources, { cpu: '20m' });
  t.equal(resized.status?.containerStatuses?.[0]?.restartCount, 0);
  await node.stop();
  const told = (await node.eventsOf('p')).filter(({ reason }) => reason?.startsWith('Resize'));
  t.strictSame(
    [...new Set(told.map(({ reason }) => reason))],
    ['ResizeInfeasible', 'ResizeStarted', 'ResizeCompleted'],
  );
  const { generation = 0 } = resized.metadata;
  t.equal(
    told.at(-1)?.message,
    `Pod resize completed: {"containers":[{"name":"c","resources":{"requests":{"cpu":"20m"}}}],"generation":${generation}}`,
  );
});

t.test('a pod that ends while its resize waits keeps the resources it had, and waits no more', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p', { restartPolicy: 'Never', ...requesting('10m') }, {}, { finalizers: ['test/keep'] });
  await node.inPhase('p', 'Running');
  await node.patch('p', { spec: requesting('9000') });
  await node.until('p', pending);
  node.runtime.exit([...node.runtime.containers.keys()][0]!, 0);
  const ended = await node.inPhase('p', 'Succeeded');
  t.equal(pending(ended), undefined);
  t.same(only(ended)?.allocatedResources, { cpu: '10m' });

  await node.restart(() => node.remove('p'));
  while (node.runtime.sandboxes.size > 0) await delay(10);
  const deleted = await node.get('p');
  t.equal(pending(deleted), undefined);
  t.same(only(deleted)?.allocatedResources, { cpu: '10m' }, 'also for the next kubelet');
});

t.test('a resize of a pod as a whole changes its containers without limits of their own', async (t) => {
  const node = await startHollowNode(t);
  const told: bigint[] = [];
  const runtime: ContainerRuntime = node.runtime;
  runtime.updateContainerResources = async (_id, resources) => {
    told.push(resources.cpuQuota);
  };
  await node.create('p', { resources: { requests: { cpu: '10m' }, limits: { cpu: '100m' } } });
  await node.inPhase('p', 'Running');
  const resources = { requests: { cpu: '20m' }, limits: { cpu: '200m' } };
  await node.patch('p', { spec: { resources } });
  const resized = await node.until('p', ({ status }) => status?.resources?.requests?.['cpu'] === '20m');
  t.same(resized.status?.allocatedResources, { cpu: '20m' });
  t.same(resized.status?.resources, resources);
  await node.stop();
  t.strictSame(told, [20_000n]);
});

t.test('a pod that the cluster cannot do without gets the room of others', async (t) => {
  const node = await startHollowNode(t);
  const { status } = await node.client.get(nodes, { name: 'n1' });
  const memory = String(Math.floor(unitsOf(status?.allocatable?.['memory']) * 0.6));
  const containers = [{ name: 'c', image: 'app:v1', resources: { requests: { memory } } }];
  await node.create('web', { containers });
  await node.until('web', isPodReady);
  await node.create('late', { containers });
  t.match((await node.inPhase('late', 'Failed')).status, { reason: 'OutOfmemory' });
  await node.create('critical', { containers, priority: 2_000_000_000 });
  await node.until('critical', isPodReady);
  t.match((await node.get('web')).status, {
    phase: 'Failed',
    reason: 'Preempting',
    message: 'Preempted in order to admit critical pod',
  });
});

t.test('a pod that wants to be apart from the users of the host does not run as one of them', async (t) => {
  const node = await startHollowNode(t);
  await node.create('p', { hostUsers: false });
  const why = "can't set `spec.hostUsers: false`, runtime does not support user namespaces";
  t.equal(await node.warning('p', 'FailedCreatePodSandBox'), `Failed to create pod sandbox: ${why}`);
});

t.test('a container waits for the image that a volume of it is, and says so', async (t) => {
  const node = await startHollowNode(t);
  const containers = [{ name: 'c', image: 'app:v1', volumeMounts: [{ name: 'i', mountPath: '/i' }] }];
  const volumes = [{ name: 'i', image: { reference: 'none:v1', pullPolicy: 'Never' } }];
  await node.create('p', { containers, volumes });
  const pod = await node.until('p', (pod) => only(pod)?.state?.waiting?.reason === 'ErrImageNeverPull');
  t.equal(only(pod)?.state?.waiting?.message, 'Container image "none:v1" is not present with pull policy of Never');
});

t.test('after a restart, a new pod that is listed first does not get the room of a running one', async (t) => {
  const node = await startHollowNode(t);
  const { allocatable } = (await node.client.get(nodes, { name: 'n1' })).status;
  const all = { resources: { requests: { cpu: allocatable.cpu } } };
  await node.create('a-new', { nodeName: '' }, all);
  await node.run('b-running', {}, all);
  await node.restart(() => node.patch('a-new', { spec: { nodeName: 'n1' } }));
  t.equal((await node.inPhase('a-new', 'Failed')).status?.reason, 'OutOfcpu');
  t.equal((await node.get('b-running')).status?.phase, 'Running');
});

t.test('a pod without a sandbox says so in its condition, until it has one', async (t) => {
  const node = await startHollowNode(t);
  const sandboxOf = ({ status }: Pod) => findCondition(status?.conditions, 'PodReadyToStartContainers');
  const run = node.runtime.runPodSandbox.bind(node.runtime);
  node.runtime.runPodSandbox = () => Promise.reject(new Error('no network'));
  await node.create('p');
  t.match(sandboxOf(await node.until('p', sandboxOf)), {
    status: 'False',
    reason: 'PodSandboxNotReady',
    message: 'no pod sandbox exists',
  });

  node.runtime.runPodSandbox = run;
  t.match(sandboxOf(await node.until('p', isPodReady)), { status: 'True', reason: undefined, message: undefined });
});

t.test('a missing pull Secret is reported only if the pull fails', async (t) => {
  const node = await startHollowNode(t);
  const spec = { imagePullSecrets: [{ name: 'absent' }] };
  const pull = node.runtime.pullImage.bind(node.runtime);
  node.runtime.pullImage = async (image) => (image.includes('app') ? pull(image) : Promise.reject(new Error('denied')));
  await node.run('public', spec, { imagePullPolicy: 'Always' });
  await node.create('private', spec, { image: 'secret:v1' });
  t.match(await node.warning('private', 'FailedToRetrieveImagePullSecret'), /absent/);
  t.notOk((await reasonsOf(node, 'public')).includes('FailedToRetrieveImagePullSecret'));
});
