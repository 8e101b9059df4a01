import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Container, Pod, ResourceRequirements } from '../../apimachinery/types/core-v1.ts';
import { isCritical } from '../pods/critical-pod.ts';
import { qosClass } from './qos.ts';

/** Whether the kernel accounts for swap. Where it does not, runtimes fail on a limit for swap. */
export function hasSwapController(root: string, cgroup2: boolean): boolean {
  if (!cgroup2) return existsSync(join(root, 'memory/memory.memsw.limit_in_bytes'));
  // The host's root cgroup has no limits, and so lacks the file.
  return ['.', ...readdirSync(root)].some((name) => existsSync(join(root, name, 'memory.swap.max')));
}

/** It is read for each container, because zram and swap files often come up after balsad. */
export const hostSwapBytes = (): number =>
  1024 * Number(/^SwapTotal:\s+(\d+) kB$/m.exec(readFileSync('/proc/meminfo', 'utf8'))?.[1] ?? 0);

/** The node's memory, and the swap that pods share. */
export interface SwapPool {
  readonly memoryBytes: number;
  readonly swapBytes: number;
}

const memoryIn = (list: Readonly<Record<string, string>> | undefined): number => unitsOf(list?.['memory']);

/** Upstream's LimitedSwap: the share of the swap is the share of the memory that is requested. */
function shareOf(pod: Pod, { requests, limits }: ResourceRequirements, { memoryBytes, swapBytes }: SwapPool): number {
  const request = memoryIn(requests);
  if (isCritical(pod) || qosClass(pod) !== 'Burstable' || request === memoryIn(limits) || request > memoryBytes)
    return 0;
  return Math.floor((request / memoryBytes) * swapBytes);
}

/** The swap of all of a pod's containers together. Undefined without a pod-level request of memory. */
export function podSwapBytes(pod: Pod, pool: SwapPool): number | undefined {
  const { resources = {} } = pod.spec;
  return memoryIn(resources.requests) === 0 ? undefined : shareOf(pod, resources, pool);
}

/** A container's `memory.swap.max`. One that names no memory may use all the swap of its pod, unless it is for debugging. */
export function containerSwapMax(pod: Pod, { name, resources = {} }: Container, pool: SwapPool): string {
  const ofPod = podSwapBytes(pod, pool);
  if (ofPod === 0 || pod.spec.ephemeralContainers?.some((one) => one.name === name)) return '0';
  const namesMemory = memoryIn(resources.requests) + memoryIn(resources.limits) > 0;
  return ofPod === undefined || namesMemory ? String(shareOf(pod, resources, pool)) : 'max';
}
