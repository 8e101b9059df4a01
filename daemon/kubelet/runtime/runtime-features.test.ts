import t from 'tap';
import { NamespaceMode, StatusResponse } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { events, nodes } from '../../apimachinery/types/resources.ts';
import { isInUserNamespace, parseIdMap } from '../../lib/id-maps.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { freeIdBlock } from '../container/user-namespace.ts';
import { containerStatus } from '../status/container-status.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { featuresOf } from './runtime-features.ts';

const all = { recursiveReadOnlyMounts: true, userNamespaces: true };
const modern = StatusResponse.fromPartial({
  runtimeHandlers: [{ name: 'runsc' }, { name: '', features: all }],
  features: { supplementalGroupsPolicy: true },
});
const volumes = [
  { name: 'own', emptyDir: {} },
  { name: 'host', hostPath: { path: '/srv' } },
];
const mounts = (recursiveReadOnly: string) => ({
  volumeMounts: [
    { name: 'own', mountPath: '/own', readOnly: true, recursiveReadOnly },
    { name: 'host', mountPath: '/host' },
  ],
});
const strict = { securityContext: { supplementalGroupsPolicy: 'Strict' } };
const seLinuxOptions = { user: 'u', role: 'r', type: 't', level: 's0:c1' };

t.test('SELinux needs both the kernel and the runtime', async (t) => {
  const containerd = (enableSelinux: boolean) => ({ ...modern, info: { config: JSON.stringify({ enableSelinux }) } });
  t.equal(featuresOf(containerd(true), false).seLinux, false);
  t.equal(featuresOf(containerd(false), true).seLinux, false);
  t.equal(featuresOf(containerd(true), true).seLinux, true);
});

t.test('a runtime that would ignore a field does not get the pod', async (t) => {
  const node = await startHollowNode(t);
  t.notOk((await node.client.get(nodes, { name: 'n1' })).status?.runtimeHandlers);

  await node.create('strict', strict);
  t.match((await node.until('strict', ({ status }) => status?.reason)).status, {
    phase: 'Failed',
    reason: 'SupplementalGroupsPolicyNotSupported',
  });
  await node.create('enabled', { volumes }, mounts('Enabled'));
  t.match(await node.warning('enabled', 'Failed'), 'volume "own" requested recursive read-only mode, but it is not');
  t.notOk(node.containerOf('strict') ?? node.containerOf('enabled'));

  const { pod, config } = await node.run('possible', { volumes }, mounts('IfPossible'));
  t.match(config.mounts[0], { readonly: true, recursiveReadOnly: false, selinuxRelabel: false });
  t.equal(pod.status?.containerStatuses?.[0]?.volumeMounts?.[0]?.recursiveReadOnly, 'Disabled');
});

t.test('fields without an effect are reported', async (t) => {
  const node = await startHollowNode(t);
  const emptySource = { volumes: [{ name: 'v', projected: { sources: [{}] } }] };
  await node.run('empty', { securityContext: { seLinuxOptions: {} } });
  for (const [name, spec, container, message] of [
    ['selinux', { securityContext: { seLinuxOptions } }, {}, /^seLinuxOptions have no effect/],
    ['windows', {}, { securityContext: { windowsOptions: { runAsUserName: 'u' } } }, /^windowsOptions/],
    ['windows-pod', { securityContext: { windowsOptions: { hostProcess: true } } }, {}, /^windowsOptions/],
    ['gang', { schedulingGroup: { podGroupName: 'g' } }, {}, /^schedulingGroup/],
    ['projected', emptySource, {}, /has an empty source/],
  ] as const) {
    await node.run(name, spec, container);
    t.match(await node.warning(name, 'FieldIgnored'), message);
  }
  const warned = (await node.client.list(events)).items.filter(({ reason }) => reason === 'FieldIgnored');
  t.equal(warned.length, 5, 'and no others');
});

t.test('a runtime that has the features is asked for them', async (t) => {
  const node = await startHollowNode(t, { features: featuresOf(modern, true) });
  t.match((await node.client.get(nodes, { name: 'n1' })).status, {
    runtimeHandlers: [
      { name: '', features: all },
      { name: 'runsc', features: { userNamespaces: false } },
    ],
    features: { supplementalGroupsPolicy: true },
  });
  const securityContext = { ...strict.securityContext, seLinuxOptions };
  const { pod, config, sandbox } = await node.run('p', { securityContext, volumes }, mounts('IfPossible'));
  for (const { linux } of [config, sandbox])
    t.match(linux?.securityContext, { supplementalGroupsPolicy: 1, selinuxOptions: seLinuxOptions });
  t.match(config.mounts, [
    { containerPath: '/own', recursiveReadOnly: true, selinuxRelabel: true },
    { containerPath: '/host', selinuxRelabel: false },
    { containerPath: '/etc/hosts', selinuxRelabel: true },
  ]);
  t.equal(pod.status?.containerStatuses?.[0]?.volumeMounts?.[0]?.recursiveReadOnly, 'Enabled');

  const removed = { pod, runtime: { containers: [] }, terminated: true, startFailure: () => undefined };
  const last = containerStatus(pod.spec.containers[0], pod.status.containerStatuses[0], '', removed);
  t.equal(last.volumeMounts?.[0]?.recursiveReadOnly, 'Enabled', 'also once the container is removed');
});

