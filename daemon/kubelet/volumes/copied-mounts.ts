// A copy of a running node's data directory has the files of each mounted volume a second time, in the mount point.
// When the copy is put back, those files keep a subPath from being mounted, and the pod from being deleted.
import { mkdir, mkdtemp, readdir, realpath } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { namesIn } from '../../host/files.ts';
import { isBelow, mountsBelow } from '../../host/mount-table.ts';
import { ifMissing } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { renameDurably } from '../../lib/replace-file.ts';

/** The directories below the kubelet's that hold nothing unless something is mounted on them. */
const mountPoints = [
  'pods/*/volumes/kubernetes.io~local-volume/*',
  'pods/*/volumes/kubernetes.io~nfs/*',
  'pods/*/volume-subpaths/*/*/*',
];
/** A CSI driver may write into these instead of mounting them, so files there do not show a copy. */
const csiMountPoints = ['pods/*/volumes/kubernetes.io~csi/*/mount', 'plugins/kubernetes.io/csi/*/*/globalmount'];
/** What the kubelet itself keeps in the mount point of a `local` device. */
const deviceEntries = ['mount', 'owned'];

export const copiedMountsDirectory = (kubeletRoot: string): string => join(kubeletRoot, 'copied-mounts');

/** Lists only the parents of the matches, because a share that hangs may be mounted on a match. Follows no link. */
async function matchingDirectories(parent: string, [wanted, ...rest]: readonly string[]): Promise<string[]> {
  if (wanted === undefined) return [parent];

  const matches: string[] = [];
  for (const entry of await readdir(parent, { withFileTypes: true }).catch(ifMissing([])))
    if (entry.isDirectory() && (wanted === '*' || wanted === entry.name))
      matches.push(...(await matchingDirectories(join(parent, entry.name), rest)));
  return matches;
}

async function moveFilesAside(root: string, mountPoint: string, logger: Logger): Promise<void> {
  const ownEntries = mountPoint.includes('~local-volume/') ? deviceEntries : [];
  if ((await namesIn(mountPoint)).every((name) => ownEntries.includes(name))) return;

  await mkdir(copiedMountsDirectory(root), { recursive: true, mode: 0o700 });
  const keptIn = await mkdtemp(join(copiedMountsDirectory(root), `${basename(mountPoint).slice(0, 200)}-`));
  renameDurably(mountPoint, keptIn);
  // The directory also records that the volume has got its fsGroup.
  await mkdir(mountPoint, { mode: 0o750 });
  logger.warn({ mountPoint, keptIn }, "moved a copy of a volume's files out of its mount point");
}

/**
 * Empties the mount points on which nothing is mounted. Their files are kept: if the volume was on another disk, they
 * may be all that is left of it. Call this before the kubelet starts.
 */
export async function moveCopiedMountsAside(kubeletRoot: string, isCopy: boolean, logger: Logger): Promise<void> {
  const root = await realpath(kubeletRoot);
  const mounted = await mountsBelow(root);
  for (const pattern of [...mountPoints, ...(isCopy ? csiMountPoints : [])])
    for (const mountPoint of await matchingDirectories(root, pattern.split('/'))) {
      if (mounted.some((path) => isBelow(path, mountPoint))) continue;
      await moveFilesAside(root, mountPoint, logger).catch((err: unknown) =>
        logger.warn({ err, mountPoint }, 'cannot empty a mount point: move its files away'),
      );
    }
}
