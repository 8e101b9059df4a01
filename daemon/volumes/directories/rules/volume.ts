import { basename, dirname, isAbsolute, join, resolve } from 'node:path';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import * as shape from '../../../lib/report-shape.ts';

// The definitions of local-path volumes that the controller, the kubelet and balsactl share. docs/internals/volumes.md
// has the protocol.

/** StorageClasses with this provisioner get directories on the node that their first pod runs on. */
export const localPathProvisioner = 'balsa.io/local-path';
/** k3s's provisioner, for which Balsa's stands in. */
export const rancherProvisioner = 'rancher.io/local-path';
/** Keeps a volume with the policy Delete in the API until its node has removed the directory. */
export const localPathFinalizer = 'balsa.io/local-path-directory';
/** Annotation of a volume: the controller's request to remove the directory. */
export const deleteRequestAnnotation = 'balsa.io/delete-directory';
/** `status.reason` of a volume whose node has removed the directory. */
export const directoryRemoved = 'DirectoryRemoved';
/**
 * Annotation of a volume: asks the node to create the directory, with the value as its generation. The node removes the
 * annotation before a pod can write to the directory.
 */
export const makeRequestAnnotation = 'balsa.io/make-directory';
/**
 * Annotation of a volume: the generation in the identity file that the node keeps for the volume's directory. Each
 * `balsactl volume accept` raises it.
 */
export const generationAnnotation = 'balsa.io/directory-generation';
export const firstGeneration = 1;
/** `status.reason` of a volume that its node does not find. */
export const volumeMissing = 'VolumeMissing';
/** Annotation of a Node, which may not list volumes: the names of the volumes that it is to delete, separated by commas. */
export const volumesToDeleteAnnotation = 'balsa.io/volumes-to-delete';
/** Annotation of a Node: a JSON list of its volume directories that have no PersistentVolume. */
export const orphansAnnotation = 'balsa.io/orphaned-volumes';
/** Annotation of a Node: a JSON map from each orphaned directory that has an identity to its generation. */
export const orphanGenerationsAnnotation = 'balsa.io/orphaned-volume-generations';

/** Annotation of a Node: where its volumes go unless their class names a `path`. */
export const localPathRootAnnotation = 'balsa.io/local-path-root';

/** Returns the node's default directory for volumes, if its kubelet has named one. */
export function localPathRootOf({ metadata }: Node): string | undefined {
  const root = metadata.annotations?.[localPathRootAnnotation] ?? '';
  return isAbsolute(root) ? root : undefined;
}

export const isLocalPathClass = ({ provisioner }: StorageClass): boolean =>
  provisioner === localPathProvisioner || provisioner === rancherProvisioner;

/** The parameter of a class that says where its volumes go. */
export const directoryParameterOf = ({ provisioner }: StorageClass): string =>
  provisioner === rancherProvisioner ? 'nodePath' : 'path';

export const classDirectoryOf = (storageClass: StorageClass | undefined): string | undefined =>
  storageClass?.parameters?.[directoryParameterOf(storageClass)];

/** Volumes are open to all users, so below a path of the owner's they lie in this directory, which has the mode 0700. */
export const privateDirectoryName = 'balsa-claims';

/** The owner's path, such as a class's, to which a directory of volumes belongs. */
export const ownersPathOf = (directory: string): string =>
  basename(directory) === privateDirectoryName ? dirname(directory) : directory;

/**
 * The directory for a volume below a path of the owner's, if there is such a path. `presentPath` is that of a volume
 * that is moved, copied or restored. A volume of 0.6.0 or earlier lies directly in the owner's path. It keeps that
 * place on every node, so that an earlier copy of it is still found there.
 */
export function volumesDirectoryIn(ownersPath: string | undefined, presentPath?: string): string | undefined {
  if (ownersPath === undefined) return undefined;
  if (presentPath !== undefined && dirname(presentPath) === resolve(ownersPath)) return dirname(presentPath);
  return join(ownersPathOf(ownersPath), privateDirectoryName);
}

/**
 * The volume source in a local-path PersistentVolume's spec. The choice matters to backup tools such as Velero, which
 * skip `hostPath` volumes.
 */
export type VolumeType = 'hostPath' | 'local';

export const directoryOf = ({ spec }: Pick<PersistentVolume, 'spec'>): string | undefined =>
  (spec.hostPath ?? spec.local)?.path;

const provisionedBy = 'pv.kubernetes.io/provisioned-by';
const hostnameLabel = 'kubernetes.io/hostname';

export interface LocalPath {
  readonly volume: string;
  readonly node: string;
  readonly path: string;
}

/** Parses a directory name of the provisioner's, `pvc-<claim uid>_<namespace>_<claim>`; undefined for any other. */
export function parseDirectoryName(
  path: string,
): { volume: string; claim: { uid: string; namespace: string; name: string } } | undefined {
  const [, uid, namespace = '', name = ''] = /^pvc-([a-z0-9-]+)_([a-z0-9-]+)_([a-z0-9.-]+)$/.exec(basename(path)) ?? [];
  return uid === undefined ? undefined : { volume: `pvc-${uid}`, claim: { uid, namespace, name } };
}

