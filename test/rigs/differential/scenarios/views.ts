// What is compared of each kind: all that a controller or the scheduler may write.

import type { KubernetesObject } from '../../../../daemon/apimachinery/resource.ts';
import type { Node, Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../../daemon/apimachinery/types/resources.ts';
import type { Scenario } from './scenario.ts';

/** What controllers create for other objects. */
export const alwaysCompared = [
  resources.pods,
  resources.replicasets,
  resources.controllerrevisions,
  resources.jobs,
  resources.persistentvolumeclaims,
  resources.persistentvolumes,
  resources.volumeattachments,
  resources.resourceclaims,
];

/** Events, as `<reason>: <message>`, that depend on which of two writers comes first. */
export const ignoredEvents: readonly RegExp[] = [
  // Only Balsa reports a long wait, and only if the step takes that long.
  /^Waiting: Waiting for a volume /,
  /^FailedScheduling:/,
  /^CIDRAssignmentFailed:/,
  /the object has been modified|already exists|Precondition failed/,
  /^(FailedDelete|FailedUpdate):.* not found/,
];

/** Fields that count writes. */
const ignoredFields = new Set(['resourceVersion']);

type Fields = KubernetesObject & { spec?: Record<string, unknown>; status?: Record<string, unknown> };

const statusOnly = ({ status }: Fields) => ({ status });
const replicasAndStatus = ({ spec, status }: Fields) => ({ spec: { replicas: spec?.['replicas'] }, status });

/** All but the metadata, for kinds that are not compared whole. */
const views: Readonly<Record<string, (object: never, scenario: Scenario) => object>> = {
  Pod: ({ spec, status }: Pod, { comparesNodeNames }) => ({
    image: spec.containers[0]?.image,
    node: comparesNodeNames ? spec.nodeName : spec.nodeName && 'any',
    phase: status?.phase,
    nominatedNodeName: status?.nominatedNodeName,
    resourceClaimStatuses: status?.resourceClaimStatuses,
    conditions: status?.conditions
      ?.filter(({ type }) => type !== 'PodScheduled' || !spec.nodeName)
      // The message is of the last attempt, which other pods may have raced with.
      .map((one) => (one.type === 'PodScheduled' && !comparesNodeNames ? { ...one, message: undefined } : one)),
  }),
  Node: ({ spec, status }: Node) => ({
    taints: spec?.taints,
    // Several workers hand them out, in any order.
    podCIDRs: spec?.podCIDRs?.map((cidr) => cidr.replace(/\d+\.0\//, '*.0/')),
    conditions: status?.conditions,
    volumesAttached: status?.volumesAttached,
  }),
  Deployment: replicasAndStatus,
  ReplicaSet: replicasAndStatus,
  ReplicationController: replicasAndStatus,
  StatefulSet: replicasAndStatus,
  DaemonSet: statusOnly,
  ControllerRevision: ({ revision }: { revision: number }) => ({ revision }),
  Job: statusOnly,
  CronJob: statusOnly,
  HorizontalPodAutoscaler: statusOnly,
  PodDisruptionBudget: statusOnly,
  ResourceQuota: statusOnly,
  Service: statusOnly,
  CustomResourceDefinition: () => ({}),
  APIService: () => ({}),
};

export function viewOf(object: KubernetesObject, scenario: Scenario): unknown {
  const { apiVersion: _apiVersion, kind = '', metadata = {}, ...whole } = object;
  const view = {
    labels: metadata.labels,
    annotations: metadata.annotations,
    finalizers: metadata.finalizers,
    terminating: metadata.deletionTimestamp && true,
    owners: metadata.ownerReferences?.map(
      (owner) =>
        `${owner.kind} ${owner.name}${owner.controller ? ' controls' : ''}${owner.blockOwnerDeletion ? ' blocks' : ''}`,
    ),
    ...(views[kind]?.(object as never, scenario) ?? whole),
  };
  const withoutCounts = (key: string, value: unknown): unknown => {
    if (key === 'observedGeneration') return value === metadata.generation ? 'current' : 'behind';
    return ignoredFields.has(key) ? undefined : value;
  };
  return JSON.parse(JSON.stringify(view, withoutCounts));
}
