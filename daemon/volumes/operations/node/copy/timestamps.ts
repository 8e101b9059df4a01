// Whether a file system's timestamps show every write. Backups, moves and imports find changed
// files by their ctime.
//
// Each trial below read the ctime, waited 20 ms, called `syncfs`, wrote a byte and read the ctime
// again, on Linux 7. The figures are the writes that went unseen, of 20.
//
//   file system                      write()  mapped  trusted
//   ext4                                   0       0  yes
//   ext4 with 128-byte inodes             20      19  no
//   tmpfs                                  0      20  no
//   overlay on ext4                        0       0  no: its upper layer may be anything
//   FUSE: bindfs                           0       1  no
//   FUSE: fuse2fs                         20      19  no
//   NFS 4.2, written by this client        0       0  no
//   NFS 4.2, written on the server        20      20  no
//
// ZFS is trusted from its source, without a trial: its mapped writes go through the kernel's
// `filemap_page_mkwrite`, which sets the ctime.
import type { Files } from '../../../../lib/isolated-files/isolated-files.ts';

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
