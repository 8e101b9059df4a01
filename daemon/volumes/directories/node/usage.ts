// Measures the space that each local-path volume of this node uses, with `du`. A request for
// statistics waits a moment for `du`, and then gets the previous size.
import { formatTime } from '../../../apimachinery/time.ts';
import { type FileSystemUsage, fileSystemUsage, statsTimeoutMs } from '../../../host/file-system-usage.ts';
import { within } from '../../../lib/bounded-wait.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { KeyedSemaphore } from '../../../lib/semaphore.ts';
import { parseDirectoryName } from '../rules/volume.ts';
import { backingOf } from './backing.ts';
import { defaultEntries, recordedDirectories } from './directories.ts';
import { measureLocalPath, type VolumeSize } from './measure.ts';

/** A request waits for a walk only until this long after the walk was asked for. */
const walkWaitMs = 1000;
/** How long a measured size is cached: the longest of these times. */
const keepMs = { atLeast: 2000, perVolume: 500, perInode: 0.5, perMsOfWalk: 10, afterFailure: 60_000 };

/** `usedBytes` and `inodesUsed` are absent until the volume has been measured; `time` is when. */
export type LocalPathFigures = Partial<FileSystemUsage> & { readonly time: string };

interface Walks {
  /** Undefined before the first walk, and after one that failed. */
  size?: (VolumeSize & { readonly time: string }) | undefined;
  dueAt: number;
  /** Set while a walk runs or is queued. Resolves when requests have waited enough for it. */
  waiting?: Promise<unknown> | undefined;
}

export interface LocalPathUsageOptions {
  readonly dataDir: string;
  readonly logger: Logger;
  readonly measure?: typeof measureLocalPath;
  readonly now?: () => number;
}

/** A volume on a shared disk can hold what it has and what is free, so that used and available add up as on a disk of its own. */
const onSharedDisk = (disk: FileSystemUsage, size: VolumeSize & { readonly time: string }): LocalPathFigures => ({
  ...disk,
  ...size,
  capacityBytes: size.usedBytes + disk.availableBytes,
  // A file system without a limit on inodes has 0 of 0, and must not look full.
  inodes: disk.inodes === 0 ? 0 : size.inodesUsed + disk.inodesFree,
});

/** Measures volumes when somebody asks, one at a time on each disk. */
export class LocalPathUsage {
  readonly #options: Required<LocalPathUsageOptions>;
  #walks = new Map<string, Walks>();
  readonly #disks = new KeyedSemaphore(1);
  readonly #stopping = new AbortController();

  constructor(options: LocalPathUsageOptions) {
    this.#options = { measure: measureLocalPath, now: () => performance.now(), ...options };
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Returns the usage, keyed by the path of each directory that exists and answers within `timeoutMs`. */
  async all(timeoutMs: number = statsTimeoutMs): Promise<ReadonlyMap<string, LocalPathFigures>> {
    const { dataDir, logger } = this.#options;
    const [all, paths] = [new Map<string, LocalPathFigures>(), new Set<string>()];
    const add = async (listed: Promise<string[]>): Promise<void> => {
      const added = (await listed).filter((path) => parseDirectoryName(path) !== undefined && !paths.has(path));
      for (const path of added) paths.add(path);
      const read = (path: string): Promise<unknown> =>
        this.#figures(path, paths.size).then(
          (figures) => all.set(path, figures),
          (err: unknown) => logger.debug({ err, path }, 'a volume has no figures'),
        );
      await Promise.all(added.map(read));
    };
    const unlisted = (err: unknown): void => logger.warn({ err }, 'cannot list local-path volumes');
    const reads = [recordedDirectories(dataDir), defaultEntries(dataDir)].map((listed) => add(listed).catch(unlisted));
    await within(timeoutMs, Promise.all(reads), { ref: false });
    this.#walks = new Map([...this.#walks].filter(([path, { waiting }]) => paths.has(path) || waiting !== undefined));
    return new Map(all);
  }

  async #figures(path: string, volumeCount: number): Promise<LocalPathFigures> {
    const files = isolatedFiles(path, { timeoutMs: statsTimeoutMs });
    const [own, { dev }] = await Promise.all([fileSystemUsage(path, files), files.stat(path)]);
    if ((await backingOf(path)) !== 'Directory') return { ...own, time: formatTime() };
    const walks = this.#walks.getOrInsertComputed(path, () => ({ dueAt: 0 }));
    if (walks.waiting === undefined && this.#options.now() >= walks.dueAt) {
      const walk = this.#disks.run(String(dev), undefined, () => this.#walk(path, walks, volumeCount));
      walks.waiting = within(walkWaitMs, walk, { ref: false });
    }
    await walks.waiting;
    const { usedBytes: _, inodesUsed: __, ...room } = own;
    return walks.size === undefined ? { ...room, time: formatTime() } : onSharedDisk(own, walks.size);
  }

  async #walk(path: string, walks: Walks, volumeCount: number): Promise<void> {
    const { measure, now, logger } = this.#options;
    const { signal } = this.#stopping;
    const startedAt = now();
    try {
      walks.size = { ...(await measure(path, { signal, isLowPriority: true })), time: formatTime() };
    } catch (err) {
      walks.size = undefined;
      if (!signal.aborted) logger.warn({ err, path }, 'cannot measure a volume');
    }
    const ofTree = walks.size === undefined ? keepMs.afterFailure : walks.size.inodesUsed * keepMs.perInode;
    const ofWalk = (now() - startedAt) * keepMs.perMsOfWalk;
    walks.dueAt = now() + Math.max(keepMs.atLeast, volumeCount * keepMs.perVolume, ofTree, ofWalk);
    walks.waiting = undefined;
  }
}
