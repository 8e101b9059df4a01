// The rollout of an only replica that writes data, whatever its strategy: see daemon/apimachinery/balsa/successors.ts.
//
// One set at a time, the incumbent, may run a pod. The new set stands by: it has the successor's annotation, so its pod is
// held. When that pod is prepared, the incumbent is emptied, and only then the new set loses the annotation.
//
// An only replica with a host port rolls out in the same way, because a surge would wait for ever for the old pod's port.

import { canBeHeld, isHeld, successorOf } from '../../apimachinery/balsa/successors.ts';
import { hasStarted } from '../../apimachinery/claim-users.ts';
import { isPodActive } from '../../apimachinery/conditions.ts';
import { hostPortsOf } from '../../apimachinery/host-ports.ts';
import type { Deployment, ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod, PodSpec } from '../../apimachinery/types/core-v1.ts';
import { hasData } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { allowsOnePod, whyNoSurge } from '../../node-loss/rules/run-twice.ts';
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

/** With `hostNetwork`, every port is a host port, but only a pod gets that default, and not its template. */
function hasHostPort(spec: PodSpec | undefined): boolean {
  if (spec?.hostNetwork === true) return spec.containers.some(({ ports = [] }) => ports.length > 0);
  return spec !== undefined && hostPortsOf({ spec }).length > 0;
}

/** Whether a pod with this spec has what the Deployment's next pod needs for itself. */
function isInTheWay(deployment: Deployment, spec: PodSpec | undefined): boolean {
  const next = deployment.spec.template.spec;
  if (hasData(next)) return hasData(spec);
  return whyNoSurge(deployment) === undefined && hasHostPort(next) && hasHostPort(spec);
}

const rollsOutInTurn = (deployment: Deployment): boolean =>
  desiredReplicas(deployment) === 1 &&
  allowsOnePod(deployment) &&
  isInTheWay(deployment, deployment.spec.template.spec);

/** The old sets that may run a pod which is in the way. The one that serves comes first, or else the newest. */
const incumbentsOf = (deployment: Deployment, old: readonly ReplicaSet[]): ReplicaSet[] =>
  activeSets(old)
    .filter((set) => !standsBy(set) && isInTheWay(deployment, set.spec.template?.spec))
    .sort((a, b) => readyPodsOf(b) - readyPodsOf(a) || compareCreation(b, a));

/** Whether the next step is for `planHandover`, and not for the Deployment's strategy. */
export function needsHandover(deployment: Deployment, sets: readonly ReplicaSet[]): boolean {
  if (sets.some(standsBy)) return true;
  if (!rollsOutInTurn(deployment) || deployment.spec.paused === true || isScalingEvent(deployment, sets)) return false;
  const newSet = findNewSet(deployment, sets);
  return (
    incumbentsOf(
      deployment,
      sets.filter((set) => set !== newSet),
    ).length > 0
  );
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
  if (!rollsOutInTurn(deployment)) return [emptied(newSet)];

  const incumbents = incumbentsOf(deployment, old);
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
