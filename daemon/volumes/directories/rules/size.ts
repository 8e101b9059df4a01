// The size of a local-path volume, as the controllers and the kubelet agree on it. The provisioner
// copies the class's `enforceSize` to the annotation `balsa.io/enforce-size`. The node records
// nothing, and periodically compares `statfs` with the size. A conversion also sets
// `balsa.io/file-backed`, which rules a quota out. It raises the capacities, and leaves the claim's
// request alone.
//
// A volume grows in three steps, each of which can be repeated:
// 1. The controller sets `balsa.io/grow-to`.
// 2. The node answers with `balsa.io/grown-to`, or with `status.reason: SizeNotApplied`.
// 3. The controller updates the capacities.

import { tryParseQuantity } from '../../../apimachinery/quantity.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { enforceSizeAnnotation } from '../../operations/rules/conversion.ts';
import { operationOf } from '../../operations/rules/operation.ts';

export { enforceSizeAnnotation };

/** Parameter of a StorageClass: "true" or "false". */
export const enforceSizeParameter = 'enforceSize';
/** Annotation of a volume: the controller's request to grow it to that quantity. */
export const growRequestAnnotation = 'balsa.io/grow-to';
/** Annotation of a volume: the size to which its node has last grown it. */
export const grownAnnotation = 'balsa.io/grown-to';
/** `status.reason` of a volume that its node cannot give its size. */
export const sizeNotApplied = 'SizeNotApplied';

export const enforcesSize = ({ metadata }: PersistentVolume): boolean =>
  metadata.annotations?.[enforceSizeAnnotation] === 'true';

/**
 * Whether the volume may be expanded now. It may not during any operation but a backup, because a move or restore
 * creates the new directory with the size that the volume had when the operation began.
 */
export const mayGrow = (volume: PersistentVolume): boolean => (operationOf(volume)?.type ?? 'Backup') === 'Backup';

/** Parses a quantity as bytes. Returns 0 for an invalid one. */
export const bytesOf = (text: string | undefined): number => Number(tryParseQuantity(text ?? '0')?.value() ?? 0);

/**
 * Returns the volume's size in bytes, which a moved or restored copy must get too. An expansion counts as soon as the
 * node has reported it.
 */
export const sizeOf = ({ metadata, spec }: PersistentVolume): number =>
  Math.max(bytesOf(spec.capacity?.['storage']), bytesOf(metadata.annotations?.[grownAnnotation]));

/**
 * Returns the size that a restore needs, if the backup's files do not fit into `size`. That happens when files shared
 * disk blocks, because a restore writes each file separately. An excess of up to a tenth is ignored, since a restored
 * volume can get that much extra space.
 */
export const sizeToRestore = (size: string | undefined, usedBytes: number): string | undefined =>
  usedBytes > bytesOf(size) * 1.1 ? `${Math.ceil(usedBytes / 2 ** 20)}Mi` : undefined;
