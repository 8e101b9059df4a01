// The rules for converting a volume into a file-backed one, and for the free space that its backups need.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';

const [MiB, GiB] = [2 ** 20, 2 ** 30];

/**
 * Annotation of a volume: "true" if its class enforced sizes when it was provisioned, or if it was converted. Unless
 * it was converted, the node chooses how to enforce the size.
 */
export const enforceSizeAnnotation = 'balsa.io/enforce-size';
/** Annotation of a converted volume: "true". Every node keeps it in an image file, even where a quota would do. */
export const fileBackedAnnotation = 'balsa.io/file-backed';

export const isConverted = ({ metadata }: PersistentVolume): boolean =>
  metadata.annotations?.[fileBackedAnnotation] === 'true';

/** Returns the PersistentVolume as a conversion to that size leaves it. */
export function asFileBacked(volume: PersistentVolume, storage: string): PersistentVolume {
  const { metadata, spec } = volume;
  const annotations = { ...metadata.annotations, [enforceSizeAnnotation]: 'true', [fileBackedAnnotation]: 'true' };
  const capacity = { ...spec.capacity, storage };
  return { ...volume, metadata: { ...metadata, annotations }, spec: { ...spec, capacity } };
}

/** The free space that a backup leaves to the pods, in a volume that could not hold all its files twice. */
export const cloneMarginBytes = GiB;

/**
 * Returns the free space that a file-backed volume needs for a reflink copy of its files. Each block that a pod
 * overwrites during the backup takes new space.
 */
export const roomToClone = (usedBytes: number): number => Math.min(usedBytes * 1.1 + 16 * MiB, 2 * cloneMarginBytes);

/** Returns the size at which the files can grow by half, and still be cloned. */
export const roomyBytesFor = (usedBytes: number): number => usedBytes * 1.5 + roomToClone(usedBytes * 1.5);

export const inWholeGibibytes = (bytes: number): string => `${Math.ceil(bytes / GiB)}Gi`;
