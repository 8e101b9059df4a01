import { isTooLate } from '../../apimachinery/api-error.ts';
import { isNodeReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { forceDeletePod, nodeIsGone } from '../../client/force-delete-pod.ts';
import { fairSurplus } from '../../lib/fair-surplus.ts';
import { runningTime } from '../../lib/running-time.ts';
import { inTimeSlicesIfLong } from '../../lib/time-slices.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey } from '../object-key.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { readFresh } from './read-fresh.ts';

const periodMs = 20_000;
/** A node must be missing for this long before its pods are taken for lost: caches and names come and go. */
const quarantineMs = 40_000;
const outOfServiceTaint = 'node.kubernetes.io/out-of-service';
const key = 'collect';

/** An administrator has said that the node is off for good. */
function isOutOfService(node: Node | undefined): boolean {
  const isTainted = node?.spec?.taints?.some((taint) => taint.key === outOfServiceTaint) === true;
  return isTainted && !isNodeReady(node);
}

const sizes = new WeakMap<Pod, number>();

/** As the storage limit counts an object, at most. */
function storedBytesOf(pod: Pod): number {
  return sizes.getOrInsertComputed(pod, () => Buffer.byteLength(JSON.stringify(pod)) + 1024);
}

/** Evicted pods first, and then the oldest. */
async function inOrderOfDeletion(finished: readonly Pod[]): Promise<Pod[]> {
  const ranked: { readonly pod: Pod; readonly rank: string }[] = [];
  await inTimeSlicesIfLong(finished, (pod) => {
    const { creationTimestamp, namespace, name = '' } = pod.metadata;
    const rank = [pod.status?.reason === 'Evicted' ? 0 : 1, creationTimestamp, joinKey(namespace, name)].join(' ');
    ranked.push({ pod, rank });
  });
  return ranked.sort((a, b) => (a.rank < b.rank ? -1 : 1)).map(({ pod }) => pod);
}

/** Returns the pods that must go for the rest to fit into `maxBytes`. `finished` is in the order in which they may go. */
async function beyondBytes(finished: readonly Pod[], maxBytes: number): Promise<Pod[]> {
  if (maxBytes === Number.POSITIVE_INFINITY) return [];
  let bytes = 0;
  await inTimeSlicesIfLong(finished, (pod) => {
    bytes += storedBytesOf(pod);
  });
  if (bytes <= maxBytes) return [];
  return fairSurplus(finished, bytes - maxBytes, (pod) => pod.metadata.namespace ?? '', storedBytesOf);
}

/** Deletes pods that no kubelet will ever delete: finished ones beyond their number or bytes, and those whose node is gone. */
export function startPodGarbageCollector(context: ControllerContext): void {
  const podInformer = context.informer(pods);
  const nodeInformer = context.informer(nodes);
  const missingSince = new Map<string, number>();
  const nowMs = runningTime(context.clock, periodMs);
  const readNode = (name: string): Promise<Node | undefined> => readFresh(context.client, nodes, { name });
  const queue = context.reconciler('pod_gc', 1, async () => {
    queue.addAfter(key, periodMs);
    const all = await candidates();
    await collectFinished(all);
    await collectOutOfService(all);
    await collectOrphans(all);
    await collectUnscheduled(all);
  });
  queue.add(key);

  /** The pods that one of the rules below may apply to: in a large cluster, few. */
  async function candidates(): Promise<Pod[]> {
    const found: Pod[] = [];
    await inTimeSlicesIfLong(podInformer.lister.list(), (pod) => {
      const nodeName = pod.spec?.nodeName ?? '';
      const lacksNode = nodeName !== '' && nodeInformer.lister.get(nodeName) === undefined;
      if (lacksNode || isPodTerminal(pod) || isTerminating(pod)) found.push(pod);
    });
    return found;
  }

  async function collectFinished(all: readonly Pod[]): Promise<void> {
    const threshold = context.settings.terminatedPodThreshold;
    if (threshold <= 0) return;
    const finished = await inOrderOfDeletion(all.filter(isPodTerminal));
    const tooMany = finished.splice(0, Math.max(0, finished.length - threshold));
    const tooLarge = await beyondBytes(finished, context.settings.terminatedPodBytes);
    for (const pod of [...tooMany, ...tooLarge]) await remove(pod, undefined);
  }

  async function collectOutOfService(all: readonly Pod[]): Promise<void> {
    for (const pod of all.filter(isTerminating)) {
      const name = pod.spec?.nodeName ?? '';
      if (isOutOfService(nodeInformer.lister.get(name)) && isOutOfService(await readNode(name)))
        await remove(pod, undefined);
    }
  }

  async function collectOrphans(all: readonly Pod[]): Promise<void> {
    const now = nowMs();
    const missing = new Set<string>();
    for (const pod of all) {
      const name = pod.spec?.nodeName ?? '';
      if (name !== '' && nodeInformer.lister.get(name) === undefined) missing.add(name);
    }
    for (const name of missingSince.keys()) if (!missing.has(name)) missingSince.delete(name);
    for (const name of missing) if (!missingSince.has(name)) missingSince.set(name, now);
    for (const pod of all) {
      const name = pod.spec?.nodeName ?? '';
      const isDue = now - (missingSince.get(name) ?? now) >= quarantineMs;
      if (isDue && (await readNode(name)) === undefined) await remove(pod, nodeIsGone);
    }
  }

  async function collectUnscheduled(all: readonly Pod[]): Promise<void> {
    for (const pod of all) {
      if (isTerminating(pod) && (pod.spec?.nodeName ?? '') === '') await remove(pod, undefined);
    }
  }

  async function remove(pod: Pod, disruption: string | undefined): Promise<void> {
    try {
      await forceDeletePod(context.client, pod, context.now(), disruption);
    } catch (error) {
      if (isTooLate(error)) return;
      context.logger.warn(
        { err: error, namespace: pod.metadata.namespace, name: pod.metadata.name },
        'cannot delete pod',
      );
    }
  }
}
