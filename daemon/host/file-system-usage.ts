import { statfs } from 'node:fs/promises';
import type { Files } from '../lib/isolated-files/isolated-files.ts';

/** Well below the 10 s that Prometheus waits for a whole scrape. */
export const statsTimeoutMs = 4000;

export interface FileSystemUsage {
  readonly capacityBytes: number;
  readonly availableBytes: number;
  readonly usedBytes: number;
  readonly inodes: number;
  readonly inodesFree: number;
  readonly inodesUsed: number;
}

/** How full the file system is that holds `path`. */
export async function fileSystemUsage(
  path: string,
  files: Pick<Files, 'statfs'> = { statfs },
): Promise<FileSystemUsage> {
  const { bsize, blocks, bfree, bavail, files: inodes, ffree } = await files.statfs(path);
  return {
    capacityBytes: blocks * bsize,
    availableBytes: bavail * bsize,
    usedBytes: (blocks - bfree) * bsize,
    inodes,
    inodesFree: ffree,
    inodesUsed: inodes - ffree,
  };
}
