import { mkdir, readdir, rm } from 'node:fs/promises';
import { argv } from '../lib/argv.ts';
import { ifMissing } from '../lib/errors.ts';
import type { Files, IsolatedFiles } from '../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../lib/run-program.ts';
import { isBelow, refuseMountsBelow } from './mount-table.ts';

/** The names in a directory; none when it does not exist. */
export const namesIn = (directory: string): Promise<string[]> => readdir(directory).catch(ifMissing([]));

/** Runs `create`, and again after making its directory if that was missing. The usual case saves a trip to the thread pool. */
export async function createIn(directory: string, create: () => Promise<void>): Promise<void> {
  try {
    await create();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    await mkdir(directory, { recursive: true });
    await create();
  }
}

/** The paths of a directory's entries, as bytes: users' file names need not be UTF-8. */
export async function entriesOf(directory: Buffer, files: Pick<Files, 'readdir'> = { readdir }): Promise<Buffer[]> {
  const names = await files.readdir(directory, 'latin1').catch(ifMissing([]));
  return names.map((name) => Buffer.concat([directory, Buffer.from(`/${name}`, 'latin1')]));
}

/**
 * Removes a directory whose names the kubelet has chosen; for a pod's own, use `removePodTree`. Rejects, and removes nothing, while
 * anything is mounted on or below it.
 */
export async function removeTree(directory: string): Promise<void> {
  await refuseMountsBelow(directory);
  await rm(directory, { recursive: true, force: true }).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENAMETOOLONG') throw error;
    // Unlike Node's, this `rm` reaches deeper than PATH_MAX.
    await runProgram('rm', argv`-rf -- ${directory}`);
  });
}

/** The largest trees in `directory` that hold none of `mounts`, which are suffixes of its path. Touches no mount point. */
export async function pathsAroundMounts(
  directory: string,
  mounts: readonly string[],
  files?: Files,
): Promise<Buffer[]> {
  const points = mounts.map((suffix) => Buffer.from(directory + suffix).toString('latin1'));
  const around = async (path: Buffer): Promise<Buffer[]> => {
    const text = path.toString('latin1');
    if (points.includes(text)) return [];
    if (!points.some((point) => isBelow(point, text))) return [path];
    return (await Promise.all((await entriesOf(path, files)).map(around))).flat();
  };
  return around(Buffer.from(directory));
}

/** Whether a directory has an entry that `isIgnored` does not accept. It never holds all names in memory. */
export async function hasEntries(
  files: Pick<IsolatedFiles, 'opendir'>,
  directory: string,
  isIgnored: (name: string) => boolean = () => false,
): Promise<boolean> {
  for await (const { name } of await files.opendir(directory, { encoding: 'latin1' }))
    if (!isIgnored(name)) return true;
  return false;
}

/** The line that `du` or `df` prints, with LC_ALL=C, for a path that does not exist. */
export const missingFileLine = /No such file or directory$/;
