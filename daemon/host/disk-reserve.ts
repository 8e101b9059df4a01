// Keeps Balsa's own large writes, such as copies and restores of volumes, from taking the bytes and inodes that pods need.
import { freemem, totalmem } from 'node:os';
import { amountOf, type EvictionSignal, type EvictionThreshold } from '../config/kubelet-settings.ts';
import { sleepUnlessAborted, unlessAborted } from '../lib/bounded-wait.ts';
import { isolatedFiles } from '../lib/isolated-files/isolated-files.ts';
import { mebibytes } from '../lib/mebibytes.ts';
import { NotEnoughSpace, type SpareSpace } from '../lib/spare-space.ts';
import type { DiskUnit } from './disk-usage.ts';
import type { FileSystems } from './file-systems.ts';
import { freeSpaceAt } from './free-space.ts';
import { trashSpace } from './trash-space.ts';

export type DiskAmounts = Readonly<Record<DiskUnit, number>>;

/**
 * A margin stays free above the eviction threshold, for what is written until a shortage is noticed. It is a share of
 * the capacity, up to `maxMargin`. `maxPerMs` is the speed of a fast disk, which decides when to look again.
 */
const units = {
  bytes: { marginShare: 0.01, maxMargin: 256 * 2 ** 20, maxPerMs: 2 * 2 ** 20, format: mebibytes },
  inodes: {
    marginShare: 0.025,
    maxMargin: 10_000,
    maxPerMs: 100,
    format: (count: number) => `${Math.ceil(count)} inodes`,
  },
};

/** How many margins must be spare to begin, and to go on. Temporary files give way before those of a move or restore. */
const margins = { temporary: { toBegin: 4, toGoOn: 2 }, lasting: { toBegin: 1, toGoOn: 1 } };

const pollLimits = { minMs: 10, maxMs: 500 };
const fileSystemTypes = { tmpfs: 0x01021994, zfs: 0x2fc12fc1 };

export interface ReserveOptions {
  readonly fileSystems: FileSystems;
  readonly thresholds: readonly EvictionThreshold[];
  readonly files: keyof typeof margins;
  readonly signal: AbortSignal;
}

/** Something that the writes use up. */
interface Supply {
  readonly place: string;
  readonly unit: DiskUnit;
  readonly available: number;
  readonly capacity: number;
  readonly evictionSignal?: EvictionSignal | undefined;
}

interface Place {
  readonly path: string;
  readonly role?: 'nodefs' | 'imagefs';
}

/** The writes in progress in this process, so that two of them do not count on the same free space. */
const bookings = new Set<{ readonly disk: string; readonly needed: DiskAmounts; readonly ended: Promise<unknown> }>();

export class DiskReserve implements SpareSpace {
  readonly #disk: string;
  readonly #places: readonly Place[];
  readonly #options: ReserveOptions;

  private constructor(disk: string, places: readonly Place[], options: ReserveOptions) {
    this.#disk = disk;
    this.#places = places;
    this.#options = options;
  }

  /**
   * For writes into a directory that exists. The kubelet's directories on the same disk are measured too, because a
   * directory with a quota shows only the quota's free space.
   */
  static async at(directory: string, options: ReserveOptions): Promise<DiskReserve> {
    const { node, images } = options.fileSystems;
    const isZfs = (await isolatedFiles(directory, options).statfs(directory)).type === fileSystemTypes.zfs;
    const diskOf = async (path: string): Promise<string> => {
      const { disk } = await freeSpaceAt(path);
      // The datasets of a ZFS pool share its free space.
      return isZfs ? disk.replace(/[/ ].*/, '') : disk;
    };

    const disk = await diskOf(directory);
    const places: Place[] = [];
    if (images !== undefined && (await diskOf(images)) === disk) places.push({ path: images, role: 'imagefs' });
    if ((await diskOf(node)) === disk) places.push({ path: node, role: 'nodefs' });
    return new DiskReserve(disk, [...places, { path: directory }], options);
  }

