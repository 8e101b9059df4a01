import { amountOf, type EvictionThreshold } from '../../config/kubelet-settings.ts';
import type { Reading, Shortage } from './eviction-signals.ts';

/** Whoever may order backups can keep an allowance going, so it must not turn a low threshold off. */
const maxAllowanceShare = 2 / 3;

const watches = ({ signal }: EvictionThreshold, reading: Reading): boolean =>
  signal === (reading.signal === 'allocatableMemory.available' ? 'memory.available' : reading.signal);

/** Compares readings with thresholds, and remembers since when each is crossed. */
export class ThresholdTracker {
  readonly #thresholds: readonly EvictionThreshold[];
  #crossed = new Map<string, { readonly since: number; readonly isDue: boolean }>();

  constructor(thresholds: readonly EvictionThreshold[]) {
    this.#thresholds = thresholds;
  }

  /** Returns the shortages in the order of the readings. One that is due lasts until the minimum reclaim is free as well. */
  update(readings: readonly Reading[], now: number = performance.now()): Shortage[] {
    const before = this.#crossed;
    this.#crossed = new Map();
    const shortages: Shortage[] = [];
    for (const reading of readings) {
      for (const one of this.#thresholds.filter((threshold) => watches(threshold, reading))) {
        const isHard = one.gracePeriodMs === undefined;
        const key = `${reading.signal} ${isHard}`;
        const { since = now, isDue: wasDue = false } = before.get(key) ?? {};
        const threshold = amountOf(one.amount, reading.capacity);
        const reclaim = wasDue ? amountOf(one.minimumReclaim, reading.capacity) : 0;
        const allowance = one.isExact ? 0 : Math.min(reading.allowance ?? 0, threshold * maxAllowanceShare);
        if (threshold === 0 || !(reading.available + allowance < threshold + reclaim)) continue;
        const isDue = now - since >= (one.gracePeriodMs ?? 0);
        this.#crossed.set(key, { since, isDue });
        shortages.push({ ...reading, threshold, isHard, isDue });
      }
    }
    return shortages;
  }
}
