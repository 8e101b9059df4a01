// Deferred in-place pod resizes get free resources in the same order as upstream, no matter which pod's worker checks first.
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { qosClass } from '../container/qos.ts';
import { type PendingResize, resizeProblem } from './allocation.ts';
import type { PodState } from './pod-state.ts';

type Resize = Pick<PodState, 'pod' | 'wanted' | 'resizeDeferredAt'>;

const isGuaranteed = ({ wanted }: Resize): number => Number(qosClass(wanted) === 'Guaranteed');

const mayPreempt = ({ wanted }: Resize): number => Number(wanted.spec.preemptionPolicy !== 'Never');

/** Sorts resizes by priority, QoS class and the time waited. A pod that cannot preempt does not take the room that its peer has made. */
const compareResizes = (one: Resize, other: Resize): number =>
  (other.wanted.spec.priority ?? 0) - (one.wanted.spec.priority ?? 0) ||
  mayPreempt(other) - mayPreempt(one) ||
  isGuaranteed(other) - isGuaranteed(one) ||
  (one.resizeDeferredAt ?? Number.MAX_VALUE) - (other.resizeDeferredAt ?? Number.MAX_VALUE);

/**
 * Like `resizeProblem`, but first sets resources aside for the deferred resizes that rank before this one and fit on the node.
 */
export function resizeProblemInTurn(
  resize: Resize,
  others: readonly Resize[],
  allocatable: Readonly<Record<string, string>>,
): PendingResize | undefined {
  const granted = new Set<Resize>();
  const podsBeside = (one: Resize): Pod[] =>
    [resize, ...others]
      .filter((other) => other !== one)
      .map((other) => (granted.has(other) ? other.wanted : other.pod));
  const problemOf = (one: Resize): PendingResize | undefined =>
    resizeProblem(one.wanted, one.pod, podsBeside(one), allocatable);
  const earlier = others.filter((other) => other.resizeDeferredAt !== undefined && compareResizes(other, resize) < 0);
  for (const other of earlier.sort(compareResizes)) if (problemOf(other) === undefined) granted.add(other);
  return problemOf(resize);
}
