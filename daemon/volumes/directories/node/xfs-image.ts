// An XFS file system in a file whose disk space is reserved. XFS grows while it is mounted without CAP_SYS_RESOURCE,
// which ext4 needs, and has no fixed number of inodes.

import { readFile, writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { fileSystemUsage } from '../../../host/file-system-usage.ts';
import { isMountPoint, unmountBelow } from '../../../host/mount-table.ts';
import { makeRoom } from '../../../host/trash-space.ts';
import { argv } from '../../../lib/argv.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { ProgramError, runProgram } from '../../../lib/run-program.ts';
import { imageBytesFor, logFor, regularLogBytes, totalFor } from '../rules/image-size.ts';
import { mebibytes, runXfsProgram, xfsValue } from './xfs-programs.ts';

const MiB = 2 ** 20;
const blockBytes = 4096;
const syncTimeoutMs = 600_000;
const peerGrowthTimeoutMs = 20_000;
const btrfsType = 0x9123683e;

export interface MountedImage {
  readonly file: string;
  readonly mountPoint: string;
}

/** Allocates the file's first `bytes`. After a failure the file is as long as it was. */
export async function reserve(file: string, bytes: number, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(dirname(file), { signal });
  const { size, blocks } = await files.stat(file);
  const neededBytes = bytes - blocks * 512;
  if (size >= bytes && neededBytes <= 0) return;
  await makeRoom(dirname(file), neededBytes);
  const { availableBytes } = await fileSystemUsage(file, files);
  // The message omits the free bytes, so that it stays the same from one attempt to the next.
  if (neededBytes > availableBytes)
    throw new Error(`not enough free space on the node's disk for a volume file of ${mebibytes(bytes)}`);
  // XFS requires free space for the whole range, even for the part that is allocated.
  const offset = blocks * 512 >= size ? size : 0;
  try {
    const length = Math.max(bytes, size) - offset;
    await runProgram('fallocate', argv`--offset ${offset} --length ${length} ${file}`, { signal });
    await files.sync(file);
  } catch (error) {
    await runProgram('truncate', argv`--size ${size} ${file}`);
    throw error;
  }
}

export async function createImageFile(file: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(dirname(file), { signal });
  await files.appendFile(file, '', { mode: 0o600, flag: 'ax' });
  // With copy-on-write, each write would need new disk space.
  if ((await files.statfs(file)).type >>> 0 === btrfsType) await runProgram('chattr', argv`+C ${file}`, { signal });
}

/** Makes a new file with an empty file system for `bytes` of files. */
export async function formatImage(file: string, bytes: number, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(dirname(file), { signal });
  await createImageFile(file, signal);
  await reserve(file, imageBytesFor(bytes), signal);
  // -K: a discard would release the reserved space. Sectors of 4 KiB suit every disk that the image may be copied to.
  // cowextsize: during a backup, XFS would otherwise set 128 KiB aside for each page that a database overwrites.
  const args = argv`-q -K -s size=${blockBytes} -m rmapbt=0,reflink=1 -d cowextsize=1 -l size=${logFor(bytes)} ${file}`;
  await runXfsProgram('mkfs.xfs', args, { signal }).catch((error: unknown) => {
    if (!(error instanceof ProgramError) || logFor(bytes) === regularLogBytes) throw error;
    return runXfsProgram('mkfs.xfs', argv`--unsupported ${args}`, { signal });
  });
  await files.sync(file);
}

/** The directory in /sys of the device that is mounted there. */
async function deviceOf(mountPoint: string, signal?: AbortSignal): Promise<string> {
  const files = isolatedFiles(mountPoint, { signal });
  const { dev } = await files.stat(mountPoint);
  return files.realpath(`/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`);
}

/** Keeps `fstrim` from making holes in the file, and fills those that a copy has left. */
export async function keepReserved({ file, mountPoint }: MountedImage, signal?: AbortSignal): Promise<void> {
  // Recent kernels keep this limit for the device's later users, and refuse to undo it.
  const discardLimit = `${await deviceOf(mountPoint, signal)}/queue/discard_max_bytes`;
  if (Number(await readFile(discardLimit, 'utf8')) !== 0) await writeFile(discardLimit, '0');
  await reserve(file, (await isolatedFiles(dirname(file), { signal }).stat(file)).size, signal);
}

/** A file system that has shut down is unmounted too. */
export async function unmountImage(mountPoint: string): Promise<void> {
  const files = isolatedFiles(dirname(mountPoint));
  if (!(await isMountPoint(mountPoint, files))) return;
  const isAlive = await isolatedFiles(mountPoint).stat(mountPoint).catch(ifShutDown);
  // A container may keep the file system, and its cache.
  if (isAlive) await runProgram('sync', argv`-f ${mountPoint}`, { timeoutMs: syncTimeoutMs });
  await unmountBelow(mountPoint);
  // This ends the copies of the mount in other mount namespaces, which would keep the loop device.
  await files.rmdir(mountPoint);
  // A full disk must not keep the volume from being deleted. The next mount makes the directory.
  await files.mkdir(mountPoint).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOSPC') throw error;
  });
}

/** For `catch`: XFS answers every call with EIO once it has met damage. */
export function ifShutDown(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'EIO') throw error;
}

/** A replicated volume's loop grows its DRBD device, once the files of both copies have grown. */
async function growDevice(device: string, bytes: number, signal?: AbortSignal): Promise<void> {
  if (basename(device).startsWith('loop')) {
    await runProgram('losetup', argv`--set-capacity ${`/dev/${basename(device)}`}`, { signal });
    return;
  }
  const hasGrown = async (): Promise<boolean> => Number(await readFile(`${device}/size`, 'utf8')) * 512 >= bytes;
  if (!(await pollUntil(hasGrown, { intervalMs: 200, timeoutMs: peerGrowthTimeoutMs, signal })))
    throw new Error('the other copy has not grown yet, or is being synced or compared: see balsactl volume list');
}

/** Grows the file, its device and the file system. Each step can be repeated, and nothing ever shrinks. */
export async function growImage(
  { file, mountPoint }: MountedImage,
  bytes: number,
  signal?: AbortSignal,
): Promise<void> {
  const files = isolatedFiles(mountPoint, { signal });
  const totalNow = async (): Promise<number> => (await fileSystemUsage(mountPoint, files)).capacityBytes;
  // XFS drops a last allocation group that would be tiny.
  const isEnough = (total: number): boolean => total > totalFor(bytes) - MiB;
  const total = await totalNow();
  if (isEnough(total)) return;
  const options = { signal, directory: mountPoint };
  const logBytes = (await xfsValue('statfs', 'geom.datablocks', options)) * blockBytes - total;
  const imageBytes = totalFor(bytes) + logBytes;
  await reserve(file, imageBytes, signal);
  await growDevice(await deviceOf(mountPoint, signal), imageBytes, signal);
  await runXfsProgram('xfs_growfs', argv`-D ${imageBytes / blockBytes} ${mountPoint}`, { signal });
  // A label writes the superblock in place. Kernels before 6.12 may fail to replay a log that has the growth.
  await runXfsProgram('xfs_io', argv`-c ${'label -s balsa'} .`, options);
  if (!isEnough(await totalNow())) throw new Error(`xfs_growfs has not grown ${mountPoint}`);
}
