import { findCondition, isConditionTrue, isPodActive } from '../../apimachinery/conditions.ts';
import { nodeMatchesPod } from '../../apimachinery/node-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { repellingEffects, untoleratedTaint } from '../../apimachinery/taints.ts';
import type { ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, poddisruptionbudgets, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { selecting, specSelector } from '../../client/label-index.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { activeSets, replicasOf } from '../../controllers/deployment/rollout-limits.ts';
import { controlledBy, indexByController } from '../../controllers/workload/pod-index.ts';
import { inTimeSlicesIfLong } from '../../lib/time-slices.ts';
import { absenceOf, isOnlyDaemonSilent } from '../rules/node-loss.ts';
import { replacementReasonOf, whyNotReplaceable } from '../rules/pod-replacement.ts';
import { replacementLookups } from './lookups.ts';
import { hasReturned, recordAbsences, wasCreatedInAbsence, writeAbsence } from './node-absence.ts';
import { writeRequest } from './requests.ts';

/** How long nothing moves after a node's return. */
const steadyMs = 60_000;
/** Between the end of one move and the start of the next, in the whole cluster. */
const pauseMs = 10_000;
/** How long the remaining moves wait for a rollout or a budget. */
const patienceMs = 15 * 60_000;
const key = 'respread';

interface Move {
  readonly set: ReplicaSet;
  readonly pod: Pod;
}

/** After a node's return, replaces the replicas that were crowded onto other nodes meanwhile, one at a time. */
export function startRespreadController(context: ControllerContext): void {
  if (!context.settings.fastFailover) return;
  recordAbsences(context);

  const { clock } = context;
  const lookups = replacementLookups(context);
  const queue = context.reconciler(key, 1, respread);
  /** The UIDs of the pods that were asked to move. If one is still there, its set is left alone. */
  const asked = new Set<string | undefined>();
  let nextMoveAt = 0;

  const nodeInformer = context.watch<Node>(nodes, { onAdd: (node) => onNode(node), onUpdate: onNode });
  const podInformer = context.watch(pods, {
    onUpdate: () => {
      if (podInformer.lister.countByIndex(key, 'Respread') > 0) queue.add(key);
    },
  });
  const setInformer = context.informer(replicasets);
  const budgetInformer = context.informer(poddisruptionbudgets);
  podInformer.addIndex(key, (pod) => (replacementReasonOf(pod) === 'Respread' && isPodActive(pod) ? ['Respread'] : []));
  indexByController(podInformer);
  indexByController(setInformer);

  const podsOf = (set: ReplicaSet): Pod[] => controlledBy(podInformer, set.metadata.uid ?? '').filter(isPodActive);

  function onNode(node: Node, old?: Node): void {
    if (!hasReturned(node) || (old && absenceOf(old) === absenceOf(node))) return;
    nextMoveAt = clock.elapsed() + steadyMs;
    queue.add(key);
  }

  async function respread(): Promise<void> {
    for (const pod of podInformer.lister.byIndex(key, 'Respread')) {
      asked.add(pod.metadata.uid);
      nextMoveAt = Math.max(nextMoveAt, clock.elapsed() + pauseMs);
      if (isInVain(pod))
        await writeRequest(context, pod, undefined, 'The pod stays, because its replacement got no emptier node');
    }
    const allNodes = nodeInformer.lister.list();
    const returned = allNodes.filter(hasReturned);
    if (returned.length === 0) return asked.clear();
    queue.addAfter(key, pauseMs);
    if (clock.elapsed() < nextMoveAt) return;

    const moves: Move[] = [];
    await inTimeSlicesIfLong(activeSets(setInformer.lister.list()), (set) => {
      const pod = crowdedPod(set, returned);
      if (pod !== undefined) moves.push({ set, pod });
    });
    // A node without its balsad keeps its last Service rules, and would not find a pod that has moved.
    const hasFrozenRules = allNodes.some(isOnlyDaemonSilent);
    const move = hasFrozenRules ? undefined : moves.find(mayStart);
    if (move !== undefined) {
      nextMoveAt = clock.elapsed() + pauseMs;
      await writeRequest(context, move.pod, 'Respread', 'Starting a replacement, to spread the replicas again');
      asked.add(move.pod.metadata.uid);
    } else if (moves.length === 0 || clock.elapsed() > nextMoveAt + patienceMs) {
      for (const node of returned) await writeAbsence(context, node, undefined);
    }
  }

  /** Returns a movable pod from the fullest node, if that has at least two more of the set's pods than a returned node. */
  function crowdedPod(set: ReplicaSet, returned: readonly Node[]): Pod | undefined {
    const replicas = podsOf(set);
    if (replicas.some(({ metadata }) => asked.has(metadata.uid))) return undefined;
    const countOn = counterByNode(replicas);
    const canMoveTo = (pod: Pod, node: Node): boolean =>
      countOn(pod.spec.nodeName) - countOn(keyOf(node)) >= 2 && wasCreatedInAbsence(pod, node) && suits(node, pod);

    return replicas
      .filter((pod) => returned.some((node) => canMoveTo(pod, node)))
      .sort((a, b) => countOn(b.spec.nodeName) - countOn(a.spec.nodeName))
      .find((pod) => whyNotReplaceable(pod, lookups, 'Respread') === undefined);
  }

  function mayStart({ set, pod }: Move): boolean {
    const isRollingOut = activeSets(controlledBy(setInformer, controllerOf(set)?.uid ?? '')).length > 1;
    const isSettled = [podsOf(set).length, set.status?.availableReplicas].every((count) => count === replicasOf(set));
    const budgets = selecting(budgetInformer, specSelector, pod);
    return isSettled && !isRollingOut && budgets.every(({ status }) => (status?.disruptionsAllowed ?? 0) > 0);
  }

  /** A quota may refuse the replacement, and the scheduler may find no node for it, or prefer one that is as crowded. */
  function isInVain(pod: Pod): boolean {
    const set = lookups.replicaSet(pod.metadata.namespace ?? '', controllerOf(pod)?.name ?? '');
    if (!set || isConditionTrue(set.status?.conditions, 'ReplicaFailure')) return true;
    const replicas = podsOf(set);
    if (replicas.length <= replicasOf(set)) return false;

    const createdAt = ({ metadata }: Pod): string => metadata.creationTimestamp ?? '';
    const { spec, status } = replicas.reduce((newest, one) => (createdAt(one) > createdAt(newest) ? one : newest));
    if (!spec.nodeName) return findCondition(status?.conditions, 'PodScheduled')?.reason === 'Unschedulable';
    const countOn = counterByNode(replicas);
    return countOn(spec.nodeName) >= countOn(pod.spec.nodeName);
  }
}

function counterByNode(replicas: readonly Pod[]): (nodeName: string | undefined) => number {
  const byNode = Map.groupBy(replicas, ({ spec }) => spec.nodeName);
  return (nodeName) => byNode.get(nodeName)?.length ?? 0;
}

function suits(node: Node, pod: Pod): boolean {
  const { affinity, tolerations } = pod.spec;
  // Pods that are drawn to other pods or to certain nodes may be together on purpose.
  const attractions = [
    affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution,
    affinity?.podAffinity?.preferredDuringSchedulingIgnoredDuringExecution,
    affinity?.nodeAffinity?.preferredDuringSchedulingIgnoredDuringExecution,
  ];
  if (attractions.some((terms) => terms?.length)) return false;
  return nodeMatchesPod(pod, node) && untoleratedTaint(node.spec?.taints, tolerations, repellingEffects) === undefined;
}
