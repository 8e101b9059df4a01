// Restores a backup's files, with the owner, mode and attributes of their root, into an empty directory.
import { resolve } from 'node:path';
import type { Repository } from '../../../config/backup-config.ts';
import { ProgramError, runProgram } from '../../../lib/run-program.ts';
import type { Backup } from './backups.ts';
import { isLockNotSaved, isResticError, parseMessage, ResticError } from './errors.ts';
import { type ResticOptions, runRestic } from './run-restic.ts';
import { findRestic } from './versions.ts';

export type RestoredBackup = Pick<Backup, 'id' | 'path' | 'usedBytes'>;
type Options = Pick<ResticOptions, 'signal' | 'dataDir' | 'requester' | 'onWarning'>;

/** Stays empty on the host. */
const target = '/run/balsa-volumes';
const digTimeoutMs = 24 * 3_600_000;

/**
 * restic restores below the path that it has backed up, so the directory is mounted there. An agent may have written the snapshot, so
 * restic follows no symbolic link in it, where the kernel and `mount` know that option, and other paths get next to no space.
 */
const mountScript = `set -e
mkdir -p ${target}
mount -n -t tmpfs -o mode=700,size=1m,nr_inodes=1k tmpfs ${target}
mkdir -p "$2"
mount -n -o bind "$1" "$2"
for point in ${target} "$2"; do mount -n -o remount,bind,nodev,nosuid,noexec,nosymfollow none "$point"; done
shift 2
exec "$@"`;

const unshareArguments = (directory: string, mountPoint: string): string[] => [
  '-m',
  '--propagation',
  'slave',
  '/bin/sh',
  '-c',
  mountScript,
  'restore',
  directory,
  mountPoint,
];

/** Whether this process can restore into the directory, and whether restic would follow a hostile snapshot's links there. */
export async function restoreSupport(
  directory: string,
  signal: AbortSignal,
): Promise<'safe' | 'followsLinks' | 'none'> {
  if (process.geteuid?.() !== 0) return 'none';
  const mountPoint = `${target}/probe`;
  const args = [...unshareArguments(directory, mountPoint), 'grep', '-F', ` ${mountPoint} `, '/proc/self/mountinfo'];
  return (await runProgram('unshare', args, { signal })).stdout.includes('nosymfollow') ? 'safe' : 'followsLinks';
}

/** Punching holes changes a file's time, and would take a program's capabilities. */
const digScript = `for file; do
  time=$(stat -c %y "$file") && fallocate --dig-holes "$file" && touch -m -d "$time" "$file" || exit
done`;

async function digHoles(directory: string, signal: AbortSignal | undefined): Promise<void> {
  const large = [`${directory}/`, '-type', 'f', '-size', '+1024k', '!', '-perm', '/111'];
  const dig = ['-exec', '/bin/sh', '-c', digScript, 'dig', '{}', '+'];
  await runProgram('find', [...large, ...dig], { signal, isTethered: true, timeoutMs: digTimeoutMs }).catch(
    (error: unknown) => {
      // Some file systems have no holes. The files are whole all the same.
      if (!(error instanceof ProgramError) || error.exitCode === undefined) throw error;
    },
  );
}

/** Returns the space that the files take while they are restored. An old restic writes their holes out. */
export async function bytesToRestore(
  repository: Repository,
  backup: RestoredBackup,
  options: Options,
): Promise<number> {
  const usedBytes = Number(backup.usedBytes ?? Number.NaN);
  if (usedBytes >= 0 && (await findRestic(options.signal)).can('sparseRestore')) return usedBytes;
  const stats = await runRestic(repository, ['stats', '--json', '--no-lock', backup.id], options);
  const sizes = stats.split('\n').map((line) => parseMessage<{ total_size: number }>(line)?.total_size ?? 0);
  return Math.max(usedBytes || 0, ...sizes);
}

interface RestoreOptions extends Options, Pick<ResticOptions, 'isLowPriority'> {
  /** restic reads the files again, and compares them with the digests in the backup. */
  readonly verifies?: boolean;
  /** The caller knows that nothing prunes the repository meanwhile. */
  readonly needsNoLock?: boolean;
  onProgress(doneBytes: number, totalBytes: number): void;
}

export async function restoreDirectory(
  repository: Repository,
  backup: RestoredBackup,
  directory: string,
  { onProgress, verifies, needsNoLock, ...options }: RestoreOptions,
): Promise<void> {
  const { signal } = options;
  const restic = await findRestic(signal);
  const mountPoint = `${target}${resolve('/', backup.path)}`;
  const flags = [
    restic.can('sparseRestore') ? '--sparse' : [],
    restic.can('restoreProgress') ? '--json' : [],
    verifies ? '--verify' : [],
  ].flat();
  let doneBytes = 0;
  const restore = (...more: string[]): Promise<string> =>
    runRestic(repository, ['restore', ...flags, ...more, '--target', target, backup.id], {
      ...options,
      queue: 'restores',
      keepsLocks: true,
      progress: () => doneBytes,
      wrap: (program, args) => ['unshare', ...unshareArguments(directory, mountPoint), program, ...args],
      onLine(line, stream) {
        if (stream === 'stderr' && isLockNotSaved(line))
          throw new ResticError('Locked', 'restic cannot lock the repository');
        const status = parseMessage<{ bytes_restored: number; total_bytes: number }>(line);
        if (status?.message_type !== 'status') return;
        doneBytes = status.bytes_restored ?? 0;
        onProgress(doneBytes, status.total_bytes ?? 0);
      },
    });
  // A lock keeps a prune away, but neither a dead node's lock nor a read-only or full repository may hold up a restore. restic checks what it reads.
  await (needsNoLock ? restore('--no-lock') : restore()).catch((error: unknown) =>
    isResticError(error, 'Locked') ? restore('--no-lock') : Promise.reject(error),
  );
  if (!restic.can('sparseRestore')) await digHoles(directory, signal);
}
