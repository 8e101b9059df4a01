import { isNodeReady, isPodActive, isPodReady } from '../../apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf, isControlledBy } from '../../apimachinery/owner-reference.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { selectedBy } from '../../client/label-index.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { indexPodsByNode } from '../../controllers/node/node-lifecycle.ts';
import { lastEndpointTest, markNotReady } from '../../controllers/node/pod-readiness.ts';
import { readFresh } from '../../controllers/node/read-fresh.ts';
import { asksForPatience, earlyReplacementOf } from '../rules/early-replacement.ts';
import { isAgreedDown, isSilent, nodeLossOf } from '../rules/node-loss.ts';
import {
  isBeingReplaced,
  type ReplacementReason,
  replacementReasonOf,
  whyNotReplaceable,
} from '../rules/pod-replacement.ts';
import { whyReplacementsDoNotFit } from '../rules/replacement-fit.ts';
import { replacementLookups } from './lookups.ts';
import { writeRequest } from './requests.ts';

/** A request for a planned replacement ends after this time, because its requester may have gone away. */
const requestLifetimeMs = 10 * 60_000;
/** A verdict from a snapshot or an earlier leader may be outdated. A live node renews its Lease within this time. */
const inheritedVerdictMs = 20_000;
const shutdownCheckMs = 1000;

/** Requests the replacement of a lost node's pods, and withdraws any request whose cause has ended. */
export function startFailoverController(context: ControllerContext, workers: number): void {
  const { clock, settings } = context;
  const replacesEarly = settings.fastFailover && !asksForPatience({ ...settings, ...settings.evictionLimits });
  const isLastEndpoint = lastEndpointTest(context);
  const lookups = replacementLookups(context);
  const queue = context.reconciler('pod_failover', workers, reconcile);
  /** By the pod's key. The time in the condition is from the requester's clock. */
  const requestEndsAt = new Map<string, number>();
  /** By the node's name. */
  const verdictCountsFrom = new Map<string, number>();

  const nodeInformer = context.watch(nodes, {
    onAdd: (node) => {
      if (nodeLossOf(node)) verdictCountsFrom.set(keyOf(node), clock.elapsed() + inheritedVerdictMs);
      queuePodsOn(node);
    },
    onUpdate: queuePodsOn,
    onDelete: (node) => verdictCountsFrom.delete(keyOf(node)),
  });
  const podInformer = context.watch(pods, {
    onAdd: queueIfConcerned,
    onUpdate: queueIfConcerned,
    onDelete: (pod) => requestEndsAt.delete(keyOf(pod)),
  });
  const podsOn = indexPodsByNode(podInformer);

  function queuePodsOn(node: Node): void {
    for (const pod of podsOn(keyOf(node))) queueIfConcerned(pod);
  }

  function queueIfConcerned(pod: Pod): void {
    const key = keyOf(pod);
    if (!isBeingReplaced(pod)) requestEndsAt.delete(key);
    else if (!requestEndsAt.has(key)) requestEndsAt.set(key, clock.elapsed() + requestLifetimeMs);

    const isOnLostNode = replacesEarly && isSilent(nodeInformer.lister.get(pod.spec?.nodeName ?? ''));
    if (requestEndsAt.has(key) || isOnLostNode) queue.add(key);
  }

  /** A node that shuts down asks for all its replicas, and waits until each is replaced or its request is withdrawn. */
  function canBeReplacedNow(pod: Pod): boolean {
    if (!settings.fastFailover || whyNotReplaceable(pod, lookups, 'NodeShutdown') !== undefined) return false;
    const { namespace = '' } = pod.metadata;
    const set = lookups.replicaSet(namespace, controllerOf(pod)!.name)!;
    const siblings = selectedBy(podInformer, namespace, labelSelectorMatcher(set.spec.selector));
    return whyReplacementsDoNotFit(siblings.filter((one) => isControlledBy(one, set))) === undefined;
  }

  function isStillWanted(reason: ReplacementReason, pod: Pod, node: Node): boolean {
    if (reason === 'NodeLost')
      return replacesEarly && (isSilent(node) || !isNodeReady(node)) && whyNotReplaceable(pod, lookups) === undefined;
    if (reason === 'NodeDrain' && !node.spec?.unschedulable) return false;
    if (reason === 'NodeShutdown' && (isNodeReady(node) || !canBeReplacedNow(pod))) return false;
    return clock.elapsed() < (requestEndsAt.get(keyOf(pod)) ?? Infinity);
  }

  /** Returns the next write for the pod, if it needs one. */
  function nextStep(pod: Pod, node: Node | undefined): (() => Promise<void>) | undefined {
    if (node === undefined) return undefined;
    const reason = replacementReasonOf(pod);
    const when = replacesEarly ? earlyReplacementOf(pod, node, lookups).when : 'never';
    const isDead = isAgreedDown(node);
    if (when !== 'never' && isDead && isPodReady(pod) && !isLastEndpoint(pod)) return () => markNotReady(context, pod);
    if (when === 'now' && reason !== 'NodeLost') {
      const cause = isDead ? 'is unreachable' : 'has stopped reporting';
      return () =>
        writeRequest(context, pod, 'NodeLost', `Starting a replacement, because node ${keyOf(node)} ${cause}`);
    }
    if (reason === undefined || isStillWanted(reason, pod, node)) return undefined;
    return () => writeRequest(context, pod, undefined, `The pod stays, because the ${reason} request has ended`);
  }

  async function reconcile(key: string): Promise<void> {
    const pod = podInformer.lister.get(key);
    if (pod === undefined || !isPodActive(pod)) return;
    const name = pod.spec.nodeName ?? '';
    const doubtMs = (verdictCountsFrom.get(name) ?? 0) - clock.elapsed();
    if (doubtMs > 0) return queue.addAfter(key, doubtMs);

    const leftMs = (requestEndsAt.get(key) ?? 0) - clock.elapsed();
    if (leftMs > 0) queue.addAfter(key, replacementReasonOf(pod) === 'NodeShutdown' ? shutdownCheckMs : leftMs);
    if (nextStep(pod, nodeInformer.lister.get(name)) === undefined) return;
    // The cache may lack the node's return, or the cordon that came just before a drain's request.
    await nextStep(pod, await readFresh(context.client, nodes, { name }))?.();
  }
}
