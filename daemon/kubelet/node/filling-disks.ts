import { isBelow, type Margin } from '../../apimachinery/balsa/low-space.ts';
import { amountOf, type EvictionThreshold } from '../../config/kubelet-settings.ts';
import type { Reading } from './eviction-signals.ts';

/** With the default thresholds, unused images are removed from 85%, a disk fills from 86%, and pods are evicted from 90%. */
const margins: Readonly<Record<'bytes' | 'inodes', Margin>> = {
  bytes: { share: 0.04, atMost: 50 * 2 ** 30 },
  inodes: { share: 0.04, atMost: 500_000 },
};

export interface FillingReading extends Reading {
  readonly evictsPods: boolean;
}

/** Returns the readings of disks that are close to an eviction threshold, or past it. `before` is the last result. */
export function fillingDisks(
  readings: readonly Reading[],
  thresholds: readonly EvictionThreshold[],
  before: readonly Reading[],
): FillingReading[] {
  return readings.flatMap((reading) => {
    const { condition, signal, resource, capacity } = reading;
    if (condition !== 'disk') return [];
    const margin = margins[resource === 'inodes' ? 'inodes' : 'bytes'];
    const amounts = thresholds.filter((one) => one.signal === signal).map(({ amount }) => amountOf(amount, capacity));
    // A disk without a threshold fills all the same.
    const reserved = Math.max(Math.min(margin.share * capacity, margin.atMost), ...amounts);
    const wasFilling = before.some((one) => one.signal === signal);
    return isBelow(reading, margin, wasFilling, reserved) ? [{ ...reading, evictsPods: amounts.length > 0 }] : [];
  });
}
