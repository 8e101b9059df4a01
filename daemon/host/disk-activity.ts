// Says whether a disk is in use, by the kernel's counters. A disk that nobody uses gets no test writes, and can spin down.
import { readFileSync, realpathSync } from 'node:fs';
import { basename } from 'node:path';

/** Test writes count as requests too, so they go on for this long without a look at the counters. */
const inUseMs = 120_000;
/** After the last test write, the file system writes its journal and the inode back: a few requests within this time. */
const writeBack = { ms: 90_000, requests: 24 };

export interface DiskCounters {
  readonly requests: number;
  readonly inFlight: number;
  /** The options of the device's mounts, which show a file system that has turned read-only. */
  readonly mountOptions: string;
}

/** Undefined for a share, a ZFS dataset, or whatever else has no block device. This reads nothing from the disk. */
export function countersOf(device: string): DiskCounters | undefined {
  if (!device.startsWith('/dev/')) return undefined;
  try {
    const fields = readFileSync(`/sys/class/block/${basename(realpathSync(device))}/stat`, 'utf8');
    const [reads = 0, , , , writes = 0, , , , inFlight = 0] = fields.trim().split(/\s+/).map(Number);
    const mounts = readFileSync('/proc/self/mounts', 'utf8').split('\n');
    const options = mounts.filter((line) => line.startsWith(`${device} `)).map((line) => line.split(' ')[3]);
    return { requests: reads + writes, inFlight, mountOptions: [...new Set(options)].join(' ') };
  } catch {
    return undefined; // The device has gone, or has no such name in a container.
  }
}

export class DiskActivity {
  readonly #read: () => DiskCounters | undefined;
  readonly #now: () => number;
  #inUseUntil: number;
  /** The counters when the test writes ended, and then when their write-back had. */
  #quiet: { readonly counters: DiskCounters; readonly isSettled: boolean } | undefined;

  constructor(read: () => DiskCounters | undefined, now: () => number) {
    this.#read = read;
    this.#now = now;
    this.#inUseUntil = now() + inUseMs;
  }

  /** Call this every few seconds. */
  isInUse(): boolean {
    const now = this.#now();
    const counters = now < this.#inUseUntil ? undefined : this.#read();
    if (counters === undefined) return true;

    this.#quiet ??= { counters, isSettled: false };
    const { counters: before, isSettled } = this.#quiet;
    const hasRequests = counters.requests - before.requests > (isSettled ? 0 : writeBack.requests);
    if (hasRequests || counters.inFlight > 0 || counters.mountOptions !== before.mountOptions) {
      this.#inUseUntil = now + inUseMs;
      this.#quiet = undefined;
      return true;
    }
    if (!isSettled && now - this.#inUseUntil >= writeBack.ms) this.#quiet = { counters, isSettled: true };
    return false;
  }
}
