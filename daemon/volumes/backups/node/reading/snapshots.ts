// The ways in which a file system can take a point-in-time copy of a volume.

import { readFile, realpath } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { isBelow, type MountPoint, mountOf } from '../../../../host/mount-table.ts';
import { ifMissing } from '../../../../lib/errors.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { removeDirectory } from '../../../directories/node/backing.ts';
import { identitiesDirectory } from '../../../directories/node/identity.ts';
import { imageIn, imagesName, isReplica } from '../../../directories/node/image.ts';
import { snapshotsName } from './paths.ts';
import { type MountSource, mountsDirectory, runBriefly, wrapperFor } from './private-mount.ts';

/** One way to take the snapshot of a volume. */
export interface Method {
  /** The target to freeze during the snapshot. */
  readonly freezes: 'pods' | 'file-system';
  /** Runs before any hook. Rejects with the reason why `take` should not be tried. */
  check(): Promise<void>;
  /** Shortens `take`, after a wait since `check`. Rejects as `check` does. */
  catchUp?(signal: AbortSignal): Promise<void>;
  take(signal: AbortSignal): Promise<unknown>;
  readonly snapshot: MountSource;
  /** If the snapshot has new inodes: the file that gets the list of the volume's own. */
  readonly fileList?: string;
}

