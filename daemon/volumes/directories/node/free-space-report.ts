// The node's report of its free space for local-path volumes. Every change of a Node goes to all nodes, so the report is coarse.
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import type { EvictionThreshold } from '../../../config/kubelet-settings.ts';
import { countersOf, DiskActivity } from '../../../host/disk-activity.ts';
import { fileSystemUsage } from '../../../host/file-system-usage.ts';
import type { FileSystems } from '../../../host/file-systems.ts';
import { type FreeSpace, freeSpaceAt, keptBytesOn } from '../../../host/free-space.ts';
import { trashSpace } from '../../../host/trash-space.ts';
import { within } from '../../../lib/bounded-wait.ts';
import { addHealthCheck } from '../../../lib/components/health-checks.ts';
import { DiskHealth, diskAdvice, writeTimestamp } from '../../../lib/disk-health.ts';
import type { Logger } from '../../../lib/logger.ts';
import { classPathsOf, type DiskFreeSpace, disksOf, freeSpaceTolerance } from '../rules/free-space.ts';
import { defaultVolumesDirectory, isDefaultElsewhere } from './directories.ts';

/** The Node's status waits this long for a measurement, and then uses the previous one. */
const waitMs = 1000;
/** The wait is longer after `expire`, because the previous measurement would let the scheduler assign the same space twice. */
const outdatedWaitMs = 5000;
/** The least time between measurements. A node that is not Ready builds its status ten times a second. */
const minIntervalMs = 2000;
/** Space counts once it has been free for this long, so that files which come and go cause no writes. */
const steadyMs = 25_000;
const minChangeBytes = 8 << 20;
const fullBelowBytes = 1 << 20;
const isFull = 'is full';

export interface FreeSpaceReportOptions {
  readonly dataDir: string;
  readonly thresholds: readonly EvictionThreshold[];
  readonly fileSystems: () => Promise<FileSystems>;
  readonly logger: Logger;
  readonly freeSpaceAt?: typeof freeSpaceAt;
  readonly write?: (directory: string) => Promise<void>;
  readonly now?: () => number;
}

interface Reading extends FreeSpace {
  readonly at: number;
}

interface Directory {
  /** The measurements of the last `steadyMs`, newest first. */
  readings: readonly Reading[];
  /** Set during a measurement. Resolves when the status has waited enough for it. */
  waiting?: Promise<unknown> | undefined;
  health?: DiskHealth;
  activity?: DiskActivity;
}

const isClose = (told: DiskFreeSpace | undefined, { directories, freeBytes, fault }: DiskFreeSpace): boolean =>
  told?.directories.join('\0') === directories.join('\0') &&
  told.fault === fault &&
  Math.abs(told.freeBytes - freeBytes) <= Math.max(minChangeBytes, told.freeBytes * freeSpaceTolerance);

const describeFault = ({ directories, fault }: DiskFreeSpace): string =>
  `the disk of the volumes in ${directories.join(', ')} ${fault} -> ${fault === isFull ? 'delete files, or move a volume' : diskAdvice}`;

export class FreeSpaceReport {
  readonly #options: Required<FreeSpaceReportOptions>;
  #directories = new Map<string, Directory>();
  #isOutdated = false;
  #faulty: readonly DiskFreeSpace[] = [];

