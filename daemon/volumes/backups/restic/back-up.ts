// Runs `restic backup` on a directory whose files may change, and leaves no snapshot that lacks files.
import { join } from 'node:path';
import type { Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { type BackupFacts, listBackups, shortId, tagFlags } from './backups.ts';
import { causeOf, isDirectory, isResticError, parseMessage, ResticError } from './errors.ts';
import { type ResticOptions, runRestic } from './run-restic.ts';
import { findRestic } from './versions.ts';

export interface BackupRequest {
  readonly path: string;
  /** `operation` must be unique. */
  readonly facts: BackupFacts & { readonly operation: string };
  /** Such as `--parent`. */
  readonly flags: readonly string[];
  /** `totalBytes` is 0 while restic counts. */
  onProgress(doneBytes: number, totalBytes: number): void;
}

interface Report {
  readonly progress?: readonly [doneBytes: number, totalBytes: number];
  /** Why a file could not be read. */
  readonly error?: string | undefined;
  /** The restic snapshot's ID, or its first 8 digits. */
  readonly snapshot?: string | undefined;
}

interface JsonLine {
  readonly bytes_done: number;
  readonly total_bytes: number;
  readonly during: string;
  readonly error: { readonly message?: string };
  readonly snapshot_id: string;
}

function readJson(line: string): Report {
  const json = parseMessage<JsonLine>(line);
  if (json?.message_type === 'status') return { progress: [json.bytes_done ?? 0, json.total_bytes ?? 0] };
  if (json?.message_type === 'error' && json.during !== 'scan') return { error: json.error?.message ?? line };
  return { snapshot: json?.snapshot_id };
}

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
const bytesOf = (count = '0', unit = 'B'): number => Math.round(Number(count) * 1024 ** units.indexOf(unit));

/** The output of releases whose JSON does not say why a file could not be read. */
function readText(line: string, stream: string): Report {
  if (stream === 'stderr') return { error: /^error: (.*)/s.exec(line)?.[1] };
  const status = /^\[[\d:]+\] .*?\d+ files ([\d.]+) (\w+), (?:total \d+ files ([\d.]+) (\w+))?/.exec(line);
  if (status !== null) return { progress: [bytesOf(status[1], status[2]), bytesOf(status[3], status[4])] };
  return { snapshot: /^snapshot ([0-9a-f]{8,}) saved$/.exec(line)?.[1] };
}

/** The errors after which the snapshot lacks nothing that the directory had throughout. restic gives them no code. */
const harmless = [
  // The file has vanished, or another kind of file has taken its name.
  /: (no such file or directory|not a directory|too many levels of symbolic links|no data available)\s*$/,
  /changed type, refusing to archive$/,
  // The parent snapshot is damaged, so restic reads the files again.
  /not found in the repository index; storing the file again$/,
  /^tree \w+ (could not be loaded|is not known); /,
];

async function forgetIncomplete(
  repository: Repository,
  { facts }: BackupRequest,
  options: ResticOptions,
  cause: string,
) {
  let left = '';
  try {
    const ids = (await listBackups(repository, { volume: facts.volume, operation: facts.operation }, options)).map(
      shortId,
    );
    left = `; remove its incomplete snapshot with "restic forget ${ids.join(' ')}"`;
    if (ids.length > 0) await runRestic(repository, ['forget', ...ids], options);
    return new ResticError('Incomplete', cause);
  } catch (error) {
    return new ResticError('Incomplete', `${cause}${left}: ${errorMessage(error)}`);
  }
}

/** restic makes the directories that it misses, so it also succeeds below a mount point whose disk has gone. */
async function confirmStored(
  repository: Repository,
  snapshot: string,
  { signal, requester }: ResticOptions,
): Promise<void> {
  const { location } = repository;
  // Opening the repository takes half a second.
  const hasConfig = (): Promise<unknown> =>
    runProgram('test', ['-f', join(location.replace(/^local:/, ''), 'config')], { signal }).catch(() => false);
  if (isDirectory(repository) ? !(await hasConfig()) : location.startsWith('sftp:'))
    await runRestic(repository, ['cat', 'snapshot', '--no-lock', snapshot], { signal, requester });
}

/** Returns the snapshot's short ID. Ends restic at the first file that it cannot read, usually before it has saved a snapshot. */
export async function backUpDirectory(
  repository: Repository,
  request: BackupRequest,
  { wrap, ...options }: Omit<ResticOptions, 'onLine'>,
): Promise<string> {
  const isJson = (await findRestic(options.signal)).can('errorTexts');
  let [snapshot, doneBytes] = ['', 0];
  const errors = { harmless: 0, serious: 0 };
  const onLine = (line: string, stream: string): void => {
    const report = isJson ? readJson(line) : readText(line, stream);
    const { progress, error } = report;
    snapshot = report.snapshot ?? snapshot;
    doneBytes = progress?.[0] ?? doneBytes;
    if (progress !== undefined) request.onProgress(...progress);
    if (error === undefined) return;
    errors[harmless.some((pattern) => pattern.test(error)) ? 'harmless' : 'serious']++;
    if (errors.serious > 0)
      throw new ResticError('Incomplete', `restic cannot read all files: ${causeOf([error], repository)}`);
  };
  const args = ['backup', ...(isJson ? ['--json'] : []), ...tagFlags(request.facts), ...request.flags, request.path];
  const queue = options.requester?.isScheduled ? 'scheduled backups' : 'backups';
  try {
    await runRestic(repository, args, { ...options, ...(wrap && { wrap }), queue, onLine, progress: () => doneBytes });
  } catch (error) {
    if (!isResticError(error, 'Incomplete')) throw error;
    if (errors.serious > 0 || errors.harmless === 0)
      throw await forgetIncomplete(repository, request, options, error.message);
    options.onWarning?.(error.message);
  }
  if (snapshot === '') throw new ResticError('Failed', 'restic backup did not report the ID of its snapshot');
  await confirmStored(repository, snapshot, options);
  return shortId({ id: snapshot });
}
