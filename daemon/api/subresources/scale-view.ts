import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Scale } from '../../apimachinery/types/autoscaling-v1.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { noSuchResource } from '../status-errors.ts';

export const scaleKind = {
  group: 'autoscaling',
  version: 'v1',
  kind: 'Scale',
  definition: 'io.k8s.api.autoscaling.v1.Scale',
};

/** Stands for replicas that are not there: no one asks for so many. */
export const noReplicas = -(2 ** 31);

/** An object as its `scale` subresource shows it. */
export function scaleOf(row: ResourceDescriptor, object: KubernetesObject): Scale {
  const { scale } = row;
  if (scale === undefined) throw noSuchResource();
  const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata ?? {};
  const replicas = scale.replicas(object) ?? noReplicas;
  const selector = scale.selector(object);
  return {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
    spec: replicas === 0 ? {} : { replicas },
    status: { replicas: scale.statusReplicas(object), ...(selector === '' ? {} : { selector }) },
  };
}
