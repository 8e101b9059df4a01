// compat(0.6.0): What that release, with the API of Kubernetes 1.36, would damage or get wrong. Its servers drop a field
// that they do not know whenever they write the object, also its status, and its controllers and kubelets never see it.
//
// A status is left out, because its writer reports it again. So are the new kinds: 0.6.0 leaves their keys in the store
// alone, and keeps an object whose owner is of a kind that it does not know.
import { type FieldType, schemaNamed } from '../codec/schema.ts';
import { isObject } from '../json-value.ts';
import { controllerOf } from '../owner-reference.ts';
import type { KubernetesObject, Resource } from '../resource.ts';

/** What a node of 0.6.0 reports. */
export const lastKubeletVersion = 'v1.36.0';

/** By definition, the fields that 0.6.0 does not know, or removes. */
const newFields: Readonly<Record<string, readonly string[]>> = {
  'apps.v1.DeploymentSpec': ['scheduling'],
  'batch.v1.JobSpec': ['scheduling'],
  'batch.v1.PodFailurePolicyRule': ['name'],
  'core.v1.ConfigMapVolumeSource': ['defaultUser'],
  'core.v1.Container': ['hostCgroupNamespace'],
  'core.v1.DownwardAPIVolumeFile': ['user'],
  'core.v1.DownwardAPIVolumeSource': ['defaultUser'],
  'core.v1.EmptyDirVolumeSource': ['mode'],
  'core.v1.EphemeralContainer': ['hostCgroupNamespace'],
  'core.v1.GRPCAction': ['mode'],
  'core.v1.HTTPGetAction': ['protocol'],
  'core.v1.KeyToPath': ['user'],
  'core.v1.NodeSpec': ['podPreemptionPolicy'],
  'core.v1.PodSpec': ['evictionResponders', 'podNetwork'],
  'core.v1.ProjectedVolumeSource': ['defaultUser'],
  'core.v1.SeccompProfile': ['oci'],
  'core.v1.SecretVolumeSource': ['defaultUser'],
  'core.v1.SecurityContext': ['cgroupOptions'],
  'core.v1.ServiceAccountTokenProjection': ['user'],
  'core.v1.VolumeMount': ['bindMountOptions'],
  'core.v1.VolumeProjection': ['clusterTrustBundle', 'podCertificate'],
  'resource.v1.ResourceSliceSpec': ['skipNodeOperations'],
};

/** Values that say what 0.6.0 does anyway. A pod that is imported from 1.38 has the first as a default. */
const oldValues: Readonly<Record<string, unknown>> = {
  'core.v1.HTTPGetAction.protocol': 'HTTP1',
  'core.v1.GRPCAction.mode': 'Plaintext',
};

/** Values of old fields. With one of these, 0.6.0 refuses each update, and its controller does something else. */
const newValues: Readonly<Record<string, unknown>> = {
  'apps.v1.StatefulSetUpdateStrategy.type': 'Recreate',
  'autoscaling.v1.HorizontalPodAutoscalerSpec.minReplicas': 0,
  'autoscaling.v2.HorizontalPodAutoscalerSpec.minReplicas': 0,
};

/** The resources whose spec can have any of them. */
export const resourcesWithNewerFields: readonly string[] = [
  'cronjobs.batch',
  'daemonsets.apps',
  'deployments.apps',
  'horizontalpodautoscalers.autoscaling',
  'jobs.batch',
  'nodes',
  'pods',
  'podtemplates',
  'replicasets.apps',
  'replicationcontrollers',
  'resourceslices.resource.k8s.io',
  'statefulsets.apps',
];

function* pathsIn(type: FieldType, value: unknown, path: string): Generator<string> {
  if (Array.isArray(type) && Array.isArray(value)) {
    for (const [index, item] of value.entries()) yield* pathsIn(type[0], item, `${path}[${index}]`);
    return;
  }
  if (typeof type !== 'string' || !type.startsWith('@') || !isObject(value)) return;

  const definition = type.slice('@io.k8s.api.'.length);
  for (const [name, { t }] of Object.entries(schemaNamed(type.slice(1)).fields ?? {})) {
    const field = value[name];
    if (field === undefined || name === 'status' || name === 'metadata') continue;
    const [at, id] = [path ? `${path}.${name}` : name, `${definition}.${name}`];
    if (field === newValues[id]) yield `${at}: ${field}`;
    else if (newFields[definition]?.includes(name) && field !== oldValues[id]) yield at;
    else yield* pathsIn(t, field, at);
  }
}

/** Such as `spec.volumes[0].emptyDir.mode`. */
export function newerFieldsOf({ definition }: Pick<Resource, 'definition'>, object: KubernetesObject): string[] {
  return [...pathsIn(`@${definition}`, object, '')];
}

/** Whether a built-in controller has made the object from a template, or a kubelet from a file. */
export function isFromTemplate({ kind }: Pick<Resource, 'kind'>, object: KubernetesObject): boolean {
  const { apiVersion = '' } = controllerOf(object) ?? {};
  return ['Pod', 'ReplicaSet', 'Job'].includes(kind) && ['v1', 'apps/v1', 'batch/v1'].includes(apiVersion);
}