export interface SnapshotSource {
  /** The volume's real path. */
  readonly directory: string;
  /** The file that holds the volume's file system, and the volume's path in that. */
  readonly image: { readonly file: string; readonly directory: string } | undefined;
  /** A directory beside the volume, for the snapshot. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

const fileSystems = { xfs: 0x58465342, btrfs: 0x9123683e, bcachefs: 0xca451a4e };
const subvolumeInode = 256;
/** The most files that can be cloned during a freeze. With more, the pods are not frozen for an attempt. */
export const maxClonedFiles = 20_000;

const drbdMajor = 147;

/** The file behind a loop device or a replicated volume; empty for any other device. */
async function backingFileOf({ device, path }: MountPoint): Promise<string> {
  if (device.startsWith(`${drbdMajor}:`) && path.includes(`/${imagesName}/`)) return imageIn(dirname(path)).replica;
  return (await readFile(`/sys/dev/block/${device}/loop/backing_file`, 'utf8').catch(ifMissing(''))).replace(/\n$/, '');
}

export async function placeOf(path: string, name: string, signal: AbortSignal): Promise<SnapshotSource> {
  const files = isolatedFiles(path, { signal });
  const [directory, parent] = [await files.realpath(path), await files.realpath(dirname(path))];
  const mount = await mountOf(directory);
  const file = mount?.type === 'xfs' && mount.id !== (await mountOf(parent))?.id ? await backingFileOf(mount) : '';
  const isImage = mount !== undefined && isBelow(file, parent);
  const image = isImage ? { file, directory: join(mount.root, relative(mount.path, directory)) } : undefined;
  return { directory, image, scratch: join(isImage ? parent : dirname(directory), snapshotsName, name), signal };
}

export const snapshotIn = (scratch: string): string => join(scratch, 'snapshot');

/** A symbolic link to a second scratch directory, which is inside the image of a file-backed volume. */
export const linkIntoImage = (scratch: string): string => join(scratch, 'in-image');

/** The root of the btrfs subvolume that holds a directory, unless a mount hides it. */
async function subvolumeOf({ directory, signal }: SnapshotSource): Promise<string | undefined> {
  const top = (await mountOf(directory))?.path;
  for (let path = directory; ; path = dirname(path)) {
    if ((await isolatedFiles(directory, { signal }).stat(path)).ino === subvolumeInode) return path;
    if (path === top || path === '/') return undefined;
  }
}

/** Volumes stay plain directories: the user's own snapshots of the disk would leave subvolumes out. */
function btrfsSnapshot({ directory, scratch, signal }: SnapshotSource, subvolume: string): Method {
  const refuseSubvolumes = async (signal: AbortSignal): Promise<void> => {
    const list = await runBriefly(['btrfs', 'subvolume', 'list', '-o', subvolume], { signal });
    if (list.includes(`${basename(directory)}/`)) throw new Error('a snapshot would leave out its subvolumes');
  };
  return {
    freezes: 'pods',
    check: () => refuseSubvolumes(signal),
    async take(signal) {
      // The snapshot is writable, so that `rm` can remove it too.
      await runBriefly(['btrfs', 'subvolume', 'snapshot', subvolume, snapshotIn(scratch)], { signal });
      await refuseSubvolumes(signal);
    },
    snapshot: { directory: join(snapshotIn(scratch), relative(subvolume, directory)) },
  };
}

/** Without GNU find there is no list, and the backup reads all files. */
const cloneScript = `cd "$1"
{ find "./$2" -type f -printf '%i:%C@ %T@ %s %P\\0' >"$3/files" || rm -f "$3/files"; } 2>/dev/null &
cp -a --preserve=xattr --reflink=always -T "./$2" "$3/snapshot" && wait`;

export function reflinkCopy({ directory, scratch, signal }: SnapshotSource): Method {
  // Before Linux 5.18 a reflink needs both files in one mount. This one lacks the mounts below the volume.
  const parent = join(mountsDirectory, 'volumes');
  const wrap = wrapperFor({ directory: dirname(directory), isWritable: true }, parent);
  const args = [parent, basename(directory), relative(dirname(directory), scratch)];
  const count = `cd "$1" && find "./$2" 2>/dev/null | head -n ${maxClonedFiles + 1} | wc -l`;
  return {
    freezes: 'pods',
    async check() {
      await checkReflinks(scratch, signal);
      if (Number(await runBriefly(wrap('/bin/sh', ['-c', count, 'sh', ...args]), { signal })) > maxClonedFiles)
        throw new Error(
          `it has more than ${maxClonedFiles} files, and cloning them would freeze its pods for too long`,
        );
    },
    take: (signal) => runBriefly(wrap('/bin/sh', ['-c', cloneScript, 'sh', ...args]), { signal }),
    snapshot: { directory: snapshotIn(scratch) },
    fileList: join(scratch, 'files'),
  };
}

function imageCopy(
  { scratch, signal }: SnapshotSource,
  image: NonNullable<SnapshotSource['image']>,
  isOnBtrfs: boolean,
): Method {
  return {
    freezes: 'file-system',
    async check() {
      // btrfs clones a nodatacow file, as an image is, only to another.
      if (isOnBtrfs) await runBriefly(['chattr', '+C', scratch], { signal });
      await checkReflinks(scratch, signal);
    },
    take: (signal) => runBriefly(['cp', '--reflink=always', '-T', image.file, snapshotIn(scratch)], { signal }),
    snapshot: { image: snapshotIn(scratch), directory: image.directory },
  };
}

async function checkReflinks(scratch: string, signal: AbortSignal): Promise<void> {
  const probe = join(scratch, 'probe');
  await isolatedFiles(scratch, { signal }).appendFile(probe, 'probe', { mode: 0o600 });
  await runBriefly(['cp', '--reflink=always', probe, `${probe}.copy`], { signal }).catch((cause: unknown) => {
    signal.throwIfAborted();
    throw new Error('its file system, or cp, makes no reflinks', { cause });
  });
}

/** The methods that may work for the volume, the best first. */
export async function methodsFor(place: SnapshotSource): Promise<Method[]> {
  const { directory, image, scratch, signal } = place;
  const type = (await isolatedFiles(directory, { signal }).statfs(dirname(dirname(scratch)))).type >>> 0;
  if (!Object.values(fileSystems).includes(type)) return [];
  if (image !== undefined) return [imageCopy(place, image, type === fileSystems.btrfs)];
  // A disk of its own has no place for a snapshot that the pod would not see.
  if ((await mountOf(directory))?.path === directory) return [];
  const subvolume = type === fileSystems.btrfs ? await subvolumeOf(place) : undefined;
  return [...(subvolume === undefined ? [] : [btrfsSnapshot(place, subvolume)]), reflinkCopy(place)];
}

/** Whether the volume's file system holds nothing else of the node's. */
export async function hasOwnFileSystem({ directory, image }: SnapshotSource, dataDir: string): Promise<boolean> {
  const mount = await mountOf(directory);
  if (image !== undefined) return true;
  return (
    mount?.path === directory && mount.root === '/' && mount.device !== (await mountOf(await realpath(dataDir)))?.device
  );
}

/** Rejects while the image exists and is not mounted. */
async function removeScratchInImage(scratch: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(scratch, { signal });
  const inImage = await files.readlink(linkIntoImage(scratch)).catch(ifMissing(undefined));
  if (inImage === undefined) return;

  const image = imageIn(join(inImage, '../../..'));
  // If a replicated volume has failed over, its next primary removes the directory.
  const kept = (await isReplica(image, signal)) ? image.files : image.file;
  if ((await files.stat(kept).catch(ifMissing(undefined))) === undefined) return;
  await files.stat(image.files);
  await removeDirectory(inImage, signal);
}

/** Rejects while the disk is not mounted, so that the snapshot is not forgotten. */
export async function removeScratch(scratch: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(scratch, { signal });
  await files.stat(dirname(scratch)).catch(() => files.stat(identitiesDirectory(dirname(scratch))));
  await removeScratchInImage(scratch, signal);
  const snapshot = await files.lstat(snapshotIn(scratch)).catch(ifMissing(undefined));
  // Much faster than `rm`, which would go through all files of the subvolume.
  if (snapshot?.ino === subvolumeInode && (await files.statfs(scratch)).type >>> 0 === fileSystems.btrfs)
    await runBriefly(['btrfs', 'subvolume', 'delete', snapshotIn(scratch)], { signal });
  await removeDirectory(scratch, signal);
}
