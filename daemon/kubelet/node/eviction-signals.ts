import { readFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { diskEvictionThreshold, memoryEvictionThreshold } from './host-facts.ts';
import type { Pressures } from './node-status.ts';

/** Where the node keeps what pods write. `images`: only when images and layers have a file system of their own. */
export interface FileSystems {
  readonly node: string;
  readonly images?: string;
}

/** A signal that is below its threshold. */
export interface Shortage {
  readonly signal: string;
  readonly condition: keyof Pressures;
  /** As the evicted pod's message names it. */
  readonly resource: 'memory' | 'ephemeral-storage' | 'inodes' | 'pids';
  readonly fileSystem?: keyof FileSystems;
  readonly available: number;
  readonly threshold: number;
}

const imageBytesThreshold = 0.15;
const inodesThreshold = 0.05;
const pidsThreshold = 0.05;
/** With less than this, the runtime cannot be relied on to record that a container has ended. */
const full = { bytes: 16 << 20, inodes: 100 };

type ReadText = (path: string) => Promise<string>;
/** Files of /proc never block, and each asynchronous read takes five round trips to the thread pool. */
const readText: ReadText = async (path) => readFileSync(path, 'utf8');

async function memory(read: ReadText): Promise<Shortage[]> {
  const kib = /^MemAvailable:\s+(\d+) kB$/m.exec(await read('/proc/meminfo'))?.[1];
  const amounts = { available: Number(kib) * 1024, threshold: memoryEvictionThreshold };
  return [{ signal: 'memory.available', condition: 'memory', resource: 'memory', ...amounts }];
}

async function pids(read: ReadText): Promise<Shortage[]> {
  const limits = await Promise.all(['pid_max', 'threads-max'].map((name) => read(`/proc/sys/kernel/${name}`)));
  const capacity = Math.min(...limits.map(Number));
  const tasks = Number(/\/(\d+)/.exec(await read('/proc/loadavg'))?.[1]);
  const amounts = { available: capacity - tasks, threshold: capacity * pidsThreshold };
  return [{ signal: 'pid.available', condition: 'pid', resource: 'pids', ...amounts }];
}

async function disk(fileSystem: keyof FileSystems, path: string | undefined): Promise<Shortage[]> {
  if (path === undefined) return [];
  const { bsize, blocks, bavail, files, ffree } = await statfs(path);
  const [name, share] = fileSystem === 'node' ? ['nodefs', diskEvictionThreshold] : ['imagefs', imageBytesThreshold];
  const common = { condition: 'disk', fileSystem } as const;
  const bytes = { available: bsize * bavail, threshold: bsize * blocks * share };
  // A file system without a limit on inodes has 0 of 0.
  const inodes = { available: ffree, threshold: files * inodesThreshold };
  return [
    { signal: `${name}.available`, resource: 'ephemeral-storage', ...common, ...bytes },
    { signal: `${name}.inodesFree`, resource: 'inodes', ...common, ...inodes },
  ];
}

/** The signals that are below their thresholds now, memory first. One that cannot be read does not hide the others. */
export async function readShortages(
  { node, images }: FileSystems,
  onError: (error: unknown) => void,
  read: ReadText = readText,
): Promise<Shortage[]> {
  const readings = await Promise.allSettled([memory(read), disk('node', node), disk('images', images), pids(read)]);
  for (const reading of readings) if (reading.status === 'rejected') onError(reading.reason);
  return readings
    .flatMap((reading) => (reading.status === 'fulfilled' ? reading.value : []))
    .filter(({ available, threshold }) => available < threshold);
}

export const isDiskFull = ({ condition, resource, available }: Shortage): boolean =>
  condition === 'disk' && available < (resource === 'inodes' ? full.inodes : full.bytes);

/** The message of a pod that is evicted for a shortage, in upstream's words. */
export function evictionMessage({ resource, threshold, available }: Shortage): string {
  const isCount = resource === 'inodes' || resource === 'pids';
  const quantity = (amount: number): string =>
    isCount ? `${Math.round(amount)}` : `${Math.round(amount / 2 ** 20)}Mi`;
  return `The node was low on resource: ${resource}. Threshold quantity: ${quantity(threshold)}, available: ${quantity(available)}. `;
}
