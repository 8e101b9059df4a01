// A file-backed volume: the XFS file `.balsa-images/<volume>.<random>/image`, mounted on `mount/`
// beside it. The volume's path is a relative link to `mount/files`. So the volume renames like a
// directory, and no release starts a pod on it while the file is not mounted.

import { randomBytes } from 'node:crypto';
import { basename, dirname, join } from 'node:path';
import { mountsBelow, refuseMountsBelow } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { errorMessage, ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { KeyedMutex } from '../../../lib/mutex.ts';
import { ProgramError, runProgram } from '../../../lib/run-program.ts';
import { defaultVolumesDirectory, recordedParents } from './directories.ts';
import { formatImage, growImage, ifShutDown, keepReserved, unmountImage } from './xfs-image.ts';

export const imagesName = '.balsa-images';
/** Relative, so that the volumes can be copied to another place together. */
const linkPattern = /^\.balsa-images\/([\w-][\w.-]*)\/mount\/files$/;

export interface VolumeImage {
  /** Holds the file and the mount point. */
  readonly directory: string;
  readonly file: string;
  /** The file's name in a copy of a replicated volume. It differs, so that no release mounts one copy without DRBD. */
  readonly replica: string;
  readonly mountPoint: string;
  /** The volume's directory. Its pod sees nothing else of the image. */
  readonly files: string;
}

/** One lock for each image file, keyed by the name of its directory. */
const locks = new KeyedMutex();

export function imageIn(directory: string): VolumeImage {
  const mountPoint = join(directory, 'mount');
  const [file, replica] = [join(directory, 'image'), join(directory, 'replica')];
  return { directory, file, replica, mountPoint, files: join(mountPoint, 'files') };
}

/** The image that a volume's path leads to, whether or not it exists. A pod cannot change that link. */
export async function imageOf(path: string, signal?: AbortSignal): Promise<VolumeImage | undefined> {
  const files = isolatedFiles(path, { signal });
  const target = await files.readlink(path).catch((error: NodeJS.ErrnoException) => {
    if (!['EINVAL', 'ENOENT', 'ENOTDIR'].includes(error.code ?? '')) throw error;
  });
  const name = linkPattern.exec(target ?? '')?.[1];
  if (name === undefined) return undefined;
  const images = join(dirname(path), imagesName);
  return imageIn(join(await files.realpath(images).catch(ifMissing(images)), name));
}

const filesOf = ({ directory }: VolumeImage, signal?: AbortSignal) => isolatedFiles(directory, { signal });

const exists = async (image: VolumeImage, path: string, signal?: AbortSignal): Promise<boolean> =>
  (await filesOf(image, signal).stat(path).catch(ifMissing(undefined))) !== undefined;

export const isReplica = (image: VolumeImage, signal?: AbortSignal): Promise<boolean> =>
  exists(image, image.replica, signal);

/** Whether a volume's path is the link to a copy of a replicated volume. */
export async function leadsToReplica(path: string, signal?: AbortSignal): Promise<boolean> {
  const image = await imageOf(path, signal);
  return image !== undefined && isReplica(image, signal);
}

/** A copy of a replicated volume is only checked: its loop mounts it, when the arbiter has made it the primary. */
async function mountUnlocked(image: VolumeImage, signal?: AbortSignal): Promise<string | undefined> {
  const { directory, file, mountPoint } = image;
  const files = filesOf(image, signal);
  const isOrdinary = await exists(image, file, signal);
  if (!isOrdinary && !(await isReplica(image, signal))) return `has lost its image ${file}`;
  const found = await files.stat(mountPoint).catch(ifMissing(undefined)).catch(ifShutDown);
  if (found !== undefined && found.dev !== (await files.stat(directory)).dev) return undefined;
  if (!isOrdinary) return `is a copy of a replicated volume, and is not mounted: see balsactl volume use-copy --help`;
  if (found === undefined) {
    // A file system that has shut down replays its log at the first mount after its pods have gone.
    await unmountImage(mountPoint);
    await files.mkdir(mountPoint, { recursive: true });
  }
  try {
    // mount reuses a loop device that still has the file, and the device goes with its last mount. Copies share the UUID.
    await runProgram('mount', argv`-t xfs -o loop,nouuid ${file} ${mountPoint}`, { signal });
    return undefined;
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    const cause = error.stderr.split('\n')[0]?.replace(`mount: ${mountPoint}: `, '') || error.reason;
    return `is in the image ${file}, which cannot be mounted (${cause})`;
  }
}

/** Mounts the image of a volume that has one, unless it is mounted. Returns why that failed. */
export async function mountImageOf(path: string, signal?: AbortSignal): Promise<string | undefined> {
  const image = await imageOf(path, signal);
  return image && locks.run(basename(image.directory), () => mountUnlocked(image, signal));
}

/** Lets the link of an image work at `path` too. `images`: the directory that holds the image's. */
export async function linkImagesBeside(path: string, images: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(path, { signal });
  const beside = join(dirname(path), imagesName);
  if ((await files.lstat(beside).catch(ifMissing(undefined))) === undefined) await files.symlink(images, beside);
  if ((await files.realpath(beside)) !== (await files.realpath(images)))
    throw new Error(`${path} cannot lead to an image in ${images}`);
}

/** Makes `path` the link to an image that is yet to be made in `root`. The link comes first, so no image is left without one. */
export async function linkNewImage(path: string, root: string, volume: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(path, { signal });
  await files.mkdir(join(root, imagesName), { recursive: true, mode: 0o700 });
  await linkImagesBeside(path, join(root, imagesName), signal);
  await files.symlink(imageIn(join(imagesName, `${volume}.${randomBytes(4).toString('hex')}`)).files, path);
  for (const directory of new Set([root, dirname(path)])) await files.sync(directory);
}

/** The file gets its name only once it is formatted. A failure leaves no file. */
async function createAndMount(image: VolumeImage, bytes: number, signal?: AbortSignal): Promise<void> {
  const { directory, file } = image;
  const draft = `${file}.new`;
  const removeFiles = () => runProgram('rm', argv`-f -- ${draft} ${file}`);
  try {
    // A file that was deleted stays mounted.
    await unmountImage(image.mountPoint);
    await filesOf(image, signal).mkdir(directory, { recursive: true, mode: 0o700 });
    await filesOf(image, signal).sync(dirname(directory));
    await removeFiles();
    await formatImage(draft, bytes, signal);
    await filesOf(image, signal).renameDurably(draft, file);
    const problem = await mountUnlocked(image, signal);
    if (problem !== undefined) throw new Error(`the node needs loop devices and XFS: the new volume ${problem}`);
  } catch (error) {
    await unmountImage(image.mountPoint);
    await removeFiles();
    throw error;
  }
}

/** A damaged image stays beside the new one until the volume is deleted. */
async function replaceDamaged(image: VolumeImage, bytes: number, signal?: AbortSignal): Promise<void> {
  const aside = `${image.file}.damaged-${Date.now()}`;
  await filesOf(image, signal).renameDurably(image.file, aside);
  await createAndMount(image, bytes, signal).catch(async (error: unknown) => {
    await filesOf(image).renameDurably(aside, image.file);
    throw error;
  });
}

export interface MakeOptions {
  /** An administrator has given the volume's data up. */
  readonly replacesDamaged: boolean;
  readonly signal?: AbortSignal | undefined;
}

/** Makes what is lacking of the image that `path` leads to. An image that exists is never formatted. */
export function makeImage(path: string, image: VolumeImage, bytes: number, options: MakeOptions): Promise<void> {
  const { replacesDamaged, signal } = options;
  const files = filesOf(image, signal);
  return locks.run(basename(image.directory), async () => {
    if (await isReplica(image, signal)) throw new Error(`${path} is a copy of a replicated volume`);
    if (await exists(image, image.file, signal)) {
      const problem = await mountUnlocked(image, signal);
      if (problem !== undefined && !replacesDamaged) throw new Error(`${path} ${problem}`);
      if (problem !== undefined) await replaceDamaged(image, bytes, signal);
    } else
      await createAndMount(image, bytes, signal).catch(async (error: unknown) => {
        await removeIfEmpty(path, image);
        throw new Error(`cannot make the volume's image: ${errorMessage(error)}`, { cause: error });
      });
    await files.mkdir(image.files, { recursive: true });
    await files.sync(image.mountPoint);
    await keepReserved(image, signal);
    await growImage(image, bytes, signal);
  });
}

async function removeIfEmpty(path: string, image: VolumeImage): Promise<void> {
  const files = filesOf(image);
  if ((await files.readdir(image.directory, 'latin1').catch(ifMissing([]))).some((name) => name !== 'mount')) return;
  for (const directory of [image.mountPoint, image.directory]) await files.rmdir(directory).catch(ifMissing(undefined));
  await files.unlink(path);
}

/** Grows a mounted image file to at least that size, and reserves its space on the disk. */
export const applyImageSize = (image: VolumeImage, bytes: number, signal?: AbortSignal): Promise<void> =>
  locks.run(basename(image.directory), async () => {
    const problem = await mountUnlocked(image, signal);
    if (problem !== undefined) throw new Error(`the volume ${problem}`);
    if (await isReplica(image, signal)) return growImage({ ...image, file: image.replica }, bytes, signal);
    await keepReserved(image, signal);
    await growImage(image, bytes, signal);
  });

/** Unmounts an image that no pod uses any more. */
export const closeImage = (image: VolumeImage): Promise<void> =>
  locks.run(basename(image.directory), () => unmountImage(image.mountPoint));

/** Removes an image file, but leaves the link, which the caller removes last. Rejects while anything is mounted in the volume. */
export const removeImage = (image: VolumeImage, signal?: AbortSignal): Promise<void> =>
  locks.run(basename(image.directory), async () => {
    // Only an order in the volume's record, or the volume's deletion, removes a copy of a replicated volume.
    if (await isReplica(image, signal)) return;
    await refuseMountsBelow(image.files, filesOf(image, signal)).catch(ifShutDown);
    await unmountImage(image.mountPoint);
    await runProgram('rm', argv`-rf -- ${image.directory}`, { signal });
    // btrfs makes only the removals in a synced directory durable, and without its link nothing would find the image again.
    await filesOf(image, signal).sync(dirname(image.directory)).catch(ifMissing(undefined));
  });

/** Unmounts the file-backed volumes of a node whose pods have stopped. The files can then be copied. */
export async function unmountImages(dataDir: string): Promise<void> {
  const roots = new Set([defaultVolumesDirectory(dataDir), ...(await recordedParents(dataDir))]);
  // Where no image is mounted, no disk is touched.
  if (!(await mountsBelow('/')).some((point) => point.includes(`/${imagesName}/`))) return;
  for (const root of roots)
    for (const point of await mountsBelow(join(root, imagesName), isolatedFiles(root)))
      if (basename(dirname(dirname(point))) === imagesName) await unmountImage(point);
}
