// In a rollout of an only writer, the old pod must stop before the new one starts, and yet serve until the new one is
// known to be able to start. So the new pod is created early, as a successor that is held:
//
// 1. Admission and the scheduler judge it as if its predecessor had gone, because the two never run together.
// 2. Its kubelet pulls its images, reads its ConfigMaps and Secrets, and starts nothing.
// 3. Once the kubelet reports that only the predecessor is in the way, the pod's controller deletes that pod.
// 4. When the predecessor has stopped, the controller removes the annotation, and the successor starts.
//
// A successor that fails in the first two steps leaves the old pod running.
import { hasStarted } from '../claim-users.ts';
import { findCondition } from '../conditions.ts';
import { controllerOf } from '../owner-reference.ts';
import type { KubernetesObject } from '../resource.ts';
import type { Node, Pod } from '../types/core-v1.ts';
import { componentsAnnotation } from './component-report.ts';

/** Holds a pod. Its value is the UID of the predecessor's controller. On a ReplicaSet, it is handed to each new pod. */
export const successorAnnotation = 'balsa.io/successor-of';

/** Why the containers of a successor wait once they are prepared, or why the scheduler does not bind it yet. */
export const waitingForOldPod = 'WaitingForOldPod';

export const successorOf = ({ metadata }: KubernetesObject): string | undefined =>
  metadata?.annotations?.[successorAnnotation];

export const isHeld = (pod: Pod): boolean => successorOf(pod) !== undefined && !hasStarted(pod);

const succeeds = (successor: Pod, other: Pod): boolean =>
  isHeld(successor) && !isHeld(other) && successorOf(successor) === controllerOf(other)?.uid;

/**
 * Whether one pod is held for the other, so that both may count on the same room. That goes both ways: while a mistyped
 * tag holds a successor, an evicted predecessor must be able to come back.
 */
export const takeTurns = (a: Pod, b: Pod): boolean =>
  a.metadata.namespace === b.metadata.namespace && (succeeds(a, b) || succeeds(b, a));

/**
 * compat(0.6.0): An older kubelet would start a successor at once. A newer one says that it does not in its components'
 * report, because that is overwritten whole when the node is rolled back.
 */
export function holdsSuccessors({ metadata }: Node): boolean {
  try {
    return JSON.parse(metadata.annotations?.[componentsAnnotation] ?? '{}').holdsSuccessors === true;
  } catch {
    return false; // Somebody has edited it, and the node writes it again.
  }
}

/** Whether nothing more can be learnt about a held pod while its predecessor runs. */
export function isPrepared({ spec, status }: Pod): boolean {
  if (spec.nodeName)
    return status?.containerStatuses?.some(({ state }) => state?.waiting?.reason === waitingForOldPod) === true;

  // Another scheduler counts the predecessor's room as taken, and a ResourceClaim keeps its devices until its pod ends.
  const mayNeedItsRoom = usesOtherScheduler(spec) || (spec.resourceClaims?.length ?? 0) > 0;
  const reason = findCondition(status?.conditions, 'PodScheduled')?.reason;
  return reason === waitingForOldPod || (reason === 'Unschedulable' && mayNeedItsRoom);
}

const usesOtherScheduler = ({ schedulerName = 'default-scheduler' }: Partial<Pod['spec']>): boolean =>
  schedulerName !== 'default-scheduler';

/** Only Balsa's scheduler keeps a successor away from a kubelet that would not hold it. */
export function canBeHeld(spec: Partial<Pod['spec']>, nodes: () => readonly Node[]): boolean {
  if (spec.nodeName) return nodes().every((node) => node.metadata.name !== spec.nodeName || holdsSuccessors(node));
  return !usesOtherScheduler(spec) || nodes().every(holdsSuccessors);
}