  /** The bytes that a new write may take, including those that the trash would give up. */
  async spareBytes(): Promise<number> {
    const supplies = (await this.#withTrash(await this.#measure())).filter(({ unit }) => unit === 'bytes');
    return Math.min(...supplies.map((supply) => this.#spare(supply, 'toBegin')));
  }

  /** Rejects with `NotEnoughSpace` unless that much fits now. The trash gives way, if that can make it fit. */
  async require(needed: DiskAmounts): Promise<void> {
    const supplies = await this.#measure();
    if (this.#lacking(supplies, needed) === undefined) return;

    this.#require(await this.#withTrash(supplies), needed);
    await trashSpace().giveWay(this.#disk, async () => this.#lacking(await this.#measure(), needed) !== undefined);
    this.#require(await this.#measure(), needed);
  }

  /** Runs `write` if that much fits. If it might not fit beside other writes to the disk, those end first. */
  async book<T>(needed: DiskAmounts, write: () => Promise<T>): Promise<T> {
    for (;;) {
      await this.require(needed);

      const supplies = await this.#measure();
      const others = [...bookings].filter(({ disk }) => disk === this.#disk);
      const total = (unit: DiskUnit): number => others.reduce((sum, other) => sum + other.needed[unit], needed[unit]);
      if (others.length === 0 || supplies.every((supply) => total(supply.unit) <= this.#spare(supply, 'toBegin')))
        break;
      await unlessAborted(Promise.race(others.map(({ ended }) => ended)), this.#options.signal);
    }

    const writing = write();
    const booking = { disk: this.#disk, needed, ended: Promise.allSettled([writing]) };
    bookings.add(booking);
    return writing.finally(() => bookings.delete(booking));
  }

  /** Resolves when the free space reaches the reserve, whoever has used it, or with undefined once `until` is aborted. */
  async shortage(until: AbortSignal): Promise<NotEnoughSpace | undefined> {
    while (!until.aborted) {
      // A disk that does not answer is reported by the program that writes to it.
      const supplies = await this.#measure().catch((): Supply[] => []);
      const short = supplies.find((supply) => this.#spare(supply, 'toGoOn') < 0);
      const isShort = async () => (await this.#measure()).some((supply) => this.#spare(supply, 'toGoOn') < 0);
      const hasEnded =
        short !== undefined &&
        (await trashSpace()
          .giveWay(this.#disk, isShort)
          .catch(() => false));
      if (short !== undefined && !hasEnded && !until.aborted)
        return new NotEnoughSpace(`not enough free space: ${this.#describe(short, 'toGoOn')}`);

      const lastsMs = supplies.map((supply) => this.#spare(supply, 'toGoOn') / units[supply.unit].maxPerMs);
      await sleepUnlessAborted(Math.max(pollLimits.minMs, Math.min(pollLimits.maxMs, ...lastsMs)), until);
    }
    return undefined;
  }

  /** Aborts `write` at a shortage, and then rejects with `NotEnoughSpace`. */
  async whileSpaceLasts<T>(write: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const [full, ended] = [new AbortController(), new AbortController()];
    void this.shortage(ended.signal).then((error) => error && full.abort(error));
    try {
      return await write(AbortSignal.any([this.#options.signal, full.signal]));
    } catch (error) {
      throw full.signal.reason ?? error;
    } finally {
      ended.abort();
    }
  }

  async #measure(): Promise<Supply[]> {
    const supplies: Supply[] = [];
    for (const { path: place, role } of this.#places) {
      const { type, bsize, blocks, bavail, files, ffree } = await isolatedFiles(place, this.#options).statfs(place);
      const bytes = { available: bavail * bsize, capacity: blocks * bsize };
      const inodes = { available: ffree, capacity: files };
      supplies.push({ place, unit: 'bytes', ...bytes, evictionSignal: role && `${role}.available` });
      supplies.push({ place, unit: 'inodes', ...inodes, evictionSignal: role && `${role}.inodesFree` });
      if (type !== fileSystemTypes.tmpfs) continue;

      const memory = { available: freemem(), capacity: totalmem() };
      supplies.push({ place: "the node's memory", unit: 'bytes', ...memory, evictionSignal: 'memory.available' });
    }
    // A file system without a limit has 0 of 0.
    return supplies.filter(({ capacity }) => capacity > 0);
  }

  async #withTrash(supplies: readonly Supply[]): Promise<Supply[]> {
    const trash = await trashSpace().sizeOn(this.#disk);
    return supplies.map((supply) => ({ ...supply, available: supply.available + trash[supply.unit] }));
  }

  #lacking(supplies: readonly Supply[], needed: DiskAmounts): Supply | undefined {
    return supplies.find((supply) => needed[supply.unit] > this.#spare(supply, 'toBegin'));
  }

  #spare({ unit, available, capacity, evictionSignal }: Supply, phase: 'toBegin' | 'toGoOn'): number {
    const { thresholds, files } = this.#options;
    const applying = thresholds.filter(({ signal }) => signal === evictionSignal);
    const evictedBelow = Math.max(0, ...applying.map(({ amount }) => amountOf(amount, capacity)));
    const margin = Math.min(capacity * units[unit].marginShare, units[unit].maxMargin);
    return available - evictedBelow - margins[files][phase] * margin;
  }

  #require(supplies: readonly Supply[], needed: DiskAmounts): void {
    const short = this.#lacking(supplies, needed);
    if (short === undefined) return;

    const amount = needed[short.unit];
    const problem =
      amount > 0 ? `the volume needs ${units[short.unit].format(amount)}, but` : 'its disk is nearly full:';
    throw new NotEnoughSpace(`not enough free space: ${problem} ${this.#describe(short, 'toBegin')}`);
  }

  #describe(supply: Supply, phase: 'toBegin' | 'toGoOn'): string {
    const { place, unit, available, evictionSignal } = supply;
    const { format } = units[unit];
    const kept = available - this.#spare(supply, phase);
    const purpose = evictionSignal === undefined ? 'for pods' : 'so that no pod is evicted';
    return `${place} has ${format(available)} free, and ${format(kept)} must stay free ${purpose}`;
  }
}
