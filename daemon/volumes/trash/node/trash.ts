// Looks after a node's trash: measures its entries, and erases them after a week, or sooner if their disk is short.
import { isApiError } from '../../../apimachinery/api-error.ts';
import { shortageOf } from '../../../apimachinery/balsa/low-space.ts';
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { DiskUnit } from '../../../host/disk-usage.ts';
import { fileSystemUsage } from '../../../host/file-system-usage.ts';
import type { FileSystems } from '../../../host/file-systems.ts';
import { freeSpaceAt } from '../../../host/free-space.ts';
import type { TrashSpace } from '../../../host/trash-space.ts';
import { sleepUnlessAborted, within } from '../../../lib/bounded-wait.ts';
import { type Clock, systemClock } from '../../../lib/clock.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { KeyedMutex, Mutex } from '../../../lib/mutex.ts';
import { imageOf } from '../../directories/node/image.ts';
import { measureLocalPath, type VolumeSize } from '../../directories/node/measure.ts';
import { ownersPathOf } from '../../directories/rules/volume.ts';
import { trashAnnotation } from '../rules/trash.ts';
import {
  countHour,
  entryDirectoriesIn,
  eraseEntry,
  filesIn,
  hoursOf,
  isBeingCopied,
  isPartlyErased,
  parentOf,
  parentsWithTrash,
  readEntry,
  trashChanges,
  writeEntry,
} from './entries.ts';
import type { TrashHost } from './put.ts';

const hourMs = 3_600_000;
/** The first hour that an entry sees counted may have begun before the entry was made. */
const keptHours = 7 * 24 + 1;
/** How soon the trash of a disk that was mounted later is found, and an entry that could not be erased is tried again. */
const rescanMs = 600_000;
const scanWaitMs = 1000;
/** Millions of files take minutes to measure. Until then they count as no space. */
const measureWaitMs = 30_000;
/** btrfs, XFS and ZFS show space as free a moment after it was freed. Without a pause, more entries would go than must. */
const settle = { aboveBytes: 16 * 2 ** 20, ms: 2000 };

export interface TrashOptions extends TrashHost {
  readonly signal: AbortSignal;
  readonly fileSystems: () => Promise<FileSystems>;
  readonly clock?: Clock;
}

/** The little that stays in memory of an entry. */
interface Known {
  readonly id: string | undefined;
  readonly directory: string;
  readonly disk: string;
  readonly hour: number;
  readonly time: string;
  size: VolumeSize | undefined;
  hasResisted?: true;
}

export class Trash implements TrashSpace {
  readonly #options: TrashOptions;
  readonly #clock: Clock;
  readonly #scans = new Mutex();
  readonly #measurements = new Mutex();
  readonly #erasures = new KeyedMutex();
  /** The background tasks in flight, by what they do. */
  readonly #tasks = new Set<string>();
  /** Oldest first. */
  #entries: readonly Known[] = [];
  #scanned = { changes: -1, at: 0 };
  #hourBeganAt: number;
  #kubeletDisks: Promise<ReadonlyMap<string, string>> | undefined;

  constructor(options: TrashOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#hourBeganAt = this.#clock.elapsed();
  }

