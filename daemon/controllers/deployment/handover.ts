// The rollout of an only replica that writes data, whatever its strategy: see daemon/apimachinery/balsa/successors.ts.
//
// One set at a time, the incumbent, may run a pod. The new set stands by: it has the successor's annotation, so its pod is
// held. When that pod is prepared, the incumbent is emptied, and only then the new set loses the annotation.
import { allowsOnePod } from '../../apimachinery/balsa/run-twice.ts';
import { canBeHeld, isHeld, successorOf } from '../../apimachinery/balsa/successors.ts';
import { hasStarted } from '../../apimachinery/claim-users.ts';
import { isPodActive } from '../../apimachinery/conditions.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { hasData } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { controlledBy } from '../workload/pod-index.ts';
import { canTakeOver } from '../workload/predecessors.ts';
import { findNewSet } from './new-replica-set.ts';
import { isScalingEvent } from './proportional-scaling.ts';
import type { Resize } from './rolling-update.ts';
import { activeSets, compareCreation, desiredReplicas, isEmpty, replicasOf } from './rollout-limits.ts';

export interface HandoverCaches {
  readonly pods: Informer<Pod>;
  readonly nodes: Informer<Node>;
}

const standsBy = (set: ReplicaSet): boolean => successorOf(set) !== undefined;
const emptied = (set: ReplicaSet): Resize => ({ set, replicas: 0 });
const readyPodsOf = (set: ReplicaSet): number => set.status?.readyReplicas ?? 0;

const rollsOutOneWriter = (deployment: Deployment): boolean =>
  desiredReplicas(deployment) === 1 && allowsOnePod(deployment) && hasData(deployment.spec.template.spec);

/** The old sets that may run a writer. The one that serves comes first, or else the newest. */
const incumbentsOf = (old: readonly ReplicaSet[]): ReplicaSet[] =>
  activeSets(old)
    .filter((set) => !standsBy(set) && hasData(set.spec.template?.spec))
    .sort((a, b) => readyPodsOf(b) - readyPodsOf(a) || compareCreation(b, a));

/** Whether the next step is for `planHandover`, and not for the Deployment's strategy. */
export function needsHandover(deployment: Deployment, sets: readonly ReplicaSet[]): boolean {
  if (sets.some(standsBy)) return true;
  if (!rollsOutOneWriter(deployment) || deployment.spec.paused === true || isScalingEvent(deployment, sets))
    return false;
  const newSet = findNewSet(deployment, sets);
  return incumbentsOf(sets.filter((set) => set !== newSet)).length > 0;
}

/** Returns the next changes, which must be written in their order. None means that the rollout waits. */
export function planHandover(
  deployment: Deployment,
  newSet: ReplicaSet | undefined,
  old: readonly ReplicaSet[],
  { pods, nodes }: HandoverCaches,
): Resize[] {
  // A rollback or a second rollout has overtaken these.
  if (newSet === undefined || old.some(standsBy)) return old.filter(standsBy).map(emptied);
  if (!rollsOutOneWriter(deployment)) return [emptied(newSet)];

  const incumbents = incumbentsOf(old);
  const [incumbent, ...others] = incumbents;
  const promoted: Resize = { set: newSet, replicas: 1 };
  if (incumbent === undefined) return [promoted];

  const newPods = controlledBy(pods, newSet.metadata.uid ?? '').filter(isPodActive);
  if (standsBy(newSet)) {
    if (successorOf(newSet) !== incumbent.metadata.uid || replicasOf(newSet) !== 1) return [emptied(newSet)];
    // If a webhook or a user has removed the pod's annotation, the old pod cannot stop soon enough.
    const isDue = newPods.some((pod) => !isHeld(pod) || (deployment.spec.paused !== true && canTakeOver(pod, nodes)));
    return isDue ? [...incumbents.map(emptied), promoted] : [];
  }

  // The rollout began with several replicas, or without this order.
  if (replicasOf(newSet) > 0) return newPods.some(hasStarted) ? incumbents.map(emptied) : [emptied(newSet)];

  if (!canBeHeld(deployment.spec.template.spec ?? {}, () => nodes.lister.list())) return incumbents.map(emptied);
  if (!isEmpty(newSet)) return [];
  return [...others.map(emptied), { ...promoted, successorOf: incumbent.metadata.uid }];
}
