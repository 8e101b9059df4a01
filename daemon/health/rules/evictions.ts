// An application whose pods are evicted again and again is down, also between two evictions.

import { timeOf } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';

const loopMs = 600_000;

/**
 * Whether more new pods of a controller were evicted than it has replicas. One shortage on a node can take each replica
 * once. The node then refuses replacements with the same reason, but those never get a condition.
 */
export function keepsBeingEvicted(owned: readonly Pod[], wanted: number, now: number): boolean {
  const evicted = owned.filter(
    ({ metadata, status }) =>
      status?.reason === 'Evicted' &&
      status.conditions?.length &&
      !metadata.deletionTimestamp &&
      now < timeOf(metadata.creationTimestamp) + loopMs,
  );
  return wanted > 0 && evicted.length > wanted;
}
