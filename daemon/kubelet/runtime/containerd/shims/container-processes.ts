// Stops a container whose shim cannot do that, because it is stuck or dead.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ContainerState } from '../../../../../proto/generated/cri/runtime/v1/api.ts';
import { type CgroupHost, cgroupMount, podCgroupPaths } from '../../../../host/cgroup-names.ts';
import { labels } from '../../../../host/container-labels.ts';
import { signalProcess, statOf } from '../../../../lib/processes.ts';
import { pollUntil } from '../../../../lib/retry.ts';
import { annotations } from '../../../container/labels.ts';
import { defaultGraceSeconds } from '../../../pods/grace-period.ts';
import { minimumGraceSeconds } from '../../../pods/kill.ts';
import type { Container, ContainerRuntime } from '../../runtime.ts';
import { cgroupHost } from '../config.ts';
import { stopSignalNumber } from '../stop-signals.ts';

const pollIntervalMs = 100;
const killTimeoutMs = 5000;

/** A cgroup may be removed at any time, also while one of its files is open. */
function unlessRemoved<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '')) return [];
    throw error;
  }
}

const cgroupsIn = (directory: string): string[] =>
  unlessRemoved(() => readdirSync(directory, { withFileTypes: true }))
    .filter((entry) => entry.isDirectory())
    .map(({ name }) => join(directory, name));

function processesBelow(cgroup: string): number[] {
  const lines = unlessRemoved(() => readFileSync(join(cgroup, 'cgroup.procs'), 'utf8').split('\n'));
  // A process of another PID namespace is listed as 0.
  return [...lines.map(Number).filter((pid) => pid > 0), ...cgroupsIn(cgroup).flatMap(processesBelow)];
}

/** The kernel's list is read anew for each signal, so no pid is remembered that may be used again. */
export function processesOf(container: Container, host: CgroupHost): number[] {
  const root = host.cgroup2 ? cgroupMount : join(cgroupMount, 'pids');
  return podCgroupPaths(container.labels[labels.podUid] ?? '', host)
    .flatMap((path) => cgroupsIn(join(root, path)))
    .filter((cgroup) => cgroup.includes(container.id))
    .flatMap(processesBelow);
}

export interface StopOptions {
  readonly runtime: Pick<ContainerRuntime, 'imageConfig'>;
  readonly cgroups: CgroupHost;
  readonly maxGraceSeconds: number;
  readonly signal?: AbortSignal;
}

/** Sends a container its stop signal, and SIGKILL after its grace period. Returns whether all its processes have ended. */
export async function stopProcesses(container: Container, options: StopOptions): Promise<boolean> {
  const { runtime, cgroups, maxGraceSeconds, signal } = options;
  const hasEnded = (): boolean => processesOf(container, cgroups).length === 0;
  if (hasEnded()) return true;

  const stopSignal =
    container.annotations[annotations.stopSignal] ?? (await runtime.imageConfig(container.imageRef))?.stopSignal;
  const processes = processesOf(container, cgroups);
  // As from a shim, only the container's first process gets the signal, and not its children.
  for (const pid of processes.filter((one) => !processes.includes(statOf(one)?.parent ?? 0)))
    signalProcess(pid, stopSignalNumber(stopSignal ?? ''));

  const wantedSeconds = Number(container.annotations[annotations.podGracePeriod] ?? defaultGraceSeconds);
  const graceMs = 1000 * Math.max(minimumGraceSeconds, Math.min(wantedSeconds, maxGraceSeconds));
  if (await pollUntil(hasEnded, { intervalMs: pollIntervalMs, timeoutMs: graceMs, signal })) return true;

  const killAll = (): boolean => {
    for (const pid of processesOf(container, cgroups)) signalProcess(pid, 'SIGKILL');
    return hasEnded();
  };
  return pollUntil(killAll, { intervalMs: pollIntervalMs, timeoutMs: killTimeoutMs, signal });
}

/** Stops the containers that have outlived their shim, while no kubelet runs. Returns whether all have ended. */
export async function stopOrphanedContainers(runtime: ContainerRuntime): Promise<boolean> {
  const options = { runtime, cgroups: cgroupHost(await runtime.cgroupDriver()), maxGraceSeconds: defaultGraceSeconds };
  const exited = await runtime.listContainers({ state: { state: ContainerState.CONTAINER_EXITED } });
  return (await Promise.all(exited.map((container) => stopProcesses(container, options)))).every(Boolean);
}
