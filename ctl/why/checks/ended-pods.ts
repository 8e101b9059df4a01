/** The pods of a workload that a node has rejected or evicted. They were replaced, and matter only if their successors fare no better. */
import { isPodTerminal } from '../../../daemon/apimachinery/conditions.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { keepsBeingEvicted } from '../../../daemon/health/rules/evictions.ts';
import { asPast, type TracedCause } from '../explanation.ts';
import type { Walk } from '../walk.ts';
import { followPods } from './pod.ts';
import { openWarnings } from './warning-events.ts';

const createdAt = ({ metadata }: Pod): string => metadata.creationTimestamp ?? '';

/** Each new pod is pending for a moment before its node rejects it too, so only one that runs ends the series. */
function areRejectedAgain(ended: readonly Pod[], owned: readonly Pod[]): boolean {
  const neverRan = ({ status }: Pod): boolean => !status?.containerStatuses?.some(({ containerID }) => containerID);
  const times = ended
    .filter((pod) => pod.status?.reason !== 'Evicted' && neverRan(pod))
    .map(createdAt)
    .sort();
  return times.length > 1 && !owned.some((pod) => pod.status?.phase === 'Running' && createdAt(pod) >= times.at(-1)!);
}

export function followEndedPods(
  owned: readonly Pod[],
  { wanted, ready }: { wanted: number; ready: number },
  walk: Walk,
): TracedCause[] {
  const { facts } = walk;
  const ended = owned.filter((pod) => isPodTerminal(pod) && pod.status?.reason && !pod.metadata.deletionTimestamp);
  const goesOn = keepsBeingEvicted(owned, wanted, facts.now) || (ready < wanted && areRejectedAgain(ended, owned));
  const telling = ended.filter((pod) => goesOn || ready < wanted || openWarnings(pod, facts).length > 0);
  const isOver = ready >= wanted && ended.length === 1;
  return followPods(telling, walk).map((cause) => (goesOn ? cause : asPast(cause, isOver)));
}
