import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import { cgroupUsage, findContainerCgroup, findPodCgroup } from '../container/cgroup-usage.ts';
import { ensurePodCgroup } from '../container/cgroups.ts';
import { uidOf } from '../container/labels.ts';
import { linuxResources, podCgroupResources, podLinuxResources } from '../container/resources.ts';
import type { KubeletContext } from '../context.ts';
import { volumeDirectory } from '../paths.ts';
import type { LinuxContainerResources } from '../runtime/runtime.ts';
import { emptyDir } from '../volumes/empty-dir.ts';
import { memoryVolumeBytes, resizeMemoryVolume } from '../volumes/memory-volume.ts';
import { restartsToResize } from './actions.ts';
import { unappliedResizes } from './allocation.ts';
import { isRunning, readySandbox } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';
import { resizeMessage } from './resize-events.ts';
import { findContainer } from './restart-policy.ts';

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, one: unknown) => (typeof one === 'bigint' ? String(one) : one));

/** Makes the cgroup for a new sandbox. A first one is empty and takes any limit, so it need not be set again when containers run. */
export async function preparePodCgroup(context: KubeletContext, state: PodState): Promise<void> {
  const { pod, runtime } = state;
  await ensurePodCgroup(pod, context.cgroups, context.node);
  state.podResources = runtime.sandboxes.length === 0 ? textOf(podCgroupResources(pod, context.node)) : undefined;
}

/** Tells the runtime the resources of running containers when they changed in the spec; those that need a restart for it are left to that. */
export async function resizeContainers(context: KubeletContext, state: PodState): Promise<void> {
  const { pod, runtime, resources } = state;
  const running = runtime.containers.filter(isRunning);
  for (const id of resources.keys()) if (!running.some(({ status }) => status.id === id)) resources.delete(id);
  const changes: Change[] = [];
  let restarts = false;
  for (const one of running) {
    const { name, status } = one;
    const container = findContainer(pod, name);
    if (container === undefined) continue;
    if (restartsToResize(pod, container, one)) {
      restarts = true;
      continue;
    }
    const { id } = status;
    const wanted = linuxResources(pod, container, context.node);
    const text = textOf(wanted);
    const told = resources.get(id);
    if (told === text) continue;
    if (told !== undefined || unappliedResizes(pod).some(({ containerID }) => containerID?.endsWith(`//${id}`)))
      changes.push({ id, name, wanted, text });
    else resources.set(id, text);
  }
  const { resizeError: before } = state;
  // Also without a running container: one that was killed for its memory must restart under the pod's new limit.
  const isDue =
    readySandbox(runtime) !== undefined &&
    (changes.length > 0 || textOf(podCgroupResources(pod, context.node)) !== state.podResources);
  const problem = isDue ? await applyChanges(context, state, changes, restarts) : undefined;
  state.resizeError = problem ?? (await resizeVolumes(context, state));
  if (state.resizeError !== undefined && state.resizeError !== before)
    context.events.pod(pod, 'Warning', 'ResizeError', resizeMessage('error', pod, state.resizeError));
  if (!state.resizing || state.resizeError !== undefined || restarts) return;
  state.resizing = false;
  context.events.pod(pod, 'Normal', 'ResizeCompleted', resizeMessage('completed', pod));
}

/** The size of a memory volume follows its `sizeLimit` and the pod's memory limit. Returns why one keeps its size. */
async function resizeVolumes(context: KubeletContext, state: PodState): Promise<string | undefined> {
  const { pod, ending } = state;
  const sizes = (pod.spec.volumes ?? [])
    .filter((volume) => volume.emptyDir?.medium === 'Memory')
    .map((volume) => [volume.name, memoryVolumeBytes(pod, volume, context.allocatable())] as const);
  if (sizes.length === 0 || context.simulation !== undefined || textOf(sizes) === state.volumeSizes) return undefined;

  state.volumeSizes = undefined;
  for (const [name, bytes] of sizes) {
    try {
      await resizeMemoryVolume(volumeDirectory(context.paths, uidOf(pod), emptyDir.name, name), bytes, ending.signal);
    } catch (error) {
      ending.signal.throwIfAborted();
      return `failed to resize volume ${name}: ${errorMessage(error)}`;
    }
  }
  state.volumeSizes = textOf(sizes);
  return undefined;
}

interface Change {
  readonly id: string;
  readonly name: string;
  readonly wanted: LinuxContainerResources;
  readonly text: string;
}

/** Under cgroup v2 the kernel takes such a limit, and kills the container. */
async function limitBelowUsage(
  { cgroups, simulation }: KubeletContext,
  pod: Pod,
  changes: readonly Change[],
): Promise<string | undefined> {
  const podCgroup = simulation === undefined ? await findPodCgroup(uidOf(pod), cgroups) : undefined;
  if (podCgroup === undefined) return undefined;
  const problems: string[] = [];
  for (const change of [undefined, ...changes]) {
    const limit = Number((change?.wanted ?? podLinuxResources(pod)).memoryLimitInBytes);
    const cgroup = change === undefined ? podCgroup : await findContainerCgroup(podCgroup, change.id, cgroups);
    if (limit === 0 || cgroup === undefined) continue;
    const { workingSetBytes } = await cgroupUsage(cgroup, cgroups);
    const whose = change === undefined ? 'pod' : `container "${change.name}"`;
    if (workingSetBytes > limit)
      problems.push(`attempting to set ${whose} memory limit (${limit}) below current usage (${workingSetBytes})`);
  }
  return problems.length === 0 ? undefined : `cannot decrease memory limits: ${problems.join(', ')}`;
}

/** Returns why the pod runs on with what it has. The next step tries again. */
async function applyChanges(
  context: KubeletContext,
  state: PodState,
  changes: readonly Change[],
  restarts: boolean,
): Promise<string | undefined> {
  const { pod, resources } = state;
  let problem = await limitBelowUsage(context, pod, changes);
  // The restart of a container frees its memory.
  if (problem !== undefined) return restarts ? undefined : problem;
  // No container may have more than its pod: when growing the pod comes first, when shrinking it comes last.
  await ensurePodCgroup(pod, context.cgroups, context.node);
  for (const { id, wanted, text } of changes) {
    try {
      await context.runtime.updateContainerResources(id, wanted);
      resources.set(id, text);
    } catch (err) {
      problem = (err as Error).message;
      context.logger.warn({ err, pod: pod.metadata?.name, container: id }, 'cannot resize a container');
    }
  }
  if (changes.length > 0) await ensurePodCgroup(pod, context.cgroups, context.node);
  // A container that has yet to restart keeps the pod from shrinking.
  state.podResources = restarts ? undefined : textOf(podCgroupResources(pod, context.node));
  return problem;
}
