// The identity of a local-path volume: a file beside its directory, so on the same disk and out of the pod's sight.
//
// A directory with another inode than its identity names is still the volume if it has files, as
// after a restore, or if it was copied together with its identity.

import { basename, dirname, join } from 'node:path';
import { hasEntries } from '../../../host/files.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { type FileStatus, hasType, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { LocalPath } from '../rules/volume.ts';
import { mountImageOf } from './image.ts';

export const identitiesName = '.balsa-identities';

/** Holds the identities of the volume at `path` and of its neighbours. */
export const identitiesDirectory = (path: string): string => join(dirname(path), identitiesName);

export const identityFile = (path: string): string => join(identitiesDirectory(path), basename(path));

/** Lists the last backups of the volume's files on this disk. */
export const rememberedBackupsFile = (path: string): string =>
  join(identitiesDirectory(path), `.${basename(path).split('_')[0]}.backups`);

/** Tells a volume's directory from one that was made later at its path. */
interface Fingerprint {
  readonly directory: string;
  /** The inode of the identities' directory. It changes when the volumes are copied together with their identities. */
  readonly identities: string;
  /** The directory is on another file system than its identity: a mount point, or a link to one. */
  readonly isOwnDisk: boolean;
}

interface Identity extends Fingerprint {
  readonly format: 1;
  readonly generation: number;
}

export interface VolumeOnDisk {
  /** The generation in the identity file. 0 if that file is missing or unreadable. */
  readonly generation: number;
  /** Why the directory is not the volume, whatever the API says. */
  readonly problem?: string;
  /** The identity describes this very directory. */
  readonly isCurrent: boolean;
}

/** File systems reuse inode numbers at once, and device numbers change with a reboot. */
const inodeOf = ({ ino, birthtimeMs }: FileStatus): string => `${ino}/${birthtimeMs}`;

const fingerprintOf = (directory: FileStatus, identities: FileStatus): Fingerprint => ({
  directory: inodeOf(directory),
  identities: inodeOf(identities),
  isOwnDisk: directory.dev !== identities.dev,
});

/** Parses an identity file. Returns undefined if it is damaged. */
function parseIdentity(text: string): Identity | undefined {
  try {
    const identity: Identity | null = JSON.parse(text);
    return identity !== null && Number.isSafeInteger(identity.generation) ? identity : undefined;
  } catch {
    return undefined;
  }
}

async function inspect(path: string, signal?: AbortSignal): Promise<VolumeOnDisk> {
  const files = isolatedFiles(path, { signal });
  const identity = parseIdentity(await files.readFile(identityFile(path), 'utf8').catch(ifMissing('')));
  const found = { generation: identity?.generation ?? 0, isCurrent: false };
  const problem = await mountImageOf(path, signal);
  if (problem !== undefined) return { ...found, problem };
  const directory = await files.stat(path).catch(ifMissing(undefined));
  if (directory === undefined) return { ...found, problem: 'does not exist' };
  if (!hasType(directory, 'S_IFDIR')) return { ...found, problem: 'is not a directory' };
  if (identity === undefined) return found;
  const now = fingerprintOf(directory, await files.stat(identitiesDirectory(path)));
  if (identity.isOwnDisk && !now.isOwnDisk) return { ...found, problem: 'has lost the disk that was mounted on it' };
  const wasCopied = now.identities !== identity.identities;
  if (now.directory === identity.directory) return { ...found, isCurrent: !wasCopied };
  // A new directory with files in it is a restored one.
  const isReplaced = !wasCopied && !(await hasEntries(files, path, (name) => name === 'lost+found'));
  return isReplaced ? { ...found, problem: 'has been replaced by an empty directory' } : found;
}

/**
 * The generation of the identity beside a path, or 0. Unlike `inspectVolume` it mounts no image, and rejects if the identity cannot
 * be read: before files are deleted or replaced, an error must not pass for an older generation.
 */
export async function generationOnDisk(path: string, signal?: AbortSignal): Promise<number> {
  const file = identityFile(path);
  const text = await isolatedFiles(path, { signal }).readFile(file, 'utf8').catch(ifMissing(undefined));
  if (text === undefined) return 0;
  const identity = parseIdentity(text);
  if (identity === undefined)
    throw new Error(`${file} is damaged: remove it if the files in ${path} may be replaced or deleted`);
  return identity.generation;
}

/** Inspects a volume's path, after mounting it if it is file-backed. Rejects if the file system does not answer. */
export const inspectVolume = ({ path }: LocalPath, signal?: AbortSignal): Promise<VolumeOnDisk> =>
  inspect(path, signal).catch((error: NodeJS.ErrnoException) => {
    if (typeof error.code !== 'string' || signal?.aborted) throw error;
    return {
      generation: 0,
      isCurrent: false,
      problem: `cannot be read (${error.code}), so its file system may need fsck`,
    };
  });

/** Why a directory is not the volume of that generation; undefined if it is. Generation 0 takes any directory. */
export function whyMissing(found: VolumeOnDisk, generation: number): string | undefined {
  if (found.problem !== undefined || found.generation >= generation) return found.problem;
  return found.generation === 0
    ? `has no identity in ${identitiesName} beside it, so it may be another directory`
    : 'is from before the volume was replaced';
}

/** Declares the directory at the volume's path to be the volume. Both then survive a power cut. */
export const writeIdentity = ({ path }: LocalPath, generation: number): Promise<void> => write(path, generation);

/** For a copy of a replicated volume, which need not be mounted. Its ID already tells it from any other directory. */
export const writeCopyIdentity = ({ path }: LocalPath, generation: number): Promise<void> =>
  write(path, generation, { directory: '', identities: '', isOwnDisk: true });

async function write(path: string, generation: number, given?: Fingerprint): Promise<void> {
  const files = isolatedFiles(path);
  const identities = identitiesDirectory(path);
  await files.mkdir(identities, { recursive: true, mode: 0o700 });
  await files.sync(dirname(path));
  const fingerprint = given ?? fingerprintOf(await files.stat(path), await files.stat(identities));
  const identity: Identity = { format: 1, generation, ...fingerprint };
  // The directory's own name may already be as long as a name can be.
  const draft = join(identities, `.${basename(path).split('_')[0]}`);
  await files.replaceFile(identityFile(path), `${JSON.stringify(identity)}\n`, draft);
}

export async function removeIdentity({ path }: LocalPath): Promise<void> {
  const [files, file] = [isolatedFiles(path), identityFile(path)];
  await files.unlink(rememberedBackupsFile(path)).catch(ifMissing(undefined));
  await files.unlink(file).then(() => files.sync(dirname(file)), ifMissing(undefined));
}
