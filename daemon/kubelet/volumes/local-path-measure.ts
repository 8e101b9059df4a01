import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { type DiskUnit, measureDirectories, type WalkOptions } from '../node/disk-usage.ts';

/** Millions of files take their time. */
const walkTimeoutMs = 3_600_000;

export interface VolumeSize {
  readonly usedBytes: number;
  readonly inodesUsed: number;
}

/** Walks a volume's files, and counts them as `du` does. Rejects if the directory is absent, or a part of it cannot be read. */
export async function measureLocalPath(
  path: string,
  { signal, isLowPriority }: Pick<WalkOptions, 'signal' | 'isLowPriority'> = {},
): Promise<VolumeSize> {
  const files = isolatedFiles(path, { signal });
  const real = await files.realpath(path);
  const options = { signal, isLowPriority, files, timeoutMs: walkTimeoutMs, entersMount: true };
  const count = async (unit: DiskUnit): Promise<number> => {
    const { sizes, problem } = await measureDirectories([real], unit, options);
    const size = sizes.get(real);
    if (problem === undefined && size !== undefined) return size;
    throw new Error(`cannot measure ${path}: ${problem ?? 'none of its files were found'}`);
  };
  return { usedBytes: await count('bytes'), inodesUsed: await count('inodes') };
}
