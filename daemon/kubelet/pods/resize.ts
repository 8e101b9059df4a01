import { stableStringify } from '../../apimachinery/hash.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { ensurePodCgroup } from '../container/cgroups.ts';
import { linuxResources, podLinuxResources } from '../container/resources.ts';
import type { KubeletContext } from '../context.ts';
import type { LinuxContainerResources } from '../runtime.ts';
import { restartsToResize } from './actions.ts';
import { isRunning } from './pod-runtime.ts';
import type { PodState } from './pod-state.ts';
import { resizeMessage } from './resize-events.ts';
import { findContainer } from './restart-policy.ts';

const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, one: unknown) => (typeof one === 'bigint' ? String(one) : one));

/** Whether an earlier kubelet reported other resources for this very container than the spec has now. */
function differsFromReported(pod: Pod, { name, resources }: Container, id: string): boolean {
  const status = pod.status?.containerStatuses?.find((one) => one.name === name);
  if (status?.containerID?.endsWith(`//${id}`) !== true) return false;
  const { limits = {}, requests = {} } = resources ?? {};
  const reported = { limits: status.resources?.limits ?? {}, requests: status.resources?.requests ?? {} };
  return stableStringify(reported) !== stableStringify({ limits, requests });
}

/** Makes the cgroup for a new sandbox. A first one is empty and takes any limit, so it need not be set again when containers run. */
export async function preparePodCgroup(context: KubeletContext, state: PodState): Promise<void> {
  const { pod, runtime } = state;
  await ensurePodCgroup(pod, context.cgroups);
  state.podResources = runtime.sandboxes.length === 0 ? textOf(podLinuxResources(pod)) : undefined;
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
    if (restartsToResize(container, one)) {
      restarts = true;
      continue;
    }
    const { id } = status;
    const wanted = linuxResources(pod, container, context.node);
    const text = textOf(wanted);
    const told = resources.get(id);
    if (told === text) continue;
    if (told !== undefined || differsFromReported(pod, container, id)) changes.push({ id, wanted, text });
    else resources.set(id, text);
  }
  const wholePod = textOf(podLinuxResources(pod));
  if (running.length > 0 && (changes.length > 0 || wholePod !== state.podResources)) {
    // No container may have more than its pod: when growing the pod comes first, when shrinking it comes last.
    await ensurePodCgroup(pod, context.cgroups);
    await updateContainers(context, state, changes);
    if (changes.length > 0) await ensurePodCgroup(pod, context.cgroups);
    // A container that has yet to restart keeps the pod from shrinking.
    state.podResources = restarts ? undefined : wholePod;
  }
  if (!state.resizing || state.resizeError !== undefined || restarts) return;
  state.resizing = false;
  context.events.pod(pod, 'Normal', 'ResizeCompleted', resizeMessage('completed', pod));
}

interface Change {
  readonly id: string;
  readonly wanted: LinuxContainerResources;
  readonly text: string;
}

async function updateContainers(context: KubeletContext, state: PodState, changes: readonly Change[]): Promise<void> {
  const { pod, resources, resizeError: before } = state;
  state.resizeError = undefined;
  for (const { id, wanted, text } of changes) {
    try {
      await context.runtime.updateContainerResources(id, wanted);
      resources.set(id, text);
    } catch (err) {
      const { message } = err as Error;
      state.resizeError = message;
      // Tried again at the next step; the container runs on with what it has.
      context.logger.warn({ err, pod: pod.metadata?.name, container: id }, 'cannot resize a container');
      if (message !== before) {
        context.events.pod(pod, 'Warning', 'ResizeError', resizeMessage('error', pod, message));
      }
    }
  }
}
