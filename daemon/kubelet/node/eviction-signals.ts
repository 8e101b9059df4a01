import { readFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import type { EvictionSignal } from '../../config/kubelet-settings.ts';
import type { FileSystems } from '../../host/file-systems.ts';
import { resticStartUpBytes } from '../../volumes/backups/restic/start-up-memory.ts';
import type { Pressures } from './node-status.ts';

/** How much is left of something that pods can use up. */
export interface Reading {
  readonly signal: EvictionSignal | 'allocatableMemory.available';
  readonly condition: keyof Pressures;
  /** As the evicted pod's message names it. */
  readonly resource: 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';
  readonly fileSystem?: keyof FileSystems;
  readonly available: number;
  readonly capacity: number;
  /** How far `available` may fall below a threshold for now. */
  readonly allowance?: number;
}

/** A signal that is below a threshold. */
export interface Shortage extends Reading {
  readonly threshold: number;
  readonly isHard: boolean;
  /** True if the threshold's grace period is over. */
  readonly isDue: boolean;
}

export interface SignalSources extends FileSystems {
  /** Only where the `kubepods` cgroup has a memory limit. */
  readonly pods?: { readonly limitBytes: number; workingSetBytes(): Promise<number> } | undefined;
}

/** With less than this, the runtime cannot be relied on to record that a container has ended. */
const full = { bytes: 16 << 20, inodes: 100 };

type ReadText = (path: string) => Promise<string>;
/** Files of /proc never block, and each asynchronous read takes five round trips to the thread pool. */
const readText: ReadText = async (path) => readFileSync(path, 'utf8');

async function memory(read: ReadText): Promise<Reading[]> {
  const text = await read('/proc/meminfo');
  const bytes = (pattern: RegExp): number => Number(pattern.exec(text)?.[1]) * 1024;
  const amounts = { available: bytes(/^MemAvailable:\s+(\d+) kB$/m), capacity: bytes(/^MemTotal:\s+(\d+) kB$/m) };
  return [{ signal: 'memory.available', condition: 'memory', resource: 'memory', ...amounts }];
}

async function podsMemory(pods: SignalSources['pods']): Promise<Reading[]> {
  if (pods === undefined) return [];
  const amounts = { available: pods.limitBytes - (await pods.workingSetBytes()), capacity: pods.limitBytes };
  return [{ signal: 'allocatableMemory.available', condition: 'memory', resource: 'memory', ...amounts }];
}

async function pids(read: ReadText): Promise<Reading[]> {
  const limits = await Promise.all(['pid_max', 'threads-max'].map((name) => read(`/proc/sys/kernel/${name}`)));
  const capacity = Math.min(...limits.map(Number));
  const tasks = Number(/\/(\d+)/.exec(await read('/proc/loadavg'))?.[1]);
  return [{ signal: 'pid.available', condition: 'pid', resource: 'pids', available: capacity - tasks, capacity }];
}

async function disk(fileSystem: keyof FileSystems, path: string | undefined): Promise<Reading[]> {
  if (path === undefined) return [];
  const { bsize, blocks, bavail, files, ffree } = await statfs(path);
  const name = fileSystem === 'node' ? 'nodefs' : 'imagefs';
  const common = { condition: 'disk', fileSystem } as const;
  const bytes = { available: bsize * bavail, capacity: bsize * blocks };
  return [
    { signal: `${name}.available`, resource: 'ephemeral-storage', ...common, ...bytes },
    { signal: `${name}.inodesFree`, resource: 'inodes', ...common, available: ffree, capacity: files },
  ];
}

/** Reads every signal, memory first. One that cannot be read does not hide the others. */
export async function readSignals(
  { node, images, pods }: SignalSources,
  onError: (error: unknown) => void,
  read: ReadText = readText,
): Promise<Reading[]> {
  const all = [memory(read), podsMemory(pods), disk('node', node), disk('images', images), pids(read)];
  const readings = await Promise.allSettled(all);
  for (const reading of readings) if (reading.status === 'rejected') onError(reading.reason);
  // A file system without a limit on inodes has 0 of 0.
  return readings
    .flatMap((reading) => (reading.status === 'fulfilled' ? reading.value : []))
    .filter(({ capacity }) => capacity !== 0);
}

/** Makes an allowance in the host's memory for a restic that has just started. restic is outside the pods' cgroup. */
export const withResticStartUpMemory = (reading: Reading): Reading =>
  reading.signal === 'memory.available' ? { ...reading, allowance: resticStartUpBytes() } : reading;

export const isDiskFull = ({ condition, resource, available }: Shortage): boolean =>
  condition === 'disk' && available < (resource === 'inodes' ? full.inodes : full.bytes);

const quantity = (resource: Reading['resource'], amount: number): string =>
  resource === 'inodes' || resource === 'pids' ? `${Math.round(amount)}` : `${Math.round(amount / 2 ** 20)}Mi`;

/** The message of a pod that is evicted for a shortage, in upstream's words. */
export function evictionMessage({ resource, threshold, available }: Shortage): string {
  return `The node was low on resource: ${resource}. Threshold quantity: ${quantity(resource, threshold)}, available: ${quantity(resource, available)}. `;
}

/** For the node's condition, so without the amount that is left: the Node would be written at every change. */
export function describeShortage(shortage: Shortage, fileSystems: FileSystems): string {
  const { signal, resource, threshold, fileSystem, isHard } = shortage;
  const where = fileSystem === undefined ? '' : ` on the file system of ${fileSystems[fileSystem]}`;
  return `${signal} fell below ${quantity(resource, threshold)} (--eviction-${isHard ? 'hard' : 'soft'})${where}`;
}
