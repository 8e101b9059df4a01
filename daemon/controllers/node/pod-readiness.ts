// A silent kubelet cannot take its pods out of service, so the leader does.
import { isTooLate } from '../../apimachinery/api-error.ts';
import { isPodActive, isPodReady } from '../../apimachinery/conditions.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { mapSelector, selectedBy, selecting } from '../../client/label-index.ts';
import { isSilent } from '../../node-loss/rules/node-loss.ts';
import type { ControllerContext } from '../controller-context.ts';

/** Does nothing if the pod has changed since it was read. */
export async function markNotReady(context: ControllerContext, pod: Pod, reason?: string): Promise<void> {
  const transition = isPodReady(pod) && { lastTransitionTime: formatTime(context.now()) };
  const conditions = (pod.status?.conditions ?? []).map((condition) =>
    condition.type === 'Ready' ? { ...condition, status: 'False', reason, ...transition } : condition,
  );
  try {
    await context.client.update(pods, { ...pod, status: { ...pod.status, conditions } }, { subresource: 'status' });
    context.event(pods, pod, 'Warning', 'NodeNotReady', 'Node is not ready');
  } catch (error) {
    if (!isTooLate(error)) throw error;
  }
}

function canTakeOver(other: Pod, pod: Pod, nodeInformer: Informer<Node>): boolean {
  const node = nodeInformer.lister.get(other.spec.nodeName ?? '');
  const isReporting = node !== undefined && !isSilent(node);
  return other.spec.nodeName !== pod.spec.nodeName && isReporting && isPodActive(other) && isPodReady(other);
}

/** Returns a test for whether one of a pod's Services has no Ready pod on a node that still reports. */
export function lastEndpointTest(context: ControllerContext): (pod: Pod) => boolean {
  const serviceInformer = context.informer(services);
  const podInformer = context.informer(pods);
  const nodeInformer = context.informer(nodes);

  return (pod) =>
    selecting(serviceInformer, mapSelector, pod).some((service) => {
      const selected = selectedBy(podInformer, pod.metadata.namespace, mapSelector(service));
      return !selected.some((other) => canTakeOver(other, pod, nodeInformer));
    });
}
