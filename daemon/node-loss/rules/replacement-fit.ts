import { findCondition, isPodActive, isPodReady } from '../../apimachinery/conditions.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isBeingReplaced } from './pod-replacement.ts';

function whyUnschedulable({ status }: Pod): string | undefined {
  const scheduled = findCondition(status?.conditions, 'PodScheduled');
  return scheduled?.reason === 'Unschedulable' && !status?.nominatedNodeName ? scheduled.message : undefined;
}

/** Returns the scheduler's message if all of a ReplicaSet's pods that are still awaited are unschedulable. */
export function whyReplacementsDoNotFit(replicas: readonly Pod[]): string | undefined {
  const awaited = replicas.filter((pod) => isPodActive(pod) && !isPodReady(pod) && !isBeingReplaced(pod));
  const problems = awaited.map(whyUnschedulable);
  return problems.every(Boolean) ? problems[0] : undefined;
}
