// Whether a file system's timestamps show every write. Backups, moves and imports find changed files by their ctime.
// docs/internals/volume-operations.md says how each file system was examined.
import type { Files } from '../../../lib/isolated-files/isolated-files.ts';

/**
 * - `exact`: each write changes the ctime at once, as does the first write to a shared mapping after a sync;
 * - `delayed`: a write may show only later, or by another machine's clock, as on NFS and FUSE;
 * - `lossy`: some writes never show.
 */
export type Timestamps = 'exact' | 'delayed' | 'lossy';

/** By statfs(2). */
const exactTypes = { ext4: 0xef53, xfs: 0x58465342, btrfs: 0x9123683e, f2fs: 0xf2f52010, zfs: 0x2fc12fc1 };
/** These never write a mapped page back, so they do not notice when it changes. */
const memoryTypes = { tmpfs: 0x01021994, ramfs: 0x858458f6 };

export async function timestampsAt(path: string, files: Pick<Files, 'stat' | 'statfs'>): Promise<Timestamps> {
  const type = (await files.statfs(path)).type >>> 0;
  // As on ext4 with 128-byte inodes.
  const countsWholeSeconds = (await files.stat(path)).ctimeMs % 1000 === 0;
  if (countsWholeSeconds || Object.values(memoryTypes).includes(type)) return 'lossy';
  return Object.values(exactTypes).includes(type) ? 'exact' : 'delayed';
}
