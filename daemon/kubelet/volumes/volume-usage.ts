import { dirname } from 'node:path';
import { fileSystemUsage, statsTimeoutMs } from '../../host/file-system-usage.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import type { MountedVolume, VolumeUsage } from './plugin.ts';

/** Returns the figures that are cheap to get. A directory's content is measured only on request. */
export async function measureVolume({ path, source = path, measure }: MountedVolume): Promise<Partial<VolumeUsage>> {
  if (measure === 'local-path') return { localPath: source };
  if (measure === 'file-system') return fileSystemUsage(path, isolatedFiles(path, { timeoutMs: statsTimeoutMs }));
  // A container may have mounted a share on its emptyDir.
  const {
    usedBytes: _,
    inodesUsed: __,
    ...room
  } = await fileSystemUsage(measure === 'node-disk' ? dirname(path) : path);
  return { ...room, directory: { path, isOnDisk: measure === 'node-disk' } };
}
