import { referencesOf } from './pod-references.ts';
import type { Pod, Volume } from './types/core-v1.ts';

export const mirrorAnnotation = 'kubernetes.io/config.mirror';

export const isMirrorPod = ({ metadata }: Pod): boolean => metadata?.annotations?.[mirrorAnnotation] !== undefined;

/** The mirror pods that `--strict-namespaces` refuses. */
export const isForeignMirrorPod = (pod: Pod): boolean => isMirrorPod(pod) && pod.metadata.namespace !== 'kube-system';

/**
 * The volume types that refer to no API object, unless they have a `secretRef`. A type that is not
 * listed is assumed to refer to one.
 */
const selfContained: ReadonlySet<string> = new Set(
  `awsElasticBlockStore azureDisk cephfs cinder downwardAPI emptyDir fc flexVolume flocker gcePersistentDisk gitRepo hostPath
  image iscsi nfs photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos vsphereVolume`.split(/\s+/),
);

/** For the volume types and projected sources that refer to API objects, the words that name those objects in an error message. */
const referredBy: ReadonlyMap<string, string> = new Map([
  ['csi', 'csidrivers (via CSI volumes)'],
  ['glusterfs', 'endpoints (via glusterFS volumes)'],
  ['persistentVolumeClaim', 'persistentvolumeclaims'],
  ['ephemeral', 'persistentvolumeclaims (via ephemeral volumes)'],
  ['serviceAccountToken', 'serviceaccounts (via projected volumes)'],
  ['clusterTrustBundle', 'clustertrustbundles'],
  ['podCertificate', 'podcertificates'],
]);

const refersTo = (pod: Pod, resource: string): boolean =>
  referencesOf(pod).some((reference) => reference.startsWith(`${resource} `));

/**
 * Whether the pod refers to any Secret. `referencesOf` omits the volume types that Balsa's kubelet does
 * not mount, so those are checked here.
 */
export function refersToSecrets(pod: Pod): boolean {
  const hasSecret = ({ azureFile, cephfs, cinder, flexVolume, iscsi, rbd, scaleIO, storageos }: Volume) =>
    azureFile?.secretName ||
    [cephfs, cinder, flexVolume, iscsi, rbd, scaleIO, storageos].some((source) => source?.secretRef?.name);
  return refersTo(pod, 'secrets') || (pod.spec.volumes ?? []).some(hasSecret);
}

/**
 * Returns the first kind of API object that the pod refers to, or undefined. Static pods and their
 * mirror pods are not allowed to refer to any.
 */
export function apiReferenceOf(pod: Pod): string | undefined {
  const { serviceAccountName, resourceClaims = [], volumes = [] } = pod.spec;
  if (serviceAccountName) return 'serviceaccounts';
  if (refersToSecrets(pod)) return 'secrets';
  if (refersTo(pod, 'configmaps')) return 'configmaps';
  if (resourceClaims.length > 0) return 'resourceclaims';
  const type = volumes
    .flatMap(({ name: _name, projected, ...source }) => [source, ...(projected?.sources ?? [])])
    .flatMap((source) => Object.keys(source))
    .find((each) => !selfContained.has(each));
  return type && (referredBy.get(type) ?? `API objects (via ${type} volumes)`);
}
