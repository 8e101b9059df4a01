import { freemem, totalmem } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { alignedDelayMs } from '../lib/periodic.ts';
import { smallHostBytes } from '../lib/small-host.ts';
import { loadNetlink } from '../netlink/netlink.ts';

const checkIntervalMs = 10_000;
/** The share of a core that the process may use and still count as idle. */
const idleCpuShare = 0.08;
/** The second comes after the watch caches have dropped the burst's history. */
const collectAfterIdleChecks = [2, 11];
/** A heap that is less than this above its smallest size is not worth a pause. */
const minGrowthBytes = 24 << 20;
/** Collecting a larger heap at once would hold up requests for too long. It is left to V8, which marks it in steps. */
const maxUsedBytes = 384 << 20;
/** Far enough above the default threshold of 100 MiB to act before the kubelet does. */
const scarceBytes = 224 << 20;

/** This process, as far as its memory is concerned. */
export interface ProcessMemory {
  cpuMs(): number;
  heap(): { readonly usedBytes: number; readonly residentBytes: number };
  residentBytes(): number;
  hostBytes(): number;
  availableBytes(): number;
  /** Collects all garbage, and shrinks the heap. */
  collect(): Promise<void>;
  /** Returns the C library's free memory to the kernel. By itself, glibc returns only the end of each of its heaps. */
  trim(): Promise<void>;
}

export const ownMemory: ProcessMemory = {
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  heap() {
    const { used_heap_size, total_physical_size, external_memory } = getHeapStatistics();
    return { usedBytes: used_heap_size, residentBytes: total_physical_size + external_memory };
  },
  residentBytes: () => process.memoryUsage.rss(),
  hostBytes: totalmem,
  availableBytes: freemem,
  async collect() {
    if (!process.features.inspector) return;
    // Unlike `gc()`, this also compacts the heap. The session is within the process, and opens no port.
    const session = new (await import('node:inspector/promises')).Session();
    session.connect();
    // Node deadlocks if a session is disconnected from within its own callback.
    await session.post('HeapProfiler.collectGarbage').finally(() => setImmediate(() => session.disconnect()));
  },
  trim: () => loadNetlink().trimMalloc(),
};

/**
 * Returns the memory of a burst to the kernel once the daemon is idle. V8 collects when it allocates, and so would keep it.
 */
export function releaseIdleMemory(logger: Logger, memory: ProcessMemory = ownMemory, clock: Clock = systemClock): void {
  let cpuMs = memory.cpuMs();
  let smallestBytes = memory.heap().usedBytes;
  let idleChecks = 0;
  // The start is a burst too, whose free pages V8 keeps without counting them.
  let hasCollected = false;
  const check = async (): Promise<void> => {
    const { usedBytes, residentBytes } = memory.heap();
    smallestBytes = Math.min(smallestBytes, usedBytes);
    idleChecks = memory.cpuMs() - cpuMs > idleCpuShare * checkIntervalMs ? 0 : idleChecks + 1;
    if (idleChecks === 0) return;
    const isWorthIt = (!hasCollected || residentBytes > smallestBytes + minGrowthBytes) && usedBytes < maxUsedBytes;
    if (isWorthIt && collectAfterIdleChecks.includes(idleChecks)) {
      hasCollected = true;
      await memory.collect();
    }
    await memory.trim();
  };
  const schedule = (): void => {
    cpuMs = memory.cpuMs();
    clock.after(checkIntervalMs, () => {
      void check()
        .catch((err: unknown) => logger.warn({ err }, 'cannot return free memory to the kernel'))
        .then(schedule);
    });
  };
  schedule();
}

/**
 * On a small host that runs short, returns the memory of a burst while it lasts, so that no pod is evicted for the daemon's garbage.
 * Without this, rewriting 20 MB of ConfigMaps on a host of 512 MiB made the kubelet evict pods.
 */
export function releaseScarceMemory(
  logger: Logger,
  memory: ProcessMemory = ownMemory,
  clock: Clock = systemClock,
): void {
  if (memory.hostBytes() > smallHostBytes) return;
  let smallestBytes = memory.residentBytes();
  const check = async (): Promise<void> => {
    const residentBytes = memory.residentBytes();
    smallestBytes = Math.min(smallestBytes, residentBytes);
    if (residentBytes < smallestBytes + minGrowthBytes || memory.availableBytes() > scarceBytes) return;
    if (memory.heap().usedBytes < maxUsedBytes) await memory.collect();
    await memory.trim();
    smallestBytes = memory.residentBytes();
  };
  const schedule = (): void => {
    clock.after(alignedDelayMs(1000), () => {
      void check()
        .catch((err: unknown) => logger.warn({ err }, 'cannot return free memory to the kernel'))
        .then(schedule);
    });
  };
  schedule();
}
