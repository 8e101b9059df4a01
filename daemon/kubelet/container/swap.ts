import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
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

/** Upstream's LimitedSwap: a container's share of the swap is the share of the memory that it requests. */
export function limitedSwapBytes(pod: Pod, { resources }: Container, memoryBytes: number, swapBytes: number): number {
  const request = unitsOf(resources?.requests?.['memory']);
  const isFixed = request === unitsOf(resources?.limits?.['memory']);
  if (isCritical(pod) || qosClass(pod) !== 'Burstable' || isFixed || request > memoryBytes) return 0;
  return Math.floor((request / memoryBytes) * swapBytes);
}
