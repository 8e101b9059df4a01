// Makes, renames and removes the directory of a local-path volume, with whatever enforces its size.

import { basename, dirname, join } from 'node:path';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { mountsBelow, refuseMountsBelow } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { isConverted } from '../../operations/rules/conversion.ts';
import { stagingName } from '../../operations/rules/operation.ts';
import { enforcesSize, sizeOf } from '../rules/size.ts';
import { isAccepted } from '../rules/volume.ts';
import {
  applyImageSize,
  imageOf,
  linkImagesBeside,
  linkNewImage,
  makeImage,
  mountImageOf,
  removeImage,
} from './image.ts';
import { applyQuota, hasProjectQuotas, quotaOf, removeQuota } from './project-quota.ts';

/** The timeout is long, because a volume may have millions of files. */
const removeTimeoutMs = 3_600_000;

/** With a quota or an image file, `statfs` of the volume's path has the volume's own size and use, and other files there take its space. */
export type Backing = 'Directory' | 'Quota' | 'Image';

/** Returns how the volume's size is enforced on disk, whatever its class asks for. Runs no program. */
export async function backingOf(path: string, signal?: AbortSignal): Promise<Backing> {
  if ((await imageOf(path, signal)) !== undefined) return 'Image';
  return (await quotaOf(path, signal)) === undefined ? 'Directory' : 'Quota';
}

const isStaging = (directory: string): boolean => basename(dirname(directory)) === stagingName;

/** The directory of volumes that has the path, or its operation's directory. */
const rootOf = (path: string): string => (isStaging(dirname(path)) ? join(path, '../../..') : dirname(path));

/** Makes an existing volume directory ready for use. */
export async function openDirectory(path: string, _volume: PersistentVolume, signal?: AbortSignal): Promise<void> {
  const problem = await mountImageOf(path, signal);
  if (problem !== undefined) throw new Error(`${path} ${problem}`);
  await isolatedFiles(path, { signal }).stat(path);
}

/** Returns whether the path is free now. A link, a mount point and a directory with files stay. */
const removeIfEmpty = (path: string, signal?: AbortSignal): Promise<boolean> =>
  isolatedFiles(path, { signal })
    .rmdir(path)
    .then(
      () => true,
      (error: NodeJS.ErrnoException) => {
        if (!['ENOENT', 'ENOTEMPTY', 'ENOTDIR', 'EBUSY'].includes(error.code ?? '')) throw error;
        return error.code === 'ENOENT';
      },
    );

async function makeWithQuota(path: string, bytes: number, signal?: AbortSignal): Promise<void> {
  await isolatedFiles(path, { signal }).mkdir(path, { recursive: true });
  await applyQuota(path, bytes, signal).catch(async (error: unknown) => {
    await removeIfEmpty(path);
    throw error;
  });
}

/** A file-backed volume holds a little more than its size, so the files of a full one need a little more in their next place. */
function sizeToHold(size: number, neededBytes: number): number {
  const slackBytes = 2 * 2 ** 20;
  return neededBytes < size * 0.9
    ? size
    : Math.ceil(Math.max(size, Math.min(neededBytes * 1.02, size * 1.15) + slackBytes));
}

/**
 * Makes a directory for the volume's files unless it exists, and opens it. The path may then be a symbolic link.
 * `neededBytes`: what is about to be copied into it.
 */
export async function makeDirectory(
  path: string,
  volume: PersistentVolume,
  signal?: AbortSignal,
  neededBytes = 0,
): Promise<void> {
  const files = isolatedFiles(path, { signal });
  const bytes = sizeToHold(sizeOf(volume), neededBytes);
  // Volumes are writable for all, so a new directory of volumes keeps the host's users out. Those above it may be others' too.
  await files.mkdir(dirname(dirname(path)), { recursive: true });
  await files.mkdir(dirname(path), { recursive: true, mode: 0o700 });
  if (enforcesSize(volume) && (await imageOf(path, signal)) === undefined) {
    if (!isConverted(volume) && (await hasProjectQuotas(rootOf(path), signal)))
      return makeWithQuota(path, bytes, signal);
    if (await removeIfEmpty(path, signal)) await linkNewImage(path, rootOf(path), volume.metadata.name ?? '', signal);
  }
  const image = await imageOf(path, signal);
  if (image === undefined) await files.mkdir(path, { recursive: true });
  else await makeImage(path, image, bytes, { replacesDamaged: isAccepted(volume), signal });
}

/** Limits an open directory to `bytes`, unless it has more. Runs no program if all is as it should be. */
export async function applySize(path: string, bytes: number, signal?: AbortSignal): Promise<void> {
  const image = await imageOf(path, signal);
  if (image !== undefined) return applyImageSize(image, bytes, signal);
  if ((await quotaOf(path, signal)) === undefined && !(await hasProjectQuotas(dirname(path), signal)))
    throw new Error(
      `the size is not enforced, because ${path} is a plain directory on a file system without project quotas: mount that with prjquota, or restore or move the volume`,
    );
  await applyQuota(path, bytes, signal);
}

/** Why `renameDirectory` would fail; undefined if nothing says so. */
export async function whyNotRenamed(path: string): Promise<string | undefined> {
  const [mounted] = await mountsBelow(path, isolatedFiles(path));
  return mounted && `something is mounted on ${mounted}`;
}

/** Renames atomically and durably. `openDirectory` has the directory ready for use again. */
export async function renameDirectory(from: string, to: string, signal?: AbortSignal): Promise<void> {
  const image = await imageOf(from, signal);
  if (image !== undefined) await linkImagesBeside(to, dirname(image.directory), signal);
  await isolatedFiles(to, { signal }).renameDurably(from, to);
}

/** Rejects, and removes nothing, while anything else is mounted on or below it. A power cut does not bring the directory back. */
export async function removeDirectory(path: string, signal?: AbortSignal): Promise<void> {
  const files = isolatedFiles(path, { signal });
  await refuseMountsBelow(path, files);
  const names = isStaging(path) ? await files.readdir(path, 'latin1').catch(ifMissing([])) : [''];
  for (const directory of names.map((name) => join(path, name))) {
    const image = await imageOf(directory, signal);
    await (image === undefined ? removeQuota(directory, signal) : removeImage(image, signal));
  }
  await runProgram('rm', argv`-rf -- ${path}`, { signal, timeoutMs: removeTimeoutMs });
  await files.sync(dirname(path)).catch(ifMissing(undefined));
}
