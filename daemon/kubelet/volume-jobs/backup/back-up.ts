import { enforcesSize, sizeToRestore } from '../../../apimachinery/balsa/local-path-size.ts';
import type { Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { backUpDirectory } from '../../../restic/back-up.ts';
import { type BackupFacts, listBackups, shortId, tagFlags } from '../../../restic/backups.ts';
import { placeAfter } from '../../../restic/descent.ts';
import type { BackupInput, BackupResult } from '../../../restic/job-messages.ts';
import { type ResticOptions, runRestic, staleLockMs } from '../../../restic/run-restic.ts';
import { countLocalPath } from '../../volumes/local-path-measure.ts';
import type { JobContext } from '../job.ts';
import { type Comparison, withVolumeView } from '../view/volume-view.ts';

const comparisonFlags: Readonly<Record<Comparison, readonly string[]>> = {
  Status: [],
  Mtime: ['--ignore-inode', '--ignore-ctime'],
  Content: ['--force'],
};

/** A prune of a large repository takes hours. */
const lockTimeoutMs = 12 * staleLockMs;
/** A live lock is renewed every 5 minutes, and is stale after 30. */
const maxClockLeadMs = 15 * 60_000;

/** Returns the snapshot's new ID. */
async function retag(repository: Repository, id: string, facts: BackupFacts, from: string, options: ResticOptions) {
  const [[, before = ''], [, after = '']] = [
    tagFlags({ consistency: from }),
    tagFlags({ consistency: facts.consistency }),
  ];
  await runRestic(repository, ['tag', '--remove', before, '--add', after, id], options).catch((cause: unknown) => {
    throw new Error(`backup ${id} is ${facts.consistency}, but is tagged ${from}: ${errorMessage(cause)}`, { cause });
  });
  const [backup] = await listBackups(repository, facts, options);
  return backup === undefined ? id : shortId(backup);
}

/** Backs the volume up into the repository of the job's input. */
export async function backUp(context: JobContext): Promise<BackupResult> {
  const { kubelet, operation, volume, dataDir, signal, report } = context;
  const { repository, facts: given, now } = context.input as BackupInput;
  const onLocked = (): void =>
    report(undefined, 'a prune or a check has locked the repository; a dead one, for 30 minutes');
  const options = { signal, dataDir, lockTimeoutMs, onLocked, keepsLocks: Date.now() - now > maxClockLeadMs };
  // A restic that was killed, or that lost the repository, has left its lock, which would hold up a prune.
  const unlocking = options.keepsLocks
    ? undefined
    : runRestic(repository, ['unlock'], { signal }).catch((err: unknown) =>
        kubelet.logger.debug({ err }, 'cannot remove stale locks'),
      );
  // This takes a lock, so that no hook runs while the repository is out of reach or locked.
  const listing = listBackups(repository, { cluster: given.cluster }, { ...options, takesLock: true });
  // The view says why a volume cannot be read.
  const measuring = countLocalPath(operation.source.path, 'bytes', { signal, isLowPriority: true }).catch(
    () => undefined,
  );
  const [earlier, usedBytes] = await Promise.all([listing, measuring, unlocking]);
  const parent = earlier.find((backup) => backup.volume === given.volume);
  const facts = { ...given, ...placeAfter(earlier, given), operation: operation.id, usedBytes: usedBytes?.toString() };
  const warnings: string[] = [];
  const size = enforcesSize(volume) && sizeToRestore(given.size, usedBytes ?? 0);
  if (size) warnings.push(`its files share blocks, so a restore needs ${size}: grow the claim first, or use --into`);
  const { value, consistency, notes } = await withVolumeView(context, { steady: true }, async (view) => {
    const { path, wrap, expected } = view;
    const comparison = parent === undefined ? 'Content' : await view.comparisonWith(shortId(parent));
    const flags = [
      ...['--host', context.nodeName],
      ...(parent === undefined ? [] : ['--parent', parent.id]),
      ...comparisonFlags[comparison],
    ];
    const onProgress = (doneBytes: number, totalBytes: number): void => report({ doneBytes, totalBytes });
    const request = { path, flags, onProgress, facts: { ...facts, consistency: expected } };
    const id = await backUpDirectory(repository, request, {
      ...options,
      signal: view.signal,
      wrap,
      isLowPriority: true,
      onWarning: (text) => void warnings.push(text),
    });
    view.recordAs(id);
    return { id, expected };
  });
  const { id, expected } = value;
  return {
    id: consistency === expected ? id : await retag(repository, id, { ...facts, consistency }, expected, options),
    consistency,
    notes: [...notes, ...warnings],
  };
}
