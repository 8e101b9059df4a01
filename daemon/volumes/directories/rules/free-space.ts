// How much free space nodes have for new local-path volumes. Each node keeps its free space in an
// annotation, and the scheduler ranks the nodes by it before it scores them. Nodes may not read
// StorageClasses, so the binder gives them the classes' paths in another annotation.
import { isAbsolute, resolve } from 'node:path';
import type { Node } from '../../../apimachinery/types/core-v1.ts';
import { ownersPathOf } from './volume.ts';

/** Annotation of a Node: a JSON list of its `DiskFreeSpace`s. */
export const freeSpaceAnnotation = 'balsa.io/local-path-room';
/** Annotation of a Node, by the controller: a JSON list of the `path`s of local-path classes. */
export const classPathsAnnotation = 'balsa.io/local-path-class-paths';
/** A node reports again once its free space differs by this share. */
export const freeSpaceTolerance = 0.1;

/** A file system of a node. */
export interface DiskFreeSpace {
  /** The directories of volumes that are on it, or would be made on it. */
  readonly directories: readonly string[];
  /** The bytes that can be written before the disk is full or pods are evicted, to within `freeSpaceTolerance`. 0 if it does not answer. */
  readonly freeBytes: number;
  /**
   * Why the disk takes no new volume, such as `is read-only`. It is not set for the kubelet's own disk, whose faults
   * show as the node condition DiskPressure.
   */
  readonly fault?: string;
}

/** Undefined if the annotation is absent or damaged. */
function listIn<T>({ metadata }: Node, annotation: string, isWhole: (item: T) => boolean): T[] | undefined {
  try {
    return (JSON.parse(metadata.annotations?.[annotation] ?? 'null') as T[] | null)?.filter(isWhole);
  } catch {
    return undefined;
  }
}

const parsedDisks = new WeakMap<Node, readonly DiskFreeSpace[] | undefined>();
const isDisk = ({ directories, freeBytes, fault = '' }: DiskFreeSpace): boolean =>
  Array.isArray(directories) &&
  [fault, ...directories].every((text) => typeof text === 'string') &&
  fault.length < 100 &&
  freeBytes >= 0;

/** Returns the disks that a node reports. Undefined until its first report. */
export function disksOf(node: Node): readonly DiskFreeSpace[] | undefined {
  if (!parsedDisks.has(node)) parsedDisks.set(node, listIn(node, freeSpaceAnnotation, isDisk));
  return parsedDisks.get(node);
}

/** The disk of a directory of volumes: the node's default one, or a class's `path`. Undefined if the node does not say. */
export function diskOf(node: Node, directory: string): DiskFreeSpace | undefined {
  const path = ownersPathOf(resolve('/', directory));
  return disksOf(node)?.find(({ directories }) => directories.some((one) => ownersPathOf(one) === path));
}

export const freeBytesOf = (node: Node, directory: string): number | undefined => diskOf(node, directory)?.freeBytes;

export const classPathsOf = (node: Node): string[] => listIn(node, classPathsAnnotation, isAbsolute) ?? [];
