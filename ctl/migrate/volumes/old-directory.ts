// An old volume's directory on this machine. Programs read it only through a read-only mount, so not even access times change.

import { readFile, realpath, stat, statfs } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { mountsBelow } from '../../../daemon/host/mount-table.ts';
import {
  holeBytesIn,
  isSparse,
  mountsDirectory,
  runBriefly,
  shell,
  timestampsAt,
  type Wrap,
  wrapperFor,
} from '../../../daemon/volumes/entries/node/for-migrate.ts';
import type { CopySource } from '../../../daemon/volumes/operations/rules/copy-pass.ts';
import type { OldDirectory } from '../../../daemon/volumes/operations/rules/operation.ts';
import { isThisMachine } from './this-machine.ts';

const walkTimeoutMs = 3_600_000;
export const viewPath = join(mountsDirectory, 'old');

export interface FoundDirectory {
  /** The directory's real path, with symbolic links resolved. */
  readonly directory: string;
  /** Runs a program for which `viewPath` shows the directory. */
  readonly wrap: Wrap;
}

export function ifAbsent(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error;
}

function inView(wrap: Wrap, script: string): Promise<string> {
  const [program, ...args] = shell(script, viewPath);
  return runBriefly(wrap(program, args), { timeoutMs: walkTimeoutMs });
}

/** A provisioner makes a directory that all can write to. The kubelet, in the place of one whose disk is missing, does not. */
async function mayLackItsDisk(directory: string): Promise<boolean> {
  const fstab = (await readFile('/etc/fstab', 'utf8').catch(ifAbsent)) ?? '';
  return ((await stat(directory)).mode & 0o002) === 0 || fstab.includes(basename(directory));
}

/** Returns the directory if it can be copied from here, or else why not and the way on. `oldNode`: what the user says this machine was. */
export async function findDirectory(
  volume: string,
  { node, path, machine }: OldDirectory,
  oldNode: string | undefined,
): Promise<FoundDirectory | string> {
  const elsewhere = `on the old node ${node}, run as root: balsactl migrate volumes`;
  const giveUp = `balsactl volume accept ${volume}`;
  if (process.getuid?.() !== 0 || (oldNode ?? node) !== node) return elsewhere;
  const directory = await realpath(path).catch(ifAbsent);
  if (directory === undefined)
    return `${path} is not on this machine. Mount its disk, or ${elsewhere}. To give its data up: ${giveUp}`;
  if (oldNode === undefined && machine !== undefined && !(await isThisMachine(machine)))
    return `${path} on this machine may be an earlier copy: ${elsewhere}. If this machine was that node, add --old-node ${node}`;
  if (!(await stat(directory)).isDirectory()) return `${path} is not a directory. To give its data up: ${giveUp}`;
  const mounted = (await mountsBelow(directory)).find((point) => point !== directory);
  if (mounted !== undefined) return `what is mounted on ${mounted} would be left behind: unmount it`;
  const wrap = wrapperFor({ directory }, viewPath);
  if ((await inView(wrap, 'find "$1" -mindepth 1 -print -quit')) === '' && (await mayLackItsDisk(directory)))
    return `${path} is empty, as it would be without its disk. Mount that, or go on with an empty volume: ${giveUp}`;
  return { directory, wrap };
}

/** The directories of a provisioner's in `parent` on this machine. */
export async function volumeDirectoriesIn(parent: string): Promise<string[]> {
  const directory = process.getuid?.() === 0 ? await realpath(parent).catch(ifAbsent) : undefined;
  if (directory === undefined) return [];
  const script = `find "$1" -mindepth 1 -maxdepth 1 -type d -name 'pvc-*' ! -empty -printf '%f/'`;
  const names = (await inView(wrapperFor({ directory }, viewPath), script)).split('/').filter(Boolean);
  return names.sort().map((name) => join(parent, name));
}

/** Files may vanish meanwhile. */
export const usedBytesOf = async ({ wrap }: FoundDirectory): Promise<number> =>
  Number.parseInt(await inView(wrap, 'du -sxk "$1" 2>/dev/null || [ $? = 1 ]'), 10) * 1024;

export async function survey(found: FoundDirectory, measures: boolean, signal: AbortSignal): Promise<CopySource> {
  const facts = { tracksChanges: (await timestampsAt(found.directory, { stat, statfs })) === 'exact' };
  if (!measures) return facts;
  const size = { usedBytes: await usedBytesOf(found) };
  return { ...facts, size, isSparse: isSparse(size, await holeBytesIn(viewPath, signal, found.wrap)) };
}
