// How much room nodes have for new local-path volumes. docs/internals/storage.md says how they report it.
import { resolve } from 'node:path';
import type { Node } from './types/core-v1.ts';

/** Annotation of a Node: a JSON list of its `DiskRoom`s. */
export const roomAnnotation = 'balsa.io/local-path-room';

/** A file system of a node. */
export interface DiskRoom {
  /** The directories of volumes that are on it, or would be made on it. */
  readonly directories: readonly string[];
  /** What can be written before it is full or pods are evicted, to within a tenth. 0 if it does not answer. */
  readonly freeBytes: number;
}

/** Undefined for a node of an earlier release, and for a damaged annotation. */
export function disksOf({ metadata }: Node): DiskRoom[] | undefined {
  try {
    const disks: DiskRoom[] = JSON.parse(metadata.annotations?.[roomAnnotation] ?? 'null');
    return disks?.filter((disk) => Array.isArray(disk.directories) && Number.isFinite(disk.freeBytes));
  } catch {
    return undefined;
  }
}

/** The disk of a directory of volumes: the node's default one, or a class's `path`. Undefined if the node does not say. */
export const diskOf = (node: Node, directory: string): DiskRoom | undefined =>
  disksOf(node)?.find(({ directories }) => directories.includes(resolve('/', directory)));

export const freeBytesOf = (node: Node, directory: string): number | undefined => diskOf(node, directory)?.freeBytes;
