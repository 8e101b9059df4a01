// The cluster's snapshots in the restic repository of --backup-config. Each is a restic snapshot of one file, /cluster.snapshot.
import { mkdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Repository } from '../config/backup-config.ts';
import { Mutex } from '../lib/mutex.ts';
import { snapshotLabel } from '../store/snapshot/snapshot-file.ts';
import { placeAfter } from '../volumes/backups/restic/backup-order.ts';
import { type Backup, type BackupFacts, listBackups, shortId, tagFlags } from '../volumes/backups/restic/backups.ts';
import { parseMessage } from '../volumes/backups/restic/errors.ts';
import { type ResticOptions, runRestic } from '../volumes/backups/restic/run-restic.ts';
import { type ClusterLabel, parseLabel } from './label.ts';
import { withUnnamedSnapshot } from './s3/unnamed-file.ts';
import { writeSnapshot } from './snapshot-directory.ts';

const fileName = 'cluster.snapshot';
const oneAtATime = new Mutex();

export interface SaveOptions extends Pick<ResticOptions, 'signal' | 'lockTimeoutMs'> {
  readonly dataDir: string;
  readonly facts: Pick<BackupFacts, 'cluster' | 'incarnation' | 'node' | 'orderedBy'>;
  /** Returns the tags that put the snapshot into a line of descent. */
  readonly lineAfter?: (earlier: readonly Backup[]) => Promise<BackupFacts>;
  readonly take: () => AsyncIterable<Buffer>;
}

/** Returns the ID of the restic snapshot. restic reads a verified file: from a pipe, it would store a stream that broke off as complete. */
export function saveClusterSnapshot(
  repository: Repository,
  { facts, take, lineAfter, ...options }: SaveOptions,
): Promise<string> {
  return oneAtATime.run(async () => {
    const { dataDir, signal } = options;
    const directory = join(dataDir, 'snapshot-upload');
    const remove = (): Promise<void> => rm(directory, { recursive: true, force: true });
    signal?.throwIfAborted();
    await remove();
    await mkdir(directory, { mode: 0o700 });
    try {
      const path = join(directory, fileName);
      await writeSnapshot({ path, draft: `${path}.part` }, take(), signal);
      const earlier = await listBackups(repository, { cluster: facts.cluster }, options);
      const place = { ...placeAfter(earlier, facts), ...(await lineAfter?.(earlier)) };
      const tags = tagFlags({ ...facts, ...place, kind: 'cluster', usedBytes: String((await stat(path)).size) });
      const args = ['backup', '--json', '--quiet', '--force', ...tags, fileName];
      const output = await runRestic(repository, args, { ...options, cwd: directory, isLowPriority: true });
      const id = output
        .split('\n')
        .map(parseMessage<{ snapshot_id: string }>)
        .find((line) => line?.snapshot_id)?.snapshot_id;
      if (id === undefined) throw new Error('restic backup did not report the ID of its snapshot');
      return id;
    } finally {
      await remove();
    }
  });
}

/** Fetches a snapshot to a file without a name, by default in $TMPDIR, verifies it, and gives `use` its path and label. */
export function withClusterSnapshot<T>(
  repository: Repository,
  backup: Pick<Backup, 'id'>,
  use: (path: string, label: ClusterLabel | undefined) => Promise<T>,
  { directory = tmpdir(), signal }: { readonly directory?: string; readonly signal?: AbortSignal } = {},
): Promise<T> {
  return withUnnamedSnapshot({ directory, shownAs: `snapshot ${shortId(backup)}` }, [], async (path) => {
    await runRestic(repository, ['dump', '--no-lock', backup.id, `/${fileName}`], { stdout: path, signal });
    return use(path, parseLabel(await snapshotLabel(path)));
  });
}
