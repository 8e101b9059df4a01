import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { mock } from 'node:test';
import t, { type Test } from 'tap';
import { PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { pod as testPod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { isResized, unappliedResizes, withResourcesOf } from './allocation.ts';
import { newPodState } from './pod-state.ts';
import { preparePodCgroup, resizeContainers } from './resize.ts';

const inProgress = ({ status }: Pod) => status?.conditions?.some(({ type }) => type === 'PodResizeInProgress');

t.test('a resize is in progress until the runtime has applied it', async (t) => {
  const node = await startHollowNode(t);
  const { pod } = await node.run('p', {}, { resources: { requests: { cpu: '10m' } } });
  const { promise: applied, resolve: apply } = Promise.withResolvers<void>();
  node.runtime.updateContainerResources = () => applied;
  const containers = [{ ...pod.spec.containers[0], resources: { requests: { cpu: '20m' } } }];
  await node.patch('p', { spec: { containers } });
  t.ok(inProgress(await node.until('p', ({ status }) => status.containerStatuses[0].allocatedResources.cpu === '20m')));
  apply();
  await node.until('p', (one) => !inProgress(one));
});

/** Gives a pod and its container cgroups that use this much memory. */
function fakeMemoryUsage(t: Test, containerId: string, bytes: number): void {
  const { readdir, readFile } = fs;
  const isCgroup = (path: unknown) => /^\/sys\/fs\/cgroup\/memory\/kubepods.*pod/.test(`${path}`);
  const isUsage = (path: unknown) => isCgroup(path) && `${path}`.endsWith('/memory.usage_in_bytes');
  mock.method(fs, 'readdir', async (path, options) => (isCgroup(path) ? [containerId] : readdir(path, options)));
  mock.method(fs, 'readFile', async (path, options) => (isUsage(path) ? `${bytes}` : readFile(path, options)));
  syncBuiltinESMExports();
  t.teardown(() => {
    mock.restoreAll();
    syncBuiltinESMExports();
  });
}

t.test('a memory limit below the usage is not applied, and a revert ends the resize', async (t) => {
  const node = await startHollowNode(t);
  const limited = (memory: string) => ({ requests: { memory: '1M' }, limits: { memory } });
  const { pod } = await node.run('p', {}, { resources: limited('100M') });
  fakeMemoryUsage(t, node.runtime.running('p').id, 50e6);
  const applied: bigint[] = [];
  node.runtime.updateContainerResources = async (_id, wanted) => void applied.push(wanted.memoryLimitInBytes);
  const resize = (memory: string) =>
    node.patch('p', { spec: { containers: [{ ...pod.spec.containers[0], resources: limited(memory) }] } });
  const limitOf = ({ status }: Pod) => status.containerStatuses[0].resources.limits.memory;
  const errorOf = ({ status }: Pod) => status.conditions.find(({ reason }) => reason === 'Error');

  await resize('10M');
  const refused = await node.until('p', errorOf);
  t.match(errorOf(refused), {
    type: 'PodResizeInProgress',
    message: /pod memory limit \(10000000\) below .*"p" memory limit \(10000000\) below current usage/,
  });
  t.equal(limitOf(refused), '100M');
  await node.restart();
  await resize('20M');
  t.equal(
    limitOf(await node.until('p', (one) => errorOf(one)?.message.includes('(20000000)'))),
    '100M',
    'after a restart too',
  );
  await resize('100M');
  await node.until('p', (one) => !inProgress(one));
  await resize('60M');
  await node.until('p', (one) => limitOf(one) === '60M');
  t.strictSame(applied, [60_000_000n]);
});

t.test(
  "an init container is resized while the kubelet is down, and counts in the pod's allocatedResources",
  async (t) => {
    const node = await startHollowNode(t);
    const init = (cpu: string) => ({
      initContainers: [{ name: 'init', image: 'app:v1', resources: { requests: { cpu } } }],
    });
    await node.create('p', { ...init('125m'), overhead: { cpu: '5m' } }, { resources: { requests: { cpu: '10m' } } });
    const pod = await node.until('p', ({ status }) => status?.initContainerStatuses?.[0].state.running);
    t.same(pod.status.allocatedResources, { cpu: '130m' });
    let shares: bigint | undefined;
    node.runtime.updateContainerResources = async (_id, { cpuShares }) => {
      shares = cpuShares;
    };
    await node.restart(() => node.patch('p', { spec: init('250m') }));
    await node.until('p', ({ status }) => shares && status.allocatedResources.cpu === '255m');
    t.equal(shares, 256n);
  },
);

t.test('a waiting container whose status has no resources is not being resized', async (t) => {
  const spec = { containers: [{ name: 'c', resources: { requests: { cpu: '10m' } } }] };
  const podIn = (state: object) => ({ spec, status: { containerStatuses: [{ name: 'c', state }] } }) as Pod;
  t.same(unappliedResizes(podIn({ waiting: {} })), []);
  t.equal(unappliedResizes(podIn({ running: {} })).length, 1);
});

t.test('a resize in progress keeps its generation while a later one is pending', async (t) => {
  const node = await startHollowNode(t);
  const { pod } = await node.run('p', {}, { resources: { requests: { cpu: '10m' } } });
  node.runtime.updateContainerResources = () => Promise.reject(new Error('busy'));
  const resize = async (cpu: string, generation: number) => {
    const containers = [{ ...pod.spec.containers[0], resources: { requests: { cpu } } }];
    return (await node.patch('p', { metadata: { generation }, spec: { containers } })).metadata.generation;
  };
  const generationOf = ({ status }: Pod, type: string) => findCondition(status.conditions, type)?.observedGeneration;

  const first = await resize('20m', 2);
  await node.until('p', inProgress);
  const second = await resize('9000', 3);
  const stuck = await node.until('p', (one) => generationOf(one, 'PodResizePending'));
  t.ok(second > first);
  t.strictSame([generationOf(stuck, 'PodResizeInProgress'), generationOf(stuck, 'PodResizePending')], [first, second]);
});

t.test("the pod's cgroup is resized while its only container waits to restart", async (t) => {
  const limited = (memory: string) =>
    testPod('p', { containers: [{ name: 'c', resources: { limits: { memory } } }] }, { uid: 'u' });
  const state = newPodState(limited('100M'));
  const limits: bigint[] = [];
  const set = async (_name, { memoryLimitInBytes }) => void limits.push(memoryLimitInBytes);
  const context = { cgroups: { set }, node: {}, simulation: {} };
  await preparePodCgroup(context, state);

  state.runtime = { sandboxes: [{ state: PodSandboxState.SANDBOX_READY }], containers: [] };
  state.pod = limited('200M');
  await resizeContainers(context, state);
  await resizeContainers(context, state);
  t.strictSame(limits, [100_000_000n, 200_000_000n]);
});

t.test("a volume's new size is a resize, and waits with the rest of it", async (t) => {
  const sized = (sizeLimit: string) => ({
    spec: { containers: [], volumes: [{ name: 'v', emptyDir: { sizeLimit } }] },
  });
  t.ok(isResized(sized('2Mi'), sized('1Mi')));
  t.same(withResourcesOf(sized('2Mi'), sized('1Mi')), sized('1Mi'));
});
