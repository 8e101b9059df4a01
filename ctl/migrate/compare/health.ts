// The objects that were ready in the old cluster, and are not in the new one.
import { type AnyCondition, isConditionTrue } from '../../../daemon/apimachinery/conditions.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { DaemonSet, Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { PersistentVolumeClaim, Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { resourceName } from '../../../daemon/client/resource-path.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import type { ResourceType } from '../export-file.ts';

interface Measure {
  /** The thing that is counted, such as `ready pods`. Without a unit, the count is 0 or 1. */
  readonly unit?: string;
  count(object: never): number;
}

const condition = (type: string): Measure => ({
  count: ({ status }: { status?: { conditions?: AnyCondition[] } }) =>
    Number(Array.isArray(status?.conditions) && isConditionTrue(status.conditions.filter(Boolean), type)),
});
const replicas: Measure = { unit: 'ready pods', count: ({ status }: Deployment) => status?.readyReplicas ?? 0 };
const unlessControlled = (measure: Measure): Measure => ({
  ...measure,
  count: (object: KubernetesObject) => (controllerOf(object) === undefined ? measure.count(object as never) : 0),
});

/** How readiness is measured, by resource. A resource that is not listed is measured by its condition Ready. */
const measures: Readonly<Record<string, Measure>> = {
  'deployments.apps': replicas,
  'statefulsets.apps': replicas,
  replicationcontrollers: replicas,
  'replicasets.apps': unlessControlled(replicas),
  'daemonsets.apps': { unit: 'ready pods', count: ({ status }: DaemonSet) => status?.numberReady ?? 0 },
  pods: {
    count: (pod: Pod) =>
      /^(ReplicaSet|StatefulSet|DaemonSet|ReplicationController|Job)$/.test(controllerOf(pod)?.kind ?? '') ||
      (pod.spec.restartPolicy ?? 'Always') !== 'Always'
        ? 0
        : condition('Ready').count(pod as never),
  },
  persistentvolumeclaims: { count: ({ status }: PersistentVolumeClaim) => Number(status?.phase === 'Bound') },
  services: {
    unit: 'external address',
    count: ({ status }: Service) => Math.min(1, status?.loadBalancer?.ingress?.length ?? 0),
  },
  'apiservices.apiregistration.k8s.io': condition('Available'),
  'gateways.gateway.networking.k8s.io': condition('Programmed'),
};

const measureOf = (type: ResourceType): Measure => own(measures, resourceName(type)) ?? condition('Ready');

export const wasReady = (type: ResourceType, old: KubernetesObject): boolean => measureOf(type).count(old as never) > 0;

/**
 * Describes how the object `now` is less ready than it was in the old cluster, or returns undefined if
 * it is not. For a DaemonSet, `missingNodes` is the number of its old nodes that have no counterpart in
 * the new cluster, so that fewer pods are expected.
 */
export function healthLost(
  type: ResourceType,
  old: KubernetesObject,
  now: KubernetesObject,
  missingNodes: number,
): string | undefined {
  const { unit, count } = measureOf(type);
  const [before, found] = [count(old as never), count(now as never)];
  // An autoscaler may want fewer pods by now.
  const wanted = type.kind === 'DaemonSet' ? before - missingNodes : ((now as Deployment).spec?.replicas ?? before);
  if (found >= before || found >= wanted) return undefined;
  return unit === undefined ? 'was ready, and is not' : `had ${before} ${unit}, and has ${found}`;
}