/** The directory of a volume that the provisioner made; undefined for any other volume, whatever its annotations say. */
export function localPathOf({ metadata, spec }: PersistentVolume): LocalPath | undefined {
  if (metadata.annotations?.[provisionedBy] !== localPathProvisioner) return undefined;
  const { name: volume = '' } = metadata;
  const path = directoryOf({ spec }) ?? '';
  const expressions = spec.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions;
  const node = expressions?.find(({ key }) => key === hostnameLabel)?.values?.[0];
  if (node === undefined || !isAbsolute(path) || !basename(path).startsWith(`${volume}_`)) return undefined;
  return { volume, node, path };
}

/**
 * Whether a PersistentVolume points at `directory` or at a path inside it. An administrator may have created such a
 * volume to recover the directory's data.
 */
export const usesDirectory = (volume: PersistentVolume, directory: string): boolean =>
  `${directoryOf(volume)}/`.startsWith(`${directory}/`);

/** A PersistentVolume for a directory, with the rest of its spec given. */
export function localPathObject(
  { volume, node, path }: LocalPath,
  spec: PersistentVolume['spec'],
  type: VolumeType = 'hostPath',
): PersistentVolume {
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: {
      name: volume,
      annotations: { [provisionedBy]: localPathProvisioner },
      ...(spec.persistentVolumeReclaimPolicy === 'Delete' && { finalizers: [localPathFinalizer] }),
    },
    spec: {
      ...spec,
      ...(type === 'local' ? { local: { path } } : { hostPath: { path, type: 'DirectoryOrCreate' } }),
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: hostnameLabel, operator: 'In', values: [node] }] }],
        },
      },
    },
  };
}

/**
 * Returns the value of `deleteRequestAnnotation`. It holds the UIDs of the volume and its claim, so the request is
 * ignored on a copy of the object, and after the volume is bound to another claim.
 */
export const deleteRequestFor = ({ metadata, spec }: PersistentVolume): string =>
  `${metadata.uid}/${spec.claimRef?.uid}`;

/** Its claim is deleted, and its policy asks for the deletion of its data. That alone is no order to a node. */
export const isToBeDeleted = ({ spec, status }: PersistentVolume): boolean =>
  spec.persistentVolumeReclaimPolicy === 'Delete' && status?.phase === 'Released';

export const hasDeleteRequest = (volume: PersistentVolume): boolean =>
  isToBeDeleted(volume) && volume.metadata.annotations?.[deleteRequestAnnotation] === deleteRequestFor(volume);

function generationIn({ metadata }: PersistentVolume, annotation: string): number {
  const text = metadata.annotations?.[annotation] ?? '';
  return /^\d{1,9}$/.test(text) ? Number(text) : 0;
}

/** Returns the generation of the volume's directory, or 0 until the node has reported one. */
export const generationOf = (volume: PersistentVolume): number => generationIn(volume, generationAnnotation);

/** Returns the generation with which the directory is to be created, or 0 if that is not requested. */
export const makeRequestOf = (volume: PersistentVolume): number => generationIn(volume, makeRequestAnnotation);

/** Whether the volume is new, and its node has not yet reported its directory. */
export const isUnmade = (volume: PersistentVolume): boolean => makeRequestOf(volume) === firstGeneration;

/** Returns the generation to request when an administrator gives up a missing volume. The provisioner requests `firstGeneration`. */
export const acceptRequestFor = (volume: PersistentVolume): number =>
  Math.max(generationOf(volume), firstGeneration) + 1;

export const isAccepted = (volume: PersistentVolume): boolean => makeRequestOf(volume) >= acceptRequestFor(volume);

export const isMissing = (volume: PersistentVolume): boolean =>
  volume.status?.reason === volumeMissing && localPathOf(volume) !== undefined;

/**
 * Describes a missing volume, with the remedy. `movedTo` is another parent directory in which the volume's directory was found.
 */
export function missingMessage(
  { volume, node, path }: LocalPath,
  problem: string,
  movedTo?: string,
  phase: 'Bound' | 'Released' = 'Bound',
): string {
  const ways = {
    Bound:
      'Mount its disk, restore a backup of its claim, or stop its pods and give up its files for whatever is at that path',
    Released:
      'Its claim is deleted. Mount its disk to have its files deleted, or end the deletion with whatever is at that path',
  };
  const remedy =
    movedTo === undefined
      ? `${ways[phase]}: balsactl volume accept ${volume}`
      : `It is in ${movedTo}, as after a change of --data-dir: make ${dirname(path)} a symbolic link to that directory`;
  return `the volume is missing on node ${node}: ${path} ${problem}. ${remedy}`;
}

export interface Orphan extends LocalPath {
  /** The generation in the directory's identity file, if it has one. */
  readonly generation?: number;
}

export const maxReportedOrphans = 500;
export const directoriesShape = shape.list(shape.name(4096), maxReportedOrphans);

/** The directories that a node reports as orphaned. Throws when an annotation is not the JSON that it should be. */
export function orphansOf({ metadata }: Node): Orphan[] {
  const paths = shape.parseReport(metadata.annotations?.[orphansAnnotation] ?? '[]', directoriesShape);
  const generations = shape.parseReport(metadata.annotations?.[orphanGenerationsAnnotation] ?? '{}', Object);
  return paths.flatMap((path) => {
    const volume = parseDirectoryName(path)?.volume;
    const identity = Number.isSafeInteger(generations[path]) && { generation: generations[path] };
    return volume === undefined ? [] : [{ volume, node: metadata.name ?? '', path, ...identity }];
  });
}
