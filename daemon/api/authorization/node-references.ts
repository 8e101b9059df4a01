import { isMirrorPod } from '../../apimachinery/mirror-pod.ts';
import { hasSameReferences, referencesOf } from '../../apimachinery/pod-references.ts';
import type { PodCertificateRequest } from '../../apimachinery/types/certificates-v1.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../apimachinery/types/core-v1.ts';
import type { ResourceSlice } from '../../apimachinery/types/resource-v1.ts';
import type { VolumeAttachment } from '../../apimachinery/types/storage-v1.ts';
import { inTimeSlicesIfLong } from '../../lib/time-slices.ts';
import { localPathOf } from '../../volumes/directories/rules/volume.ts';
import { operationOf } from '../../volumes/operations/rules/operation.ts';
import { hasAnyCopyOn, mayReadSecret, volumeOfSecret } from '../../volumes/replication/rules/node-rights.ts';
import type { CacheEvent, ResourceCache } from '../watchcache/resource-cache.ts';

/** Secrets that a node needs to mount a volume, as `secrets namespace/name`. */
function secretsOf({ spec }: PersistentVolume): string[] {
  const { csi, azureFile, cephfs, rbd, iscsi, flexVolume, scaleIO, storageos } = spec;
  const home = spec.claimRef?.namespace ?? '';
  return [
    csi?.nodePublishSecretRef,
    csi?.nodeStageSecretRef,
    csi?.nodeExpandSecretRef,
    azureFile && { name: azureFile.secretName, namespace: azureFile.secretNamespace },
    ...[cephfs, rbd, iscsi, flexVolume, scaleIO, storageos].map((source) => source?.secretRef),
  ].flatMap((secret) => (secret?.name ? [`secrets ${secret.namespace || home}/${secret.name}`] : []));
}

/** Where the objects are that nodes have to do with; by plural. */
export type CacheOf = (group: string, resource: string) => ResourceCache;

/** Node, then reference, then the number of its pods that hold it. */
type Counts = Map<string, Map<string, number>>;

/** Which objects a node has to do with: those its pods refer to, the volumes behind their claims, and what names the node. */
export class NodeReferences {
  /** Resolves when the pods that were there at first are counted. */
  readonly loaded: Promise<void>;
  #byNode: Counts;
  /** Where changes are counted. It takes the place of `#byNode` once it has all pods; until then a count may be negative. */
  #latest: Counts = new Map();
  readonly #cacheOf: CacheOf;
  readonly #pods: ResourceCache;

  constructor(cacheOf: CacheOf) {
    this.#cacheOf = cacheOf;
    this.#pods = cacheOf('', 'pods');
    this.#pods.subscribe((events) => this.#onPods(events));
    this.#pods.onReset(() => void this.#load());
    this.loaded = this.#load();
    this.#byNode = this.#latest;
  }

  has(node: string, resource: string, namespace: string, name: string, subresource = ''): boolean {
    switch (resource) {
      case 'persistentvolumes': {
        const volume = this.#cacheOf('', resource).get(name)?.object as PersistentVolume | undefined;
        if (volume === undefined) return false;
        const keepsIt = localPathOf(volume)?.node === node || hasAnyCopyOn(volume, node);
        const { source, target } = operationOf(volume) ?? {};
        const takesPart = source?.node === node || target?.node === node;
        return keepsIt || (subresource !== 'status' && (takesPart || this.#holdsVolume(node, volume)));
      }
      case 'volumeattachments': {
        const attachment = this.#cacheOf('storage.k8s.io', resource).get(name)?.object as VolumeAttachment | undefined;
        return attachment?.spec.nodeName === node;
      }
      case 'resourceslices': {
        const slice = this.#cacheOf('resource.k8s.io', resource).get(name)?.object as ResourceSlice | undefined;
        return slice?.spec.nodeName === node;
      }
      case 'podcertificaterequests': {
        const request = this.#cacheOf('certificates.k8s.io', resource).get(`${namespace}/${name}`)?.object;
        return (request as PodCertificateRequest | undefined)?.spec.nodeName === node;
      }
      default: {
        const reference = `${resource} ${namespace}/${name}`;
        if (this.#isHeld(node, reference)) return true;
        return (
          resource === 'secrets' && (this.#opensVolume(node, reference) || this.#connectsCopies(node, namespace, name))
        );
      }
    }
  }

  #isHeld(node: string, reference: string): boolean {
    return (this.#byNode.get(node)?.get(reference) ?? 0) > 0;
  }

  #holdsVolume(node: string, volume: PersistentVolume): boolean {
    const claim = volume.spec.claimRef;
    return claim !== undefined && this.#isHeld(node, `persistentvolumeclaims ${claim.namespace}/${claim.name}`);
  }

  /** Whether a volume that a pod of the node claims needs the secret. */
  #opensVolume(node: string, secret: string): boolean {
    const prefix = 'persistentvolumeclaims ';
    for (const [reference, count] of this.#byNode.get(node) ?? []) {
      if (count <= 0 || !reference.startsWith(prefix)) continue;
      const claim = this.#cacheOf('', 'persistentvolumeclaims').get(reference.slice(prefix.length))?.object;
      const volumeName = (claim as PersistentVolumeClaim | undefined)?.spec.volumeName ?? '';
      const volume = this.#cacheOf('', 'persistentvolumes').get(volumeName)?.object as PersistentVolume | undefined;
      if (volume !== undefined && this.#holdsVolume(node, volume) && secretsOf(volume).includes(secret)) return true;
    }
    return false;
  }

  /** Whether the node's copy of a replicated volume authenticates its peer with the secret. */
  #connectsCopies(node: string, namespace: string, secret: string): boolean {
    const name = volumeOfSecret(secret);
    if (name === undefined) return false;
    const volume = this.#cacheOf('', 'persistentvolumes').get(name)?.object as PersistentVolume | undefined;
    return volume !== undefined && mayReadSecret(volume, node, namespace, secret);
  }

  async #load(): Promise<void> {
    const counts: Counts = new Map();
    this.#latest = counts;
    await inTimeSlicesIfLong(this.#pods.list(''), (stored) => count(counts, stored.borrow() as Pod, 1));
    if (this.#latest === counts) this.#byNode = counts;
  }

  #onPods(events: readonly CacheEvent[]): void {
    for (const event of events) {
      const old = event.previous?.object as Pod | undefined;
      const pod = event.type === 'DELETED' ? undefined : (event.object.object as Pod);
      if (old && pod && hasSameReferences(pod, old) && isMirrorPod(pod) === isMirrorPod(old)) continue;
      for (const counts of new Set([this.#latest, this.#byNode])) {
        if (old !== undefined) count(counts, old, -1);
        if (pod !== undefined) count(counts, pod, 1);
      }
    }
  }
}

function count(counts: Counts, pod: Pod, by: 1 | -1): void {
  const node = pod.spec?.nodeName;
  if (!node) return;
  const references = counts.getOrInsertComputed(node, () => new Map());
  // The node wrote its mirror pods, so they give it nothing but themselves.
  for (const reference of referencesOf(isMirrorPod(pod) ? ({ metadata: pod.metadata } as Pod) : pod)) {
    const holders = (references.get(reference) ?? 0) + by;
    if (holders === 0) references.delete(reference);
    else references.set(reference, holders);
  }
}
