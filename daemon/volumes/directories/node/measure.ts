import { type DiskUnit, measureDirectories, type WalkOptions } from '../../../host/disk-usage.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';

/** The timeout is long, because a volume may have millions of files. */
const walkTimeoutMs = 3_600_000;

export interface VolumeSize {
  readonly usedBytes: number;
  readonly inodesUsed: number;
}

type Options = Pick<WalkOptions, 'signal' | 'isLowPriority'>;

/** Walks a volume's files, and counts them as `du` does. Rejects if the directory is absent, or a part of it cannot be read. */
export async function countLocalPath(
  path: string,
  unit: DiskUnit,
  { signal, isLowPriority }: Options,
): Promise<number> {
  const files = isolatedFiles(path, { signal });
  const real = await files.realpath(path);
  const options = { signal, isLowPriority, files, timeoutMs: walkTimeoutMs, entersMount: true };
  const { sizes, problem } = await measureDirectories([real], unit, options);
  const size = sizes.get(real);
  if (problem === undefined && size !== undefined) return size;
  throw new Error(`cannot measure ${path}: ${problem ?? 'none of its files were found'}`);
}

export const measureLocalPath = async (path: string, options: Options = {}): Promise<VolumeSize> => ({
  usedBytes: await countLocalPath(path, 'bytes', options),
  inodesUsed: await countLocalPath(path, 'inodes', options),
});
