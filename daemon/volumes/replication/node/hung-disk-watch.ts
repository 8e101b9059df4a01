import type { DiskQueue } from './drbd/disk-queues.ts';

/** Linux gives a SCSI or NVMe command this long before it resets the disk. */
const hungAfterMs = 30_000;

export const hungDiskProblem = `its disk has not answered for ${hungAfterMs / 1000} seconds`;

/**
 * Notices a disk that has requests, and completes none. A slow disk does not count. DRBD's own `disk-timeout` is no
 * way out, because the kernel panics if the disk answers after all.
 */
export class HungDiskWatch {
  readonly #now: () => number;
  /** The queues that had requests at each look since that time, by their name and their count of completed requests. */
  #waitingSince = new Map<string, number>();
  #isHung = false;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  observe(queues: readonly DiskQueue[]): void {
    const now = this.#now();
    const keys = queues.filter(({ pending }) => pending > 0).map(({ name, completed }) => `${name} ${completed}`);
    this.#waitingSince = new Map(keys.map((key) => [key, this.#waitingSince.get(key) ?? now]));
    this.#isHung = [...this.#waitingSince.values()].some((since) => now - since >= hungAfterMs);
  }

  get isHung(): boolean {
    return this.#isHung;
  }
}
