import type {
  ClusterTrustBundleProjection,
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodCertificateProjection,
  Volume,
} from '../../apimachinery/types/core-v1.ts';
import type { DownwardFacts } from '../container/downward.ts';
import type { ConfigSource } from '../container/environment.ts';
import type { KubeletPaths } from '../paths.ts';

export interface BoundToken {
  readonly token: string;
  readonly expirationTimestamp: string;
}

/** PEM. */
export interface PodCredential {
  readonly key: string;
  readonly chain: string;
}

/** The sources of volumes' content, other than the pod itself. */
export interface VolumeSources extends ConfigSource {
  serviceAccountToken(pod: Pod, audience: string | undefined, expirationSeconds: number): Promise<BoundToken>;
  trustBundle(pod: Pod, projection: ClusterTrustBundleProjection, signal?: AbortSignal): Promise<string>;
  /** `index` is the projection's place among the volume's sources. */
  podCertificate(request: VolumeRequest, index: number, projection: PodCertificateProjection): Promise<PodCredential>;
  /** `isMounted`: the pod has the volume already, so the answer may be a moment behind. */
  claim(namespace: string, name: string, isMounted?: boolean): Promise<PersistentVolumeClaim>;
  volume(name: string, isMounted?: boolean): Promise<PersistentVolume>;
}

export interface VolumeRequest {
  readonly pod: Pod;
  readonly volume: Volume;
  /** The claim that the volume is, and what it is bound to. */
  readonly claim: PersistentVolumeClaim | undefined;
  readonly persistent: PersistentVolume | undefined;
  /** The volume's own directory; not made yet. */
  readonly directory: string;
  readonly sources: VolumeSources;
  readonly facts: DownwardFacts;
  readonly paths: KubeletPaths;
  /** The pod's volumes have been set up since the node booted. */
  readonly isRunning: boolean;
  /** Records a Warning event about the pod. */
  readonly warn: (reason: string, message: string) => void;
  /** Counts a file that the kubelet is to write for the pod. Throws once they are too much. */
  readonly countPayloadFile: (bytes: number) => void;
  /** Aborted once the pod shall end. */
  readonly signal?: AbortSignal | undefined;
}

/** A volume that could not be set up; the message is that of the FailedMount event. */
export class VolumeError extends Error {
  override readonly name = 'VolumeError';
  /** The volume's name in the pod. */
  volume: string | undefined;
}

/** Nothing failed: others have to do their part first. */
export class VolumePending extends Error {
  override readonly name = 'VolumePending';
  /** Names, in the pod, of the volumes that are not there yet. */
  readonly volumes: readonly string[];
  /** The driver says that this node can attach no more volumes. */
  readonly isAtAttachLimit: boolean;

  constructor(message: string, volumes: readonly string[] = [], isAtAttachLimit = false) {
    super(message);
    this.isAtAttachLimit = isAtAttachLimit;
    this.volumes = volumes;
  }
}

export interface MountedVolume {
  /** The host path that is mounted into containers. */
  readonly path: string;
  /** The host's directory or device that is mounted at `path`. */
  readonly source?: string;
  /** The kubelet writes the content; containers do not. */
  readonly readOnly: boolean;
  /** A block device, for `volumeDevices`. */
  readonly block?: boolean;
  /** The group that its PersistentVolume asks the pod's containers to be in. */
  readonly group?: number | undefined;
  /** Under SELinux the runtime gives its files the pod's label. Never for a directory that the host uses too. */
  readonly relabel?: boolean;
  /** The mount options of the PersistentVolume. */
  readonly mountOptions?: readonly string[];
  /** The kernel cannot idmap it. */
  readonly isOverlay?: boolean;
  /** How to tell how full it is: by a file system of its own, as the local-path volume at `source`, or as a directory on the node's disk or in memory. */
  readonly measure?: 'file-system' | 'local-path' | 'node-disk' | 'node-memory';
  /** Rejects if no container may start on the volume now: it has gone since it was set up, or may have another writer. */
  readonly verify?: (() => Promise<void>) | undefined;
  /** The runtime mounts this image instead of `path`. */
  readonly image?: { readonly image: string; readonly userSpecifiedImage: string };
}

/** How full a volume is. Absent: whoever keeps it does not say. */
export interface VolumeUsage {
  readonly podUid: string;
  /** The volume's name in the pod. */
  readonly volume: string;
  readonly claim: { readonly namespace: string; readonly name: string } | undefined;
  /** In place of `usedBytes` and `inodesUsed`, for a volume that shares a file system of the node. */
  readonly directory?: { readonly path: string; readonly isOnDisk: boolean };
  /** In place of all figures, which `LocalPathUsage` has under this path. */
  readonly localPath?: string;
  readonly capacityBytes?: number;
  readonly availableBytes?: number;
  readonly usedBytes?: number;
  readonly inodes?: number;
  readonly inodesFree?: number;
  readonly inodesUsed?: number;
}

/**
 * A kind of volume. `setUp` is called at every sync of the pod: it makes what is missing, brings content up to date and
 * changes nothing otherwise; it rejects with the text of the FailedMount event. `tearDown` gets the directory alone, because
 * the pod may be long gone.
 */
export interface VolumePlugin {
  /** Such as `kubernetes.io/empty-dir`; with `~` for `/` it names a directory. */
  readonly name: string;
  /** `persistent`: what the volume's claim is bound to. */
  handles(volume: Volume, persistent: PersistentVolume | undefined): boolean;
  setUp(request: VolumeRequest): Promise<MountedVolume>;
  /** The volume as an earlier `setUp` has left it, if it is whole. A running pod goes on with that when a refresh fails. */
  existing?(request: VolumeRequest): Promise<MountedVolume | undefined>;
  /** `signal` aborts when the kubelet stops. The next one tries again. */
  tearDown(directory: string, signal?: AbortSignal): Promise<void>;
  /** Returns the usage of all volumes of this kind that are set up, if they have no `measure`. */
  usage?(): Promise<VolumeUsage[]>;
}