t.test('each pod with a user namespace has its own host IDs, for life', async (t) => {
  const node = await startHollowNode(t, { features: featuresOf(modern, false) });
  const idsOf = ({ linux }) => linux.securityContext.namespaceOptions.usernsOptions;
  const run = (name: string) => node.run(name, { hostUsers: false, volumes }, mounts('Disabled'));
  const [a, b] = await Promise.all([run('a'), run('b')]);
  const { uids } = idsOf(a.sandbox);
  t.match(idsOf(a.sandbox), { mode: NamespaceMode.POD, uids: [{ containerId: 0, length: 65_536 }], gids: uids });
  t.same(idsOf(a.config), idsOf(a.sandbox));
  t.same(
    a.config.mounts.map(({ uidMappings }) => uidMappings),
    [uids, uids, uids],
  );
  t.notSame(idsOf(b.sandbox).uids, uids);

  await node.restart();
  const before = node.containerOf('a')!;
  node.runtime.exit(before.status.id, 0);
  await eventually('it starts again', () => node.containerOf('a') !== before);
  t.same(idsOf(node.containerOf('a')!.config).uids, uids);
  const third = idsOf((await run('c')).sandbox).uids;
  t.equal(new Set([uids, idsOf(b.sandbox).uids, third].map(([{ hostId }]) => hostId)).size, 3);
  t.equal(idsOf((await node.run('plain')).sandbox), undefined);
});

t.test('host IDs avoid those of other users, or are those of the user kubelet', async (t) => {
  t.equal(freeIdBlock(new Set([65_536]), ''), 131_072);
  t.equal(freeIdBlock(new Set(), 'alice:100000:65536\n'), 196_608);
  t.equal(freeIdBlock(new Set([655_360]), 'kubelet:655360:131072'), 720_896);
  t.throws(() => freeIdBlock(new Set([655_360]), 'kubelet:655360:65536'), /no host IDs are free/);
  const only = (text: string) => ({ uid: parseIdMap(text), gid: parseIdMap(text) });
  t.throws(() => freeIdBlock(new Set(), '', only('0 100000 65536')), /user namespace with only 0-65535/);
  t.equal(freeIdBlock(new Set(), '', only('0 100000 65536\n  200000 500000 200000\n')), 262_144);
});

t.test('a bandwidth limit is set once for each sandbox, and a failure is reported', async (t) => {
  const calls: object[] = [];
  const bandwidthLimiter = async (_: string, rates: { egress: number }) => {
    calls.push(rates);
    if (rates.egress > 0) throw new Error('no ifb');
  };
  const node = await startHollowNode(t, {}, { bandwidthLimiter });
  const limited = (direction: string) => ({ annotations: { [`kubernetes.io/${direction}-bandwidth`]: '10M' } });
  await node.run('free');
  await node.run('in', {}, {}, limited('ingress'));
  node.exit('in', 0);
  await node.until('in', ({ status }) => status?.containerStatuses?.[0]?.restartCount === 1);
  t.same(calls, [{ ingress: 10_000_000, egress: 0 }]);
  await node.run('out', {}, {}, limited('egress'));
  t.equal(await node.warning('out', 'BandwidthNotLimited'), 'Cannot limit the bandwidth: no ifb');
  await node.run('host', { hostNetwork: true }, {}, limited('ingress'));
  t.match(await node.warning('host', 'BandwidthNotLimited'), "the host's network");
});

t.test("a stop signal goes to the runtime by CRI's number, and into the status", async (t) => {
  const node = await startHollowNode(t);
  const numbers = { SIGABRT: 1, SIGUSR1: 29, 'SIGRTMIN+3': 38, 'SIGRTMAX-14': 51, SIGRTMAX: 65 };
  for (const [stopSignal, number] of Object.entries(numbers)) {
    const { pod, config } = await node.run(`p${number}`, {}, { lifecycle: { stopSignal } });
    t.same([config.stopSignal, pod.status.containerStatuses[0].stopSignal], [number, stopSignal]);
  }
  t.equal((await node.run('plain')).pod.status.containerStatuses[0].stopSignal, undefined);
});

t.test('a container does not start on a runtime that would send it another stop signal', async (t) => {
  const node = await startHollowNode(t);
  const create = node.runtime.createContainer.bind(node.runtime);
  node.runtime.createContainer = (id, config, sandbox) => create(id, { ...config, stopSignal: 0 }, sandbox);
  const lifecycle = { stopSignal: 'SIGUSR1' };
  for (const [name, runtimeName, runtimeVersion, works] of [
    ['containerd', 'containerd', '1.6.20', true],
    ['new-crio', 'cri-o', '1.33.0', true],
    ['old-crio', 'cri-o', '1.32.9', false],
    ['docker', 'docker', '28.0.0', false],
  ]) {
    node.runtime.version = async () => ({ runtimeName, runtimeVersion });
    if (works) t.equal((await node.run(name, {}, { lifecycle })).pod.status.containerStatuses[0].stopSignal, 'SIGUSR1');
    else {
      await node.create(name, {}, { lifecycle });
      t.match(await node.warning(name, 'Failed'), `${runtimeName} does not support lifecycle.stopSignal`);
      t.notOk(node.containerOf(name)?.status.startedAt);
    }
  }
});

t.test('a node declares its features, and whether it runs in a user namespace', async (t) => {
  const { status } = await (await startHollowNode(t)).client.get(nodes, { name: 'n1' });
  t.same(status.declaredFeatures, [
    'InPlacePodLevelResourcesVerticalScaling',
    'InPlacePodVerticalScalingInitContainers',
    'InPlacePodVerticalScalingMemoryBackedVolumes',
    'PodCertificateMLDSA',
    'RestartAllContainersOnContainerExits',
  ]);
  t.equal(status.nodeInfo.runningInUserNamespace, isInUserNamespace());
});
