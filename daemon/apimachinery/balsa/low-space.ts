// When a volume or a disk counts as low on space. A shortage ends only well above the level at which it began.
import type { SpaceShortage } from './pod-health-conditions.ts';

type Usage = Partial<Record<'availableBytes' | 'capacityBytes' | 'inodesFree' | 'inodes', number>>;

/** A share of the capacity, up to an amount: a tenth of a large disk is still much room. */
export interface Margin {
  readonly share: number;
  readonly atMost: number;
}

export interface Supply {
  readonly available?: number | undefined;
  readonly capacity?: number | undefined;
}

export interface FillingDisk {
  /** A directory on it. */
  readonly path: string;
  readonly lacksInodes: boolean;
  /** Whether the kubelet evicts pods when the disk gets fuller. */
  readonly evictsPods: boolean;
}

/** A shortage lasts until this many times its margin is free. */
const recovery = 1.5;

/** `reserved` is what cannot be used. A file system without a limit has a capacity of 0, and is never short. */
export function isBelow(
  { available = -1, capacity = 0 }: Supply,
  { share, atMost }: Margin,
  wasBelow: boolean,
  reserved = 0,
): boolean {
  const margin = Math.min(share * capacity, atMost) * (wasBelow ? recovery : 1);
  return capacity > 0 && available >= 0 && available < reserved + margin;
}

/** File systems refuse writes before their last block is used. */
const full = { bytes: { share: 0.01, atMost: 32 * 2 ** 20 }, inodes: { share: 0.01, atMost: 100 } };
const almostFull = { bytes: { share: 0.1, atMost: 100 * 2 ** 30 }, inodes: { share: 0.1, atMost: 1_000_000 } };

export function shortageOf(usage: Usage, before?: SpaceShortage): SpaceShortage | undefined {
  const bytes = { available: usage.availableBytes, capacity: usage.capacityBytes };
  const inodes = { available: usage.inodesFree, capacity: usage.inodes };
  if (isBelow(bytes, full.bytes, before === 'Full')) return 'Full';
  if (isBelow(inodes, full.inodes, before === 'OutOfInodes')) return 'OutOfInodes';
  if (isBelow(bytes, almostFull.bytes, before === 'Full' || before === 'AlmostFull')) return 'AlmostFull';
  const lackedInodes = before === 'OutOfInodes' || before === 'AlmostOutOfInodes';
  return isBelow(inodes, almostFull.inodes, lackedInodes) ? 'AlmostOutOfInodes' : undefined;
}