  constructor(options: FreeSpaceReportOptions) {
    this.#options = { freeSpaceAt, write: writeTimestamp, now: () => performance.now(), ...options };
    addHealthCheck(options.logger, { problem: () => this.#faulty.map(describeFault).join('; ') || undefined });
  }

  /** The next report measures again, however recent the last one is. */
  expire(): void {
    this.#isOutdated = true;
  }

  /** The Node's annotation as it should be; undefined if the one that it has is close enough. */
  async annotationFor(node: Node): Promise<string | undefined> {
    const disks = await this.#measure(classPathsOf(node));
    this.#faulty = disks.filter(({ fault }) => fault !== undefined);
    const told = disksOf(node);
    const isTold = told?.length === disks.length && disks.every((disk, index) => isClose(told[index], disk));
    return isTold ? undefined : JSON.stringify(disks);
  }

  async #measure(classPaths: readonly string[]): Promise<DiskFreeSpace[]> {
    const { dataDir, fileSystems, freeSpaceAt } = this.#options;
    const paths = [...new Set([defaultVolumesDirectory(dataDir), ...classPaths])];
    const { node, images = node } = await fileSystems();
    // The usual node has its volumes in its data directory, and starts no program to measure them.
    const isPlain = paths.length === 1 && !(await isDefaultElsewhere(dataDir));
    const read = isPlain ? async () => ({ ...(await fileSystemUsage(dataDir)), disk: '' }) : freeSpaceAt;
    const all = [...new Set([...paths, node, isPlain ? node : images])];
    this.#directories = new Map(all.map((path) => [path, this.#directories.get(path) ?? { readings: [] }]));
    const directories = this.#directories;
    const measuring = [...directories].map(([path, directory]) => this.#refresh(path, directory, read));
    this.#isOutdated = false;
    await Promise.all(measuring);
    const diskAt = (path: string): string | undefined => directories.get(path)?.readings[0]?.disk;
    const disks = new Map<string, DiskFreeSpace>();
    for (const path of paths) {
      const { readings = [] } = directories.get(path) ?? {};
      if (readings[0] === undefined) continue;
      const { disk } = readings[0];
      const keptBytes = keptBytesOn(
        readings[0],
        { node: diskAt(node), images: diskAt(images) },
        this.#options.thresholds,
      );
      const availableBytes = Math.min(...readings.map((reading) => reading.availableBytes));
      const directoriesOfDisk = [...(disks.get(disk)?.directories ?? []), path];
      const freeBytes = Math.max(0, Math.floor(availableBytes + trashSpace().bytesIn(directoriesOfDisk) - keptBytes));
      const isOtherDisk = diskAt(node) !== undefined && disk !== diskAt(node);
      const fault = disks.get(disk)?.fault ?? (isOtherDisk ? this.#faultOf(path, directories.get(path)!) : undefined);
      disks.set(disk, {
        directories: directoriesOfDisk,
        freeBytes,
        ...(fault && { fault }),
      });
    }
    return [...disks.values()];
  }

  #faultOf(path: string, directory: Directory): string | undefined {
    directory.health ??= new DiskHealth(() => this.#options.write(path));
    directory.activity ??= new DiskActivity(() => countersOf(directory.readings[0]?.disk ?? ''), this.#options.now);
    directory.health.check({ isNeeded: directory.activity.isInUse() });
    const { capacityBytes, availableBytes } = directory.readings[0]!;
    const { fault, hasDirectory } = directory.health;
    // A class's path that is meant for other nodes may fall on a read-only root, which has no free space.
    const freeBytes = availableBytes + trashSpace().bytesIn([path]);
    return fault ?? (hasDirectory && capacityBytes > 0 && freeBytes < fullBelowBytes ? isFull : undefined);
  }

  #refresh(path: string, directory: Directory, read: typeof freeSpaceAt): Promise<unknown> | undefined {
    const { now, logger } = this.#options;
    const [last] = directory.readings;
    const isFresh = last !== undefined && now() - last.at < minIntervalMs && !this.#isOutdated;
    if (isFresh || directory.waiting !== undefined) return directory.waiting;
    const measured = read(path)
      .catch((err: unknown): FreeSpace => {
        logger[last?.capacityBytes === 0 ? 'debug' : 'warn'](
          { err, path },
          'cannot measure the free space for volumes',
        );
        return { disk: `failed ${path}`, capacityBytes: 0, availableBytes: 0 };
      })
      .then((space) => {
        const kept = directory.readings.filter(({ at, disk }) => now() - at < steadyMs && disk === space.disk);
        directory.readings = [{ ...space, at: now() }, ...kept];
        directory.waiting = undefined;
      });
    const ms = this.#isOutdated ? outdatedWaitMs : waitMs;
    directory.waiting = within(ms, measured, { ref: false });
    return directory.waiting;
  }
}
