import { isPodReady } from '../../apimachinery/conditions.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { indexByLabel, mapSelector, selectedBy, selecting } from '../../client/label-index.ts';
import { fastFailoverChoiceOf } from '../../node-loss/rules/fast-failover-annotation.ts';
import { isPresumedServing, isSuspectedDown } from '../../node-loss/rules/node-loss.ts';
import type { ControllerContext } from '../controller-context.ts';
import { indexPodsByNode } from '../node/node-lifecycle.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { podIpsOf } from './pod-endpoint.ts';
import { withLastEndpointsReady, withUnreachableUnready } from './unreachable-endpoints.ts';

/** A Service without a selector has its endpoints from somebody else. */
export function hasSelector(service: Service): boolean {
  return Object.keys(service.spec?.selector ?? {}).length > 0;
}

/** Whether all that endpoints show of a pod, apart from its labels, is unchanged. */
function isSameEndpoint(pod: Pod, old: Pod): boolean {
  return (
    pod.status?.phase === old.status?.phase &&
    isPodReady(pod) === isPodReady(old) &&
    isPresumedServing(pod) === isPresumedServing(old) &&
    isTerminating(pod) === isTerminating(old) &&
    fastFailoverChoiceOf(pod) === fastFailoverChoiceOf(old) &&
    pod.spec?.nodeName === old.spec?.nodeName &&
    pod.spec?.hostname === old.spec?.hostname &&
    pod.spec?.subdomain === old.spec?.subdomain &&
    equalJson(pod.status?.podIPs ?? pod.status?.podIP, old.status?.podIPs ?? old.status?.podIP)
  );
}

export interface ServiceSources {
  readonly services: Informer<Service>;
  /** The pods that the Service selects. Each is shown as Ready if the Service's clients are to use it. */
  podsOf(service: Service): Pod[];
  /** Queues the Services that select a pod of the node. */
  queueServicesOn(nodeName: string): void;
}

/** Calls `queue` with the key of every Service whose endpoints may have changed. */
export function watchServices(context: ControllerContext, queue: (key: string) => void): ServiceSources {
  const enqueue = (service: Service): void => queue(keyOf(service));
  const serviceInformer = context.watch(services, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });
  const queueServicesOf = (...states: Pod[]): void => {
    for (const pod of states) for (const service of selecting(serviceInformer, mapSelector, pod)) enqueue(service);
  };
  const podInformer = context.watch(pods, {
    // A pod without an address is in no endpoints.
    onAdd: (pod) => {
      if (podIpsOf(pod).length > 0) queueServicesOf(pod);
    },
    onUpdate: (pod, old) => {
      if (podIpsOf(pod).length === 0 && podIpsOf(old).length === 0) return;
      if (!equalJson(pod.metadata.labels, old.metadata.labels)) queueServicesOf(pod, old);
      else if (!isSameEndpoint(pod, old)) queueServicesOf(pod);
    },
    onDelete: (pod) => queueServicesOf(pod),
  });
  indexByLabel(podInformer);

  const podsOn = indexPodsByNode(podInformer);
  const queueServicesOn = (nodeName: string): void => queueServicesOf(...podsOn(nodeName));
  const { fastFailover, suspectedNodes } = context.settings;
  context.onStop(suspectedNodes.onChange(queueServicesOn));
  const nodeInformer = context.watch(nodes, {
    onUpdate: (node, old) => {
      if (isSuspectedDown(node) !== isSuspectedDown(old)) queueServicesOn(keyOf(node));
    },
  });
  const isUnreachable = ({ spec: { nodeName = '' } }: Pod): boolean => {
    const node = nodeInformer.lister.get(nodeName);
    return suspectedNodes.has(nodeName) || (node !== undefined && isSuspectedDown(node));
  };

  return {
    services: serviceInformer,
    queueServicesOn,
    podsOf(service) {
      const selected = selectedBy(podInformer, service.metadata.namespace, mapSelector(service));
      if (!fastFailover) return selected;
      return withUnreachableUnready(service, withLastEndpointsReady(selected, isUnreachable), isUnreachable);
    },
  };
}
