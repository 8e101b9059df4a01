import { isPodReady } from '../../apimachinery/conditions.ts';
import { equalJson } from '../../apimachinery/json-value.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import type { Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { pods, services } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { indexByLabel, mapSelector, selectedBy, selecting } from '../../client/label-index.ts';
import type { ControllerContext } from '../controller-context.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { podIpsOf } from './pod-endpoint.ts';

/** A Service without a selector has its endpoints from somebody else. */
export function hasSelector(service: Service): boolean {
  return Object.keys(service.spec?.selector ?? {}).length > 0;
}

/** Whether all that endpoints show of a pod, apart from its labels, is unchanged. */
function isSameEndpoint(pod: Pod, old: Pod): boolean {
  return (
    pod.status?.phase === old.status?.phase &&
    isPodReady(pod) === isPodReady(old) &&
    isTerminating(pod) === isTerminating(old) &&
    pod.spec?.nodeName === old.spec?.nodeName &&
    pod.spec?.hostname === old.spec?.hostname &&
    pod.spec?.subdomain === old.spec?.subdomain &&
    equalJson(pod.status?.podIPs ?? pod.status?.podIP, old.status?.podIPs ?? old.status?.podIP)
  );
}

export interface ServiceSources {
  readonly services: Informer<Service>;
  readonly pods: Informer<Pod>;
  podsOf(service: Service): Pod[];
  /** Queues the services that select the pod. */
  queueServicesOf(pod: Pod): void;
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
  return {
    services: serviceInformer,
    pods: podInformer,
    queueServicesOf,
    podsOf: (service) => selectedBy(podInformer, service.metadata.namespace, mapSelector(service)),
  };
}
