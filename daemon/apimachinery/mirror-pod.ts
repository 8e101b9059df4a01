import { referencesOf } from './pod-references.ts';
import type { Pod, Volume } from './types/core-v1.ts';

export const mirrorAnnotation = 'kubernetes.io/config.mirror';

export const isMirrorPod = ({ metadata }: Pod): boolean => metadata?.annotations?.[mirrorAnnotation] !== undefined;

/** Volume types that need nothing of the API, unless they have a `secretRef`. A type that is not listed is taken to need it. */
const selfContained: ReadonlySet<string> = new Set(
  `awsElasticBlockStore azureDisk cephfs cinder downwardAPI emptyDir fc flexVolume flocker gcePersistentDisk gitRepo hostPath
  image iscsi nfs photonPersistentDisk portworxVolume quobyte rbd scaleIO storageos vsphereVolume`.split(/\s+/),
);

/** How refusals name the objects behind the other volume types and projected sources. */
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

/** Includes the Secrets of volume types that Balsa's kubelet does not mount, which `referencesOf` leaves out. */
export function refersToSecrets(pod: Pod): boolean {
  const hasSecret = ({ azureFile, cephfs, cinder, flexVolume, iscsi, rbd, scaleIO, storageos }: Volume) =>
    azureFile?.secretName ||
    [cephfs, cinder, flexVolume, iscsi, rbd, scaleIO, storageos].some((source) => source?.secretRef?.name);
  return refersTo(pod, 'secrets') || (pod.spec.volumes ?? []).some(hasSecret);
}

/** Names the API objects that a pod refers to. A static pod and its mirror may refer to none. */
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
