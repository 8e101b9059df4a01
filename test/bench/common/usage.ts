import { setTimeout as delay } from 'node:timers/promises';
import { withDescendants } from '../../harness/processes.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { anonymousMebibytes, commandOf, cpuSeconds, residentMebibytes } from './processes.ts';

export interface HostProcesses {
  /** balsad and its helpers, or the kubelet and kube-proxy. */
  readonly agent: readonly number[];
  /** containerd and its shims. */
  readonly runtime: readonly number[];
}

/** Sorts a host's processes. Containers are in neither group. */
export function processesOf(host: TestNode): HostProcesses {
  const all = host.ownProcesses();
  const runtime = all.filter((pid) => commandOf(pid)?.startsWith('containerd'));
  const belowRuntime = new Set(withDescendants(runtime));
  return { agent: all.filter((pid) => !belowRuntime.has(pid)), runtime };
}

export const totalCpuSeconds = (pids: readonly number[]): number => pids.reduce((sum, pid) => sum + cpuSeconds(pid), 0);

export interface Usage {
  readonly percentOfCore: number;
  readonly mebibytes: number;
  readonly anonymousMebibytes: number;
}

/** Returns the processes' CPU use over the next `seconds`, and their resident memory at the end. */
export async function usageOver(seconds: number, pids: readonly number[]): Promise<Usage> {
  const before = totalCpuSeconds(pids);
  await delay(seconds * 1000);
  return {
    percentOfCore: (100 * (totalCpuSeconds(pids) - before)) / seconds,
    mebibytes: pids.reduce((sum, pid) => sum + (commandOf(pid) === undefined ? 0 : residentMebibytes(pid)), 0),
    anonymousMebibytes: pids.reduce((sum, pid) => sum + anonymousMebibytes(pid), 0),
  };
}
