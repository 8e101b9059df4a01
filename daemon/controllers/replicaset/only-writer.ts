// Whether the pod of a ReplicaSet or ReplicationController waits for its predecessor.
import {
  allowsOnePod,
  deploymentOf,
  needsOneWriter,
  type WorkloadLookups,
} from '../../apimachinery/balsa/run-twice.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { ReplicaSet } from '../../apimachinery/types/apps-v1.ts';
import type { PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';
import { hasData } from '../../apimachinery/written-volumes.ts';

/** Returns the name of the set's workload if that has one replica, which must be alone with its data. */
export function onlyWriterOf(
  set: KubernetesObject,
  replicas: number,
  template: PodTemplateSpec | undefined,
  lookups: WorkloadLookups,
): string | undefined {
  if (controllerOf(set) === undefined)
    return replicas <= 1 && needsOneWriter(template) ? set.metadata?.name : undefined;

  const deployment = deploymentOf(set as ReplicaSet, lookups);
  return deployment && allowsOnePod(deployment) && hasData(template?.spec) ? deployment.metadata.name : undefined;
}