  /** Called every few seconds. It touches no disk while the trash is empty, or only on the kubelet's own disks. */
  async check(): Promise<void> {
    const entries = await this.#scan();
    if (this.#clock.elapsed() - this.#hourBeganAt >= hourMs) {
      this.#hourBeganAt = this.#clock.elapsed();
      for (const parent of new Set(entries.map(({ directory }) => parentOf(directory))))
        this.#begin(`expire ${parent}`, () => this.#expire(parent));
    }
    if (entries.length === 0) return;

    if (entries.some(({ size }) => size === undefined)) this.#begin('measure', () => this.#measure());
    for (const entry of entries.filter(({ directory, hasResisted }) => isPartlyErased(directory) && !hasResisted))
      this.#begin('finish erasing', () => this.#erase(entry, 'its erasure had begun'));

    // The eviction manager watches the kubelet's disks, and calls `isGivingWay`.
    const watched = new Set((await this.#disksOfKubelet()).values());
    for (const [disk, [entry]] of Map.groupBy(entries, ({ disk }) => disk)) {
      const parent = parentOf(entry!.directory);
      const isShort = async () => shortageOf(await fileSystemUsage(parent, isolatedFiles(parent))) !== undefined;
      if (!watched.has(disk)) this.#begin(`give way on ${disk}`, () => this.giveWay(disk, isShort));
    }
  }

  /**
   * Begins to erase the entries on one of the kubelet's file systems while `isShort`. Returns whether there are any, in
   * which case nothing should be evicted or reported yet.
   */
  async isGivingWay(path: string, isShort: () => Promise<boolean>): Promise<boolean> {
    // The trash on a disk that hangs must not put off an eviction.
    const entries = (await within(scanWaitMs, this.#scan())) ?? this.#entries;
    const disk = entries.length === 0 ? undefined : (await this.#disksOfKubelet()).get(path);
    if (disk === undefined || this.#erasableOn(disk).length === 0) return false;
    this.#begin(`give way on ${disk}`, () => this.giveWay(disk, isShort));
    return true;
  }

  giveWay(disk: string, isShort: () => Promise<boolean>): Promise<boolean> {
    return this.#erasures.run(disk, async () => {
      while (await isShort()) {
        await this.#scan();
        const [oldest] = this.#erasableOn(disk);
        if (oldest === undefined) return false;

        await this.#erase(oldest, 'its disk is short of space');
        const isLarge = (oldest.size?.usedBytes ?? Number.POSITIVE_INFINITY) > settle.aboveBytes;
        if (isLarge && (await isShort())) await sleepUnlessAborted(settle.ms, this.#options.signal);
        this.#options.signal.throwIfAborted();
      }
      return true;
    });
  }

  async sizeOn(disk: string): Promise<Record<DiskUnit, number>> {
    await this.#scan();
    if (this.#erasableOn(disk).some(({ size }) => size === undefined)) await within(measureWaitMs, this.#measure());
    return totalOf(this.#erasableOn(disk));
  }

  bytesIn(parents: readonly string[]): number {
    const paths = parents.map(ownersPathOf);
    const entries = this.#entries.filter(({ directory }) => paths.includes(ownersPathOf(parentOf(directory))));
    return totalOf(entries.filter(({ hasResisted }) => !hasResisted)).bytes;
  }

  /** Brings the Node's annotation in line with the disks. The write fails if an entry was reported since `node` was read. */
  report(node: Node): void {
    this.#begin('report', () => this.#report(node));
  }

  async #report({ metadata }: Node): Promise<void> {
    const { client, nodeName } = this.#options;
    const ids = (await this.#scan()).flatMap(({ id }) => id ?? []);
    const reported = metadata.annotations?.[trashAnnotation];
    if (reported === undefined ? ids.length === 0 : ids.length > 0) return;

    const annotations = { [trashAnnotation]: ids.at(-1) ?? null };
    const patch = { metadata: { resourceVersion: metadata.resourceVersion, annotations } };
    await client.patch(nodes, { name: nodeName }, patch, { type: 'merge' }).catch((error: unknown) => {
      if (!isApiError(error, 'Conflict')) throw error;
    });
  }

  #begin(name: string, task: () => Promise<unknown>): void {
    const { logger, signal } = this.#options;
    if (this.#tasks.has(name)) return;
    this.#tasks.add(name);
    void task()
      .catch((err: unknown) => logger[signal.aborted ? 'debug' : 'warn']({ err, task: name }, 'cannot tend the trash'))
      .finally(() => this.#tasks.delete(name));
  }

  #erasableOn(disk: string): Known[] {
    const isOnDisk = (entry: Known): boolean => entry.disk === disk || entry.disk.replace(/[/ ].*/, '') === disk;
    return this.#entries.filter((entry) => isOnDisk(entry) && !entry.hasResisted && !isBeingCopied(entry.directory));
  }

  /** The disks of the kubelet's file systems, by their paths. */
  #disksOfKubelet(): Promise<ReadonlyMap<string, string>> {
    this.#kubeletDisks ??= this.#options
      .fileSystems()
      .then((paths) => Promise.all(Object.values(paths).map(async (path) => [path, (await freeSpaceAt(path)).disk])))
      .then((pairs) => new Map(pairs as [string, string][]));
    this.#kubeletDisks.catch(() => {
      this.#kubeletDisks = undefined;
    });
    return this.#kubeletDisks;
  }

  #scan(): Promise<readonly Known[]> {
    return this.#scans.run(async () => {
      const { dataDir, logger } = this.#options;
      const [changes, at] = [trashChanges(), this.#clock.elapsed()];
      const isDue = at - this.#scanned.at >= rescanMs;
      if (changes === this.#scanned.changes && !isDue) return this.#entries;
      if (isDue) this.#kubeletDisks = undefined;

      const before = new Map(isDue ? [] : this.#entries.map((entry) => [entry.directory, entry]));
      const entries: Known[] = [];
      this.#scanned = { changes, at: isDue ? at : this.#scanned.at };
      for (const parent of await parentsWithTrash(dataDir))
        await this.#scanOne(parent, before).then(
          (found) => entries.push(...found),
          // A disk that hangs or fails must not keep the others from being tended.
          (err: unknown) => logger.debug({ err, parent }, 'cannot read a trash'),
        );
      this.#entries = entries.sort((a, b) => a.time.localeCompare(b.time));
      return this.#entries;
    });
  }

  async #scanOne(parent: string, before: ReadonlyMap<string, Known>): Promise<Known[]> {
    const { signal } = this.#options;
    const entries: Known[] = [];
    let disk: string | undefined;
    for (const directory of await entryDirectoriesIn(parent, signal)) {
      const known = before.get(directory);
      // An entry without a size may have been measured while it was being made.
      if (known !== undefined && (known.size?.usedBytes !== 0 || known.hasResisted)) {
        entries.push(known);
        continue;
      }

      disk ??= (await freeSpaceAt(parent)).disk;
      const entry = isPartlyErased(directory) ? undefined : await readEntry(directory, signal);
      // An entry that is damaged, or is only being made, never expires, and is the last to give way.
      const { hour = Number.POSITIVE_INFINITY, usedBytes, inodesUsed = 0 } = entry ?? {};
      const time = entry?.time ?? (isPartlyErased(directory) ? '' : '9999');
      const size = entry && usedBytes === undefined ? undefined : { usedBytes: usedBytes ?? 0, inodesUsed };
      entries.push({ id: entry?.id, directory, disk, hour, time, size });
    }
    return entries;
  }

  async #expire(parent: string): Promise<void> {
    const { signal } = this.#options;
    await countHour(parent, signal);
    const hours = await hoursOf(parent, signal);
    for (const entry of this.#entries)
      if (parentOf(entry.directory) === parent && hours - entry.hour >= keptHours && !isBeingCopied(entry.directory))
        await this.#erase(entry, 'it is a week old');
  }

  async #erase(entry: Known, reason: string): Promise<void> {
    const { logger, signal } = this.#options;
    const { directory } = entry;
    try {
      if (await eraseEntry(directory, signal)) logger.info({ directory, reason }, 'erased an entry of the trash');
    } catch (err) {
      signal.throwIfAborted();
      // Evictions must not wait for an entry that does not go.
      entry.hasResisted = true;
      logger.warn({ err, directory }, 'cannot erase an entry of the trash');
    }
  }

  #measure(): Promise<void> {
    const { logger, signal } = this.#options;
    return this.#measurements.run(async () => {
      for (const entry of this.#entries.filter(({ size }) => size === undefined))
        entry.size = await measure(entry.directory, signal).catch((err: unknown) => {
          logger.debug({ err, directory: entry.directory }, 'cannot measure an entry of the trash');
          return { usedBytes: 0, inodesUsed: 0 };
        });
    });
  }
}

const totalOf = (entries: readonly Known[]): Record<DiskUnit, number> => ({
  bytes: entries.reduce((sum, { size }) => sum + (size?.usedBytes ?? 0), 0),
  inodes: entries.reduce((sum, { size }) => sum + (size?.inodesUsed ?? 0), 0),
});

/** Returns what an entry takes on its disk, and writes that into the entry. */
async function measure(directory: string, signal: AbortSignal): Promise<VolumeSize> {
  const { directory: _, ...entry } = (await readEntry(directory, signal))!;
  const files = filesIn(directory, entry);
  const image = await imageOf(files, signal);
  const size =
    image === undefined
      ? await measureLocalPath(files, { signal, isLowPriority: true })
      : { usedBytes: (await isolatedFiles(image.directory, { signal }).stat(image.file)).blocks * 512, inodesUsed: 1 };
  await writeEntry(directory, { ...entry, ...size }, signal).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOSPC') throw error;
  });
  return size;
}
