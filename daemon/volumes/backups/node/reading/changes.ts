// Tells whether the status of files shows all that has changed since the volume's last backup.
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFileAsync } from '../../../../lib/replace-file.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { podCgroupOf } from './freezer.ts';
import { lastBackupDirectory } from './paths.ts';
import { runBriefly, type Wrap } from './private-mount.ts';
import type { VolumeUser } from './volume-users.ts';

/**
 * How to tell which files have changed since an earlier backup, without missing one:
 * - `Status`: by size, mtime, ctime and inode, as restic does by default;
 * - `Mtime`: by size and mtime alone (`--ignore-inode --ignore-ctime`), because the mount is a copy with new inodes;
 * - `Content`: by reading all files (`--force`).
 */
export type Comparison = 'Status' | 'Mtime' | 'Content';

/** A write to a mapped page changes no time while the page is dirty. So it may have come unseen after a live backup read the file. */
export interface MappedFiles {
  readonly inodes: readonly string[];
  readonly fromMs: number;
  readonly untilMs: number;
}

interface LastBackup {
  readonly backup: string;
  readonly mapped?: MappedFiles | undefined;
}

const maxNamedInodes = 500;
/** For the coarse clock of file systems. */
const marginSeconds = 1;
const scanTimeoutMs = 3_600_000;

/** Prints the inode of each file that a process in the cgroups maps shared and writable. */
const mappedScript = `for pid in $(grep -rhs --include=cgroup.procs . "$@"); do
  grep -s '^[^ ]* rw.s ' "/proc/$pid/maps"
done | grep -Ev ' /dev/|\\(deleted\\)$' | cut -d' ' -f5 | sort -u | head -n ${maxNamedInodes + 1}`;

export async function mappedInodes({ kubelet, signal }: JobContext, users: readonly VolumeUser[]): Promise<string[]> {
  const cgroups = users.flatMap(({ uid, mayWrite }) => (mayWrite && podCgroupOf(uid, kubelet.cgroups)) || []);
  if (cgroups.length === 0) return [];
  return (await runBriefly(['/bin/sh', '-c', mappedScript, 'sh', ...cgroups], { signal })).match(/\d+/g) ?? [];
}

/** Whether a mapped file was written during the last backup, and shows no change since. */
async function hasUnseenWrite({ inodes, fromMs, untilMs }: MappedFiles, mount: Reader, signal: AbortSignal) {
  const named = inodes.flatMap((inode) => ['-o', '-inum', inode]).slice(1);
  const [from, until] = [`@${fromMs / 1000 - marginSeconds}`, `@${untilMs / 1000}`];
  const tests = [
    ...(inodes.length > maxNamedInodes ? [] : ['(', ...named, ')']),
    '-newerct',
    from,
    '!',
    '-newerct',
    until,
  ];
  const args = [mount.path, '-ignore_readdir_race', '-type', 'f', ...tests, '-print', '-quit'];
  return (await runBriefly(mount.wrap('find', args), { signal, timeoutMs: scanTimeoutMs })) !== '';
}

/** Fails if a path has its old mtime and size, but another inode or ctime. */
const sameScript = `set -e; export LC_ALL=C
sort -zu -S 16M -o "$2.both" "$1" "$2"
cut -zd' ' -f2- "$2.both" >"$2.shown"
sort -z -S 16M -o "$2.both" "$2.shown"
sort -zcu "$2.both"`;

interface Reader {
  readonly path: string;
  readonly wrap: Wrap;
  /** For a reflink copy: the status of the volume's own files. */
  readonly fileList?: string | undefined;
}

/** Chooses how to find the changed files. If a change could be missed, all files are read. */
export async function comparisonWith(context: JobContext, mount: Reader, previous: string): Promise<Comparison> {
  const { kubelet, dataDir, operation, signal } = context;
  const directory = lastBackupDirectory(dataDir, operation.source.volume);
  try {
    const last: LastBackup = JSON.parse(await readFile(join(directory, 'backup.json'), 'utf8'));
    if (last.backup !== previous) return 'Content';
    if (mount.fileList === undefined)
      return last.mapped && (await hasUnseenWrite(last.mapped, mount, signal)) ? 'Content' : 'Status';
    const lists = [join(directory, 'files'), mount.fileList];
    await runBriefly(['/bin/sh', '-c', sameScript, 'sh', ...lists], { signal });
    return 'Mtime';
  } catch (err) {
    signal.throwIfAborted();
    kubelet.logger.debug({ err, volume: operation.source.volume }, 'the backup reads all files');
    return 'Content';
  }
}

/** Records this backup for the next comparison. If that fails, the next backup is only slower. */
export async function rememberBackup(context: JobContext, last: LastBackup, fileList?: string): Promise<void> {
  const { kubelet, dataDir, operation, signal } = context;
  const directory = lastBackupDirectory(dataDir, operation.source.volume);
  try {
    await rm(directory, { recursive: true, force: true });
    if (fileList !== undefined) {
      const copy = 'mkdir -p -m 700 "$2" && cp "$1" "$2/files" && sync "$2/files"';
      await runBriefly(['/bin/sh', '-c', copy, 'sh', fileList, directory], { signal });
    }
    await replaceFileAsync(join(directory, 'backup.json'), JSON.stringify(last), 0o600, { directoryMode: 0o700 });
  } catch (err) {
    kubelet.logger.warn({ err, volume: operation.source.volume }, 'the next backup will read all files');
  }
}
