import { statfs } from 'node:fs/promises';
import { runProgram } from '../../lib/run-program.ts';
import type { MountedVolume, VolumeUsage } from './plugin.ts';

const networkTimeoutMs = 5000;

export type FileSystemUsage = Required<Omit<VolumeUsage, 'podUid' | 'volume' | 'claim' | 'directory'>>;

const usageOf = ([size = 0, blocks = 0, free = 0, available = 0, inodes = 0, inodesFree = 0]: number[]) => ({
  capacityBytes: blocks * size,
  availableBytes: available * size,
  usedBytes: (blocks - free) * size,
  inodes,
  inodesFree,
  inodesUsed: inodes - inodesFree,
});

/** How full the file system is that holds `path`. */
export async function fileSystemUsage(path: string): Promise<FileSystemUsage> {
  const { bsize, blocks, bfree, bavail, files, ffree } = await statfs(path);
  return usageOf([bsize, blocks, bfree, bavail, files, ffree]);
}

/** Asks through a process that can be killed: a server that is down would block one of Node's four I/O threads for good. */
async function networkUsage(path: string): Promise<FileSystemUsage> {
  const args = ['--file-system', '--format=%S %b %f %a %c %d', '--', path];
  const { stdout } = await runProgram('stat', args, { timeoutMs: networkTimeoutMs });
  return usageOf(stdout.split(' ').map(Number));
}

/** The figures that are cheap to get. What a directory holds is left to those who ask for it. */
export async function measureVolume({ path, measure }: MountedVolume): Promise<Partial<VolumeUsage>> {
  if (measure === 'network') return networkUsage(path);
  if (measure === 'file-system') return fileSystemUsage(path);
  const { usedBytes: _, inodesUsed: __, ...room } = await fileSystemUsage(path);
  return { ...room, directory: { path, isOnDisk: measure === 'node-disk' } };
}
