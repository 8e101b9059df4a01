import { existsSync, readdirSync, rmSync, statfsSync, statSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { errorMessage } from '../lib/errors.ts';
import { makeDurableDirectory, renameDurably } from '../lib/replace-file.ts';
import { SnapshotFileError, snapshotLabel } from '../store/snapshot/snapshot-file.ts';
import { decryptFile, type EncryptionHeader, encryptionHeaderOf } from './encrypted-snapshot.ts';
import { type ClusterLabel, parseLabel, type SnapshotOrigin } from './label.ts';

export interface SnapshotFile {
  readonly path: string;
  /** Bytes. */
  readonly size: number;
  readonly takenAt: Date;
  /** Why it cannot be restored, if a check has found that. */
  readonly damage?: string | undefined;
}

/** `2026-01-31T12-00-00.000Z`: sorts by time, and needs no quoting in a shell. */
export const timeInName = (time: Date): string => time.toISOString().replaceAll(':', '-');

/** Where the scheduled snapshot of that time goes. */
export const scheduledPath = (directory: string, time: Date): string => join(directory, `${timeInName(time)}.snapshot`);

/** The time of a name that `scheduledPath` gives. */
export function timeOf(name: string): Date | undefined {
  const [, day, hours, minutes, rest] = /^(\d{4}-\d\d-\d\dT)(\d\d)-(\d\d)-([\d.]+Z)\.snapshot$/.exec(name) ?? [];
  return day === undefined ? undefined : new Date(`${day}${hours}:${minutes}:${rest}`);
}

/** The files in a directory that are named as scheduled snapshots are, oldest first. */
export function snapshotsIn(directory: string): readonly SnapshotFile[] {
  if (!existsSync(directory)) return [];
  return readdirSync(directory)
    .sort()
    .flatMap((name) => {
      const takenAt = timeOf(name);
      const path = join(directory, name);
      // Another server that shares the directory may have removed it meanwhile.
      const stats = takenAt && statSync(path, { throwIfNoEntry: false });
      return takenAt !== undefined && stats?.isFile() ? [{ path, size: stats.size, takenAt }] : [];
    });
}

/** Sorts snapshots, the oldest first. One that is dated after `now` was taken before the clock was set back. */
export function byAge(snapshots: readonly SnapshotFile[], now: Date): readonly SnapshotFile[] {
  const isOfLater = ({ takenAt }: SnapshotFile): boolean => takenAt > now;
  return [...snapshots.filter(isOfLater), ...snapshots.filter((each) => !isOfLater(each))];
}

/** Reads all of a snapshot file. `password` is that of an encrypted one. Throws SnapshotFileError. */
export async function verifySnapshot(path: string, password?: string): Promise<void> {
  if (password === undefined) await snapshotLabel(path);
  else for await (const _ of decryptFile(path, password));
}

/**
 * Writes a snapshot to `draft`, reads it back, and only then names it `path`: what has that name is whole and on disk. `draft` is
 * overwritten, so it must be the caller's own; `path` never is. `password` is that of encrypted content.
 */
export async function writeSnapshot(
  { path, draft, password }: { readonly path: string; readonly draft: string; readonly password?: string | undefined },
  content: AsyncIterable<Buffer>,
  signal?: AbortSignal,
): Promise<void> {
  // Opened before anything can fail: a stream that opens its file itself may still do so after the draft was removed.
  const file = await open(draft, 'w', 0o600);
  try {
    await pipeline(content, file.createWriteStream({ flush: true }), signal === undefined ? {} : { signal });
    await verifySnapshot(draft, password);
    if (existsSync(path)) throw new Error(`${path} is there already: choose another name`);
    renameDurably(draft, path);
  } catch (error) {
    rmSync(draft, { force: true });
    throw error;
  }
}

/** The space that a snapshot must leave free, so that it never fills the disk. */
const spareBytes = 64 * 1024 * 1024;

/** Throws unless there is free space for a snapshot, and for the temporary file that it is made in. */
export function requireFreeSpace(
  directory: string,
  storeBytes: number,
  remedy = 'free some space, or choose another with balsactl snapshot schedule --directory <path> --every <duration> --keep <number>',
): void {
  const { bavail, bsize, blocks } = statfsSync(directory);
  const needed = 2 * storeBytes + spareBytes;
  // Some network file systems report no size at all.
  if (blocks === 0 || bavail * bsize >= needed) return;
  throw new Error(`${directory} has less than ${Math.ceil(needed / 2 ** 20)} MiB free: ${remedy}`);
}

/** Makes the directory, and returns the draft of a server in it: always the same, so that crashes leave one at most. */
export function draftIn(directory: string, server: string): string {
  makeDurableDirectory(directory, 0o700);
  return join(directory, `.${server.slice(0, 200)}.part`);
}

function ifDamagedOrGone(error: unknown): undefined {
  if (error instanceof SnapshotFileError || (error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
  throw error;
}

/** Undefined for a file that is damaged, gone, encrypted, or not labelled by Balsa. */
export const labelOf = (path: string): Promise<ClusterLabel | undefined> =>
  snapshotLabel(path).then(parseLabel).catch(ifDamagedOrGone);

export interface KnownSnapshot {
  readonly origin: SnapshotOrigin & Pick<ClusterLabel, 'version'>;
  /** Undefined for a plain snapshot. */
  readonly header: EncryptionHeader | undefined;
}

/** Undefined for a file that is damaged, gone, or not labelled by Balsa. */
async function inspectSnapshot(path: string): Promise<KnownSnapshot | undefined> {
  const header = await encryptionHeaderOf(path).catch(ifDamagedOrGone);
  const origin = header ?? (await labelOf(path));
  return origin && { origin, header };
}

/** The newest whole snapshot that `isWanted` accepts. `files` are oldest first. */
export async function newestSnapshot(
  files: readonly SnapshotFile[],
  isWanted: (origin: SnapshotOrigin) => boolean,
): Promise<(KnownSnapshot & { readonly file: SnapshotFile }) | undefined> {
  for (const file of files.toReversed()) {
    const known = await inspectSnapshot(file.path);
    if (known !== undefined && isWanted(known.origin)) return { ...known, file };
  }
  return undefined;
}

/**
 * Removes the oldest snapshots beyond `keep`, and returns their paths. Only whole files whose label `isOwn` accepts are counted or
 * removed: a name alone does not say whose a file is.
 */
export async function pruneSnapshots(
  directory: string,
  { keep, now, isOwn }: { readonly keep: number; readonly now: Date; isOwn(origin: SnapshotOrigin): boolean },
): Promise<readonly string[]> {
  const named = byAge(snapshotsIn(directory), now);
  if (keep < 1 || named.length <= keep) return [];
  const own: string[] = [];
  const failures: string[] = [];
  for (const { path } of named) {
    try {
      const known = await inspectSnapshot(path);
      if (known !== undefined && isOwn(known.origin)) own.push(path);
    } catch (error) {
      failures.push(`cannot read ${path}: ${errorMessage(error)}`);
    }
  }
  const surplus = own.slice(0, -keep);
  for (const path of surplus) {
    try {
      rmSync(path, { force: true });
    } catch (error) {
      failures.push(`cannot remove ${path}: ${errorMessage(error)}`);
    }
  }
  // Thrown last, so that one bad file does not let the others fill the disk.
  if (failures.length > 0) throw new Error(failures.join('; '));
  return surplus;
}
