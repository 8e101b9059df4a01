// Computes the size of the XFS image file of a file-backed volume. The node creates the file, and the scheduler finds
// space for it.

const MiB = 2 ** 20;
const smallestImageBytes = 16 * MiB;
/** The usual size of the XFS journal. mkfs.xfs 5.19 and later create a smaller journal only when told to. */
export const regularLogBytes = 64 * MiB;
const smallLogBytes = 10 * MiB;

/** The total size that `df` must show for `bytes` of files. XFS keeps back 5%, up to 32 MiB, and about 1% for its trees. */
export const totalFor = (bytes: number): number =>
  Math.ceil((bytes * 1.012 + Math.min(bytes * 0.06 + MiB, 33 * MiB)) / MiB) * MiB;

/**
 * Returns the size of the XFS journal. A tiny volume's journal is enlarged, so that the image file reaches `smallestImageBytes`.
 */
export const logFor = (bytes: number): number =>
  bytes >= 256 * MiB ? regularLogBytes : Math.max(smallLogBytes, smallestImageBytes - totalFor(bytes));

/** The space that a new volume of that size takes on its disk. */
export const imageBytesFor = (bytes: number): number => totalFor(bytes) + logFor(bytes);
