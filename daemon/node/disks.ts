// Watches the disks of the data directory. The kubelet watches those that hold only volumes.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { type FillingDisk, shortageOf } from '../apimachinery/balsa/low-space.ts';
import type { SpaceShortage } from '../apimachinery/balsa/pod-health-conditions.ts';
import { fileSystemUsage } from '../host/file-system-usage.ts';
import { SlowSyncs, slowSyncSeconds } from '../host/slow-syncs.ts';
import { loneRenewMs } from '../kubelet/node/node-lease.ts';
import { DiskHealth, diskAdvice, slowWriteMs, writeBlock, writeBlockIsolated } from '../lib/disk-health.ts';
import type { Logger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';

const checkIntervalMs = 5000;
const spaceIntervalMs = 60_000;
/** The subdirectories of the data directory that pods depend on. Each may be mounted from a separate disk. */
const podDirectories = ['kubelet', 'containerd/root'];
const directories = [...podDirectories, 'store'];

export interface NodeDisks {
  problem(): string | undefined;
  /** Returns the fault of a disk that pods need, if any. */
  podProblem(): string | undefined;
  warning(): string | undefined;
  /** The store's disk, if it is low on space and no kubelet watches it. */
  filling(): FillingDisk[];
  stop(): Promise<void>;
}

interface Disk {
  readonly names: readonly string[];
  readonly health: DiskHealth;
}

/**
 * Returns the ID of the device that holds the directory, or an empty string if the directory is missing. If `stat`
 * fails, returns the path, so that the directory counts as a separate disk.
 */
function deviceOf(path: string): string {
  try {
    return String(statSync(path, { throwIfNoEntry: false })?.dev ?? '');
  } catch {
    return path;
  }
}

/** The number of the store's fsyncs so far, and their seconds. */
export interface StoreSyncs {
  readonly count: number;
  readonly sum: number;
  countAbove(seconds: number): number;
}

/** Returns a function that says whether the store's latest fsyncs were recent and quick. Its disk then needs no test write. */
function storeDiskWitness(syncs: () => StoreSyncs | undefined): () => boolean {
  let last = { count: 0, sum: 0 };
  let quickAt = Number.NEGATIVE_INFINITY;
  return () => {
    const { count, sum } = syncs() ?? last;
    const isQuick = (1000 * (sum - last.sum)) / (count - last.count) < slowWriteMs;
    if (count !== last.count) quickAt = isQuick ? performance.now() : Number.NEGATIVE_INFINITY;
    last = { count, sum };
    return performance.now() - quickAt < loneRenewMs + checkIntervalMs / 2;
  };
}

export function watchDisks(
  dataDir: string,
  logger: Logger,
  syncs = (): StoreSyncs | undefined => undefined,
): NodeDisks {
  const hasStoreSynced = storeDiskWitness(syncs);
  const pathOf = (name: string): string => join(dataDir, name);
  let disks: readonly Disk[] = [];
  const write = (name: string): Promise<void> => (disks.length > 1 ? writeBlockIsolated : writeBlock)(pathOf(name));
  const healthOf = new Map(directories.map((name) => [name, new DiskHealth(() => write(name))]));
  const slowSyncs = new SlowSyncs();
  let logged: string | undefined;
  let ofStore: SpaceShortage | undefined;
  const problemOf = (wanted: readonly string[]): string | undefined => {
    const faults = disks
      .filter(({ names, health }) => health.fault !== undefined && names.some((name) => wanted.includes(name)))
      .map(({ names, health }) => `the disk of ${names.map(pathOf).join(', ')} ${health.fault}`);
    return faults.length === 0 ? undefined : `${faults.join('; ')} -> ${diskAdvice}`;
  };
  const timer = every(checkIntervalMs, { logger, isAligned: true }, () => {
    const byDevice = Map.groupBy(directories, (name) => deviceOf(pathOf(name)));
    byDevice.delete('');
    disks = [...byDevice.values()].map((names) => ({ names, health: healthOf.get(names[0]!)! }));
    slowSyncs.record(
      syncs()?.count ?? 0,
      syncs()?.countAbove(slowSyncSeconds) ?? 0,
      problemOf(['store']) !== undefined,
    );
    const isStoreDiskProven = hasStoreSynced();
    for (const { names, health } of disks) health.check({ isNeeded: !(isStoreDiskProven && names.includes('store')) });
    const problem = problemOf(directories);
    if (problem !== logged) logger[problem ? 'error' : 'info'](problem ?? 'the disks work again');
    logged = problem;
  });
  const spaceTimer = every(spaceIntervalMs, { logger, isAligned: true }, async () => {
    const isAlone = disks.some(({ names, health }) => names.join() === 'store' && health.fault === undefined);
    ofStore = isAlone ? shortageOf(await fileSystemUsage(pathOf('store')), ofStore) : undefined;
  });
  return {
    filling: () =>
      ofStore ? [{ path: pathOf('store'), lacksInodes: ofStore.endsWith('Inodes'), evictsPods: false }] : [],
    problem: () => problemOf(directories),
    podProblem: () => problemOf(podDirectories),
    warning: () =>
      slowSyncs.isSlow
        ? `warning: many writes to ${pathOf('store')} take over ${1000 * slowSyncSeconds} ms: use a faster disk, or keep other programs off it`
        : undefined,
    stop: async () => void (await Promise.all([timer.stop(), spaceTimer.stop()])),
  };
}
