import { ContainerState, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { labels } from '../../host/container-labels.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { isIpv6 } from '../../lib/ip.ts';
import { annotations } from '../container/labels.ts';
import type { ContainerRuntime, ContainerStatus, PodSandboxStatus } from '../runtime/runtime.ts';

/** A container as the runtime has it, with the sandbox it is in. */
export interface RuntimeContainer {
  readonly name: string;
  readonly sandboxId: string;
  readonly status: ContainerStatus;
}

/** The runtime's sandboxes and containers of one pod. */
export interface PodRuntime {
  /** Newest first. */
  readonly sandboxes: readonly PodSandboxStatus[];
  /** Of each name, the newest comes first. */
  readonly containers: readonly RuntimeContainer[];
}

export const emptyPodRuntime: PodRuntime = { sandboxes: [], containers: [] };

export const isRunning = ({ status }: RuntimeContainer): boolean => status.state === ContainerState.CONTAINER_RUNNING;
export const isExited = ({ status }: RuntimeContainer): boolean => status.state === ContainerState.CONTAINER_EXITED;
export const restartCountOf = ({ status }: RuntimeContainer): number =>
  Number(status.annotations[annotations.restartCount] ?? 0);

/** The newest container of that name, in any sandbox. */
export function newestContainer(pod: PodRuntime, name: string): RuntimeContainer | undefined {
  return pod.containers.find((container) => container.name === name);
}

/** The sandbox that the pod's containers run in, if it has one that is ready. */
export function readySandbox(pod: PodRuntime): PodSandboxStatus | undefined {
  const [newest] = pod.sandboxes;
  return newest?.state === PodSandboxState.SANDBOX_READY ? newest : undefined;
}

/** Whether the pod has run, and all of it has stopped. */
export const hasFinished = (pod: PodRuntime): boolean =>
  pod.sandboxes.length > 0 && readySandbox(pod) === undefined && !pod.containers.some(isRunning);

/**
 * Addresses of the pod, in its own network namespace; none while it has no ready sandbox. A CNI plugin may give it more,
 * but the API takes only one of each IP family.
 */
export function sandboxIps(pod: PodRuntime): string[] {
  const network = readySandbox(pod)?.network;
  if (network === undefined || network.ip === '') return [];
  const other = network.additionalIps.find(({ ip }) => isIpv6(ip) !== isIpv6(network.ip));
  return other === undefined ? [network.ip] : [network.ip, other.ip];
}

/** Whether a reading has exactly these sandboxes and containers, in these states, by id. */
export function hasStates({ sandboxes, containers }: PodRuntime, states: ReadonlyMap<string, number>): boolean {
  const all = [...sandboxes, ...containers.map(({ status }) => status)];
  return all.length === states.size && all.every(({ id, state }) => states.get(id) === state);
}

/** The attempt comes before the time, because the host's clock may have been set back between two attempts. */
const newestFirst = (a: PodSandboxStatus | ContainerStatus, b: PodSandboxStatus | ContainerStatus): number =>
  (b.metadata?.attempt ?? 0) - (a.metadata?.attempt ?? 0) || Number(b.createdAt - a.createdAt);

async function unlessGone<T>(read: Promise<T>): Promise<T | undefined> {
  try {
    return await read;
  } catch (error) {
    if (isRuntimeError(error, 'NotFound')) return undefined;
    throw error;
  }
}

/** Reads a pod of which the runtime had nothing before this sandbox, and so needs no lists. */
export async function readFirstSandbox(runtime: ContainerRuntime, id: string): Promise<PodRuntime> {
  const status = await unlessGone(runtime.podSandboxStatus(id));
  return status === undefined ? emptyPodRuntime : { sandboxes: [status], containers: [] };
}

/**
 * Reads what the runtime has of one pod, now. What has exited never changes again: such statuses are taken from `known`, the
 * previous reading.
 */
export async function readPodRuntime(
  runtime: ContainerRuntime,
  uid: string,
  known: PodRuntime = emptyPodRuntime,
): Promise<PodRuntime> {
  const filter = { labelSelector: { [labels.podUid]: uid } };
  const [sandboxes, containers] = await Promise.all([runtime.listPodSandboxes(filter), runtime.listContainers(filter)]);
  const exited = new Map(known.containers.filter(isExited).map((container) => [container.status.id, container]));
  const [sandboxStatuses, containerStatuses] = await Promise.all([
    Promise.all(sandboxes.map(({ id }) => unlessGone(runtime.podSandboxStatus(id)))),
    Promise.all(
      containers.map(async ({ id, podSandboxId, metadata }): Promise<RuntimeContainer | undefined> => {
        const earlier = exited.get(id);
        if (earlier !== undefined) return earlier;
        const status = await unlessGone(runtime.containerStatus(id));
        return status && { name: metadata?.name ?? '', sandboxId: podSandboxId, status };
      }),
    ),
  ]);
  return {
    sandboxes: sandboxStatuses.filter((status) => status !== undefined).sort(newestFirst),
    containers: containerStatuses
      .filter((container) => container !== undefined)
      .sort((a, b) => newestFirst(a.status, b.status)),
  };
}
