import { isPodActive, isPodAvailable, isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import { scaledValue } from '../../apimachinery/int-or-string.ts';
import type { StatefulSet } from '../../apimachinery/types/apps-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { endOrdinal, hasIdentity, ordinalOf, revisionOfPod, startOrdinal } from './stateful-pod.ts';

/** The most steps for one set's ordinals in one sync. */
const burstReplicas = 500;

export type StatefulSetStep =
  | { readonly kind: 'create'; readonly ordinal: number; readonly updated: boolean }
  | { readonly kind: 'delete'; readonly pod: Pod; readonly why: 'failed' | 'succeeded' | 'scale' | 'update' }
  | { readonly kind: 'repair'; readonly ordinal: number; readonly pod: Pod };

export interface PlanInput {
  readonly set: StatefulSet;
  /** The set's pods, being deleted or not. */
  readonly pods: readonly Pod[];
  readonly updateRevision: string;
  readonly currentReplicas: number;
  readonly now: Date;
}

/**
 * Plans a StatefulSet's next steps. In order (OrderedReady) one pod at a time: the next is created once those before it
 * are available, and the last goes first. With Parallel all at once. A rolling update replaces pods from the last to
 * the partition, within `maxUnavailable`. With Recreate, nothing is created until all outdated pods are gone.
 */
export function planSteps(input: PlanInput): StatefulSetStep[] {
  const { set, pods, now } = input;
  const outdated = podsToRecreate(set, pods, input.updateRevision);
  if (outdated.length > 0) {
    return outdated.filter((pod) => !isTerminating(pod)).map((pod) => ({ kind: 'delete', pod, why: 'update' }));
  }

  const minReadySeconds = set.spec.minReadySeconds ?? 0;
  const inOrder = set.spec.podManagementPolicy !== 'Parallel';
  const isUp = (pod: Pod): boolean =>
    pod.status?.phase === 'Running' && isPodReady(pod) && isPodAvailable(pod, minReadySeconds, now.getTime());
  const first = startOrdinal(set);
  const last = endOrdinal(set);
  const byOrdinal = new Map<number, Pod>();
  const condemned: { ordinal: number; pod: Pod }[] = [];
  for (const pod of pods) {
    const ordinal = ordinalOf(set, pod);
    if (ordinal === undefined) continue;
    if (ordinal >= first && ordinal <= last) byOrdinal.set(ordinal, pod);
    else condemned.push({ ordinal, pod });
  }
  condemned.sort((a, b) => b.ordinal - a.ordinal);

  // With Parallel the surplus goes first, because it may hold the quota that a missing pod needs.
  const steps: StatefulSetStep[] = inOrder
    ? []
    : condemned.flatMap(({ pod }) => (isTerminating(pod) ? [] : { kind: 'delete', pod, why: 'scale' }));
  for (let ordinal = first; ordinal <= last; ordinal++) {
    if (steps.length >= burstReplicas) return steps;
    const pod = byOrdinal.get(ordinal);
    if (pod === undefined) {
      steps.push({ kind: 'create', ordinal, updated: !wantsCurrent(input, ordinal) });
      if (inOrder) return steps;
      continue;
    }
    if (isPodTerminal(pod)) {
      if (!isTerminating(pod)) {
        steps.push({ kind: 'delete', pod, why: pod.status?.phase === 'Failed' ? 'failed' : 'succeeded' });
      }
      // The replacement has the same name, so it must wait until this pod is gone.
      if (inOrder) return steps;
      continue;
    }
    if (inOrder && (isTerminating(pod) || !isUp(pod))) return steps;
    if (!isTerminating(pod) && !hasIdentity(set, pod, ordinal)) steps.push({ kind: 'repair', ordinal, pod });
  }

  const surplus = inOrder ? condemned[0]?.pod : undefined;
  if (surplus !== undefined) {
    // An unhealthy pod may go while it is the only one; else scaling down waits for the others.
    const othersAreUp = condemned.slice(1).every(({ pod }) => isUp(pod) && !isTerminating(pod));
    const mayGo = !isTerminating(surplus) && (isUp(surplus) || othersAreUp);
    return mayGo ? [...steps, { kind: 'delete', pod: surplus, why: 'scale' }] : steps;
  }
  if (steps.length > 0 && inOrder) return steps;
  return [...steps, ...updateSteps(input, byOrdinal, isUp)];
}

/** The pods, terminating or not, that must be gone before a set with the strategy Recreate creates any. */
export function podsToRecreate(set: StatefulSet, pods: readonly Pod[], updateRevision: string): readonly Pod[] {
  if (set.spec.updateStrategy?.type !== 'Recreate') return [];
  return pods.filter((pod) => revisionOfPod(pod) !== updateRevision);
}

const updatesByRolling = ({ spec }: StatefulSet): boolean =>
  (spec.updateStrategy?.type ?? 'RollingUpdate') === 'RollingUpdate';

/** Ordinals below the partition (or, without one, those that have not had their turn) stay at the current revision. */
function wantsCurrent({ set, currentReplicas }: PlanInput, ordinal: number): boolean {
  if (!updatesByRolling(set)) return false;
  const rolling = set.spec.updateStrategy?.rollingUpdate;
  const kept = rolling === undefined ? currentReplicas : (rolling.partition ?? 0);
  return ordinal < startOrdinal(set) + kept;
}

/** `maxUnavailable` counts only the ordinals from the partition up, and a percentage is a share of those. */
function updateSteps(
  { set, updateRevision }: PlanInput,
  byOrdinal: ReadonlyMap<number, Pod>,
  isUp: (pod: Pod) => boolean,
): StatefulSetStep[] {
  if (!updatesByRolling(set)) return [];
  const { partition = 0, maxUnavailable = 1 } = set.spec.updateStrategy?.rollingUpdate ?? {};
  const wanted = Math.max(0, (set.spec.replicas ?? 1) - partition);
  const active = [...byOrdinal]
    .filter(([ordinal, pod]) => ordinal >= startOrdinal(set) + partition && isPodActive(pod))
    .sort(([one], [other]) => other - one)
    .map(([, pod]) => pod);
  const unavailable = wanted - active.filter(isUp).length;
  const room = Math.max(1, scaledValue(maxUnavailable, wanted, false)) - unavailable;

  // Replacing a pod that is down already takes nothing more down, and may be what repairs it.
  const outdated = active.filter((pod) => revisionOfPod(pod) !== updateRevision);
  const replaced = [...outdated.filter((pod) => !isUp(pod)), ...outdated.filter(isUp).slice(0, Math.max(0, room))];
  return replaced.map((pod) => ({ kind: 'delete', pod, why: 'update' }));
}
