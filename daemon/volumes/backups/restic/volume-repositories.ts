// Whoever has a repository's password can read all of it. So a volume on an agent gets a repository of its own, in a folder of the main
// repository, and the main repository lists its backups. The user's password opens both.
import { createHmac } from 'node:crypto';
import { posix } from 'node:path';
import type { Repository } from '../../../config/backup-config.ts';
import { withUnnamedFile } from '../../../lib/unnamed-file.ts';
import { type Backup, type BackupFacts, entryKind, listBackups, tagFlags } from './backups.ts';
import { isResticError, parseMessage, ResticError } from './errors.ts';
import type { RestoredBackup } from './restore.ts';
import { type ResticOptions, runRestic } from './run-restic.ts';

type Options = Pick<ResticOptions, 'signal' | 'dataDir' | 'lockTimeoutMs' | 'requester'>;

const memoryDirectory = '/dev/shm';
const folderPattern = /^(\.\.\/[^/]+-)?volume-[a-z0-9][a-z0-9.-]*$/;

/**
 * Returns the folder of a volume's repository, relative to the main repository. rest-server allows only two levels of
 * folders, so if the main repository is already that deep, the volume's repository goes beside it instead of inside it.
 */
export function folderOf({ location }: Repository, volume: string): string {
  const [, deepest] = /^rest:https?:\/\/[^/]+(?:\/+[^/]+)+\/+([^/]+)\/*$/.exec(location) ?? [];
  return deepest === undefined ? `volume-${volume}` : `../${deepest}-volume-${volume}`;
}

/** The repository in a folder, with the main repository's password. */
export function repositoryIn(main: Repository, folder: string): Repository {
  if (!folderPattern.test(folder))
    throw new ResticError('Failed', `"${folder}" is not the folder of a volume's backups`);
  const { location } = main;
  if (folder.startsWith('../'))
    return { ...main, location: location.replace(/[^/:]+\/*$/, () => posix.basename(folder)) };
  const separator = /[:/]$/.test(location) ? '' : /^b2:[^:]*$/.test(location) ? ':' : '/';
  return { ...main, location: `${location}${separator}${folder}` };
}

/**
 * Derives the password that a node gets for a volume's repository. It comes from the main repository's master key, so
 * it reveals nothing about the user's password, and stays valid when the user changes that password.
 */
export async function nodePasswordOf(main: Repository, folder: string, options: Options): Promise<string> {
  const output = await runRestic(main, ['cat', 'masterkey', '--no-lock'], options);
  const [, key] = /"encrypt": *"([^"]+)"/.exec(output) ?? [];
  if (key === undefined) throw new ResticError('Failed', 'restic cat masterkey has shown no key');
  return createHmac('sha256', key).update(`balsa ${folder}`).digest('hex');
}

/** A volume's repository with the password that its node may know. The storage's credentials are still in it. */
export interface NodeKey {
  readonly folder: string;
  readonly repository: Repository;
  /** The first digits of the key's ID. */
  readonly keyId: string;
}

/**
 * Returns the node's key for the repository in `folder`, and adds that key if the repository lacks it. With `creates`,
 * a missing repository is created first.
 */
export async function nodeKeyFor(
  main: Repository,
  folder: string,
  { creates, ...options }: Options & { readonly creates: boolean },
): Promise<NodeKey> {
  const owners = repositoryIn(main, folder);
  const nodes = { ...owners, password: await nodePasswordOf(main, folder, options) };
  const readKeyId = async (): Promise<string> => {
    const output = await runRestic(nodes, ['key', 'list', '--json', '--no-lock'], options);
    const keys: { current: boolean; id: string }[] = JSON.parse(/^\[.*/m.exec(output)?.[0] ?? '[]');
    const id = keys.find(({ current }) => current)?.id;
    if (!id) throw new ResticError('Failed', 'restic key list has shown no current key');
    return id;
  };
  const keyId = await readKeyId().catch(async (error: unknown) => {
    if (creates && isResticError(error, 'NoRepository')) await runRestic(owners, ['init'], options);
    else if (!isResticError(error, 'WrongPassword')) throw error;
    await withUnnamedFile(memoryDirectory, nodes.password, (file) =>
      runRestic(owners, ['key', 'add', '--user', 'balsa-node', '--new-password-file', file], options),
    );
    return readKeyId();
  });
  return { folder, keyId, repository: { ...nodes, env: { ...nodes.env, RESTIC_KEY_HINT: keyId } } };
}

/**
 * Returns the repository in `folder`, with a password that opens it. `restic key passwd` on the main repository does
 * not change this repository's password, so the node's password is used if the user's is refused. Writes nothing.
 */
export async function openVolumeRepository(main: Repository, folder: string, options: Options): Promise<Repository> {
  const repository = repositoryIn(main, folder);
  try {
    await runRestic(repository, ['cat', 'config', '--no-lock'], options);
    return repository;
  } catch (error) {
    if (!isResticError(error, 'WrongPassword')) throw error;
    return { ...repository, password: await nodePasswordOf(main, folder, options) };
  }
}

/** The restic snapshot that has a backup's files. */
export const storedBackupOf = ({ id, storedAs = id, path, usedBytes }: Backup): RestoredBackup => ({
  id: storedAs,
  path,
  usedBytes,
});

/** The repository that has a backup's files. */
export const repositoryOfBackup = async (main: Repository, { storedIn }: Backup, options: Options) =>
  storedIn === undefined ? main : openVolumeRepository(main, storedIn, options);

/**
 * Adds an entry to the main repository: a small snapshot that stands for a backup in a volume's repository. Returns the
 * entry's ID, by which users know the backup.
 */
export async function addEntry(
  main: Repository,
  facts: BackupFacts & Required<Pick<BackupFacts, 'storedIn' | 'storedAs' | 'storedPath'>>,
  beganAt: Date,
  options: Options,
): Promise<string> {
  const text = `The files of this backup are in another repository, which the same password opens:

    restic -r <this repository>/${facts.storedIn} restore ${facts.storedAs} --target <directory>
`;
  const time = beganAt.toISOString().slice(0, 19).replace('T', ' ');
  const flags = ['--json', '--quiet', '--time', time, '--stdin', '--stdin-filename', 'README'];
  const inUtc = { ...main, env: { ...main.env, TZ: 'UTC' } };
  const output = await withUnnamedFile(memoryDirectory, text, (stdin) =>
    runRestic(inUtc, ['backup', ...flags, ...tagFlags({ ...facts, kind: entryKind })], { ...options, stdin }),
  );
  const id = output.split('\n').flatMap((line) => parseMessage<{ snapshot_id: string }>(line)?.snapshot_id ?? [])[0];
  if (id === undefined) throw new ResticError('Failed', 'restic backup did not report the ID of its snapshot');
  return id;
}

/** Copies a backup of the main repository into a volume's, unless it is there. Returns the copy. */
export async function copyBackup(main: Repository, backup: Backup, to: Repository, options: Options): Promise<Backup> {
  const from = { RESTIC_FROM_REPOSITORY: main.location, RESTIC_FROM_PASSWORD: main.password };
  await runRestic({ ...to, env: { ...to.env, ...from } }, ['copy', '--no-lock', backup.id], {
    ...options,
    queue: 'copies',
    isLowPriority: true,
  });
  const copies = await listBackups(to, { volume: backup.volume, operation: backup.operation }, options);
  const copy = copies.find(({ time }) => time.getTime() === backup.time.getTime());
  if (copy === undefined) throw new ResticError('Failed', 'restic copy has left no snapshot');
  return copy;
}
