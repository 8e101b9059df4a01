import type { Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { countLocalPath } from '../../directories/node/measure.ts';
import { enforcesSize, sizeToRestore } from '../../directories/rules/size.ts';
import type { JobContext } from '../../operations/node/job.ts';
import { backUpDirectory } from '../restic/back-up.ts';
import { placeAfter } from '../restic/backup-order.ts';
import { type BackupFacts, listBackups, shortId, tagFlags } from '../restic/backups.ts';
import { keepCacheAbove } from '../restic/cache.ts';
import type { BackupInput, BackupResult } from '../restic/job-messages.ts';
import { requesterOf } from '../restic/requester.ts';
import { type ResticOptions, runRestic, staleLockMs } from '../restic/run-restic.ts';
import { countFiles, findMissedPaths } from './contents.ts';
import { freezeRemedyFor } from './freeze-remedy.ts';
import { openRepository } from './open-repository.ts';
import { type GroupSeat, joinGroup } from './reading/group-copy.ts';
import { lock } from './reading/locks.ts';
import { type Comparison, withReadOnlyMount } from './reading/read-volume.ts';
import { rememberOnDisk } from './remembered-backups.ts';

const comparisonFlags: Readonly<Record<Comparison, readonly string[]>> = {
  Status: [],
  Mtime: ['--ignore-inode', '--ignore-ctime'],
  Content: ['--force'],
};

/** How long a backup waits for a locked repository. A prune of a large repository holds its lock for hours. */
const lockTimeoutMs = 12 * staleLockMs;
/**
 * If this node's clock is more than this ahead of the leader's, the node removes no stale locks, because it could
 * mistake a lock in use for a stale one. restic renews a lock every 5 minutes, and considers it stale after 30.
 */
const maxClockLeadMs = 15 * 60_000;

/**
 * Changes the consistency tag of a restic snapshot from `from` to that in `facts`. Returns the snapshot's ID, which
 * changes with its tags.
 */
async function retag(repository: Repository, id: string, facts: BackupFacts, from: string, options: ResticOptions) {
  const [[, before = ''], [, after = '']] = [
    tagFlags({ consistency: from }),
    tagFlags({ consistency: facts.consistency }),
  ];
  await runRestic(repository, ['tag', '--remove', before, '--add', after, id], options).catch((cause: unknown) => {
    const problem = `backup ${id} is kept, but its consistency tag cannot be corrected from ${from} to ${facts.consistency}`;
    throw new Error(`${problem}, so back up again: ${errorMessage(cause)}`, { cause });
  });
  const [backup] = await listBackups(repository, facts, options);
  return backup === undefined ? id : shortId(backup);
}

async function backUpVolume(context: JobContext, seat: GroupSeat | undefined): Promise<BackupResult> {
  const { operation, volume, dataDir, signal, report } = context;
  const { repository, facts: given, now, acceptsLive } = context.input as BackupInput;
  const onLocked = (): void =>
    report(
      undefined,
      'a prune or a check has locked the repository; if it has crashed, its lock expires after 30 minutes',
    );
  const requester = requesterOf(context, (waitingFor) => report(undefined, waitingFor));
  const keepsLocks = Date.now() - now > maxClockLeadMs;
  const options = { signal, dataDir, requester, lockTimeoutMs, onLocked, keepsLocks };
  /** Runs restic for only one volume of a group at a time, because restic needs much memory. */
  const inTurn = async <T>(signal: AbortSignal, task: () => Promise<T>): Promise<T> => {
    const unlock = await lock([`restic ${operation.id}`], signal);
    return task().finally(unlock);
  };
  // If the volume cannot be read, the read-only mount reports why, so an error of this count is ignored.
  const measuring = countLocalPath(operation.source.path, 'bytes', { signal, isLowPriority: true }).catch(
    () => undefined,
  );
  const [earlier, usedBytes] = await Promise.all([inTurn(signal, () => openRepository(context, options)), measuring]);
  const parent = earlier.find((backup) => backup.volume === given.volume);
  const descent = await rememberOnDisk(context, earlier, given);
  const facts = {
    ...given,
    ...placeAfter(earlier, given),
    ...descent.tags,
    operation: operation.id,
    group: operation.group?.length.toString(),
    usedBytes: usedBytes?.toString(),
  };
  const warnings = [...descent.notes];
  const size = enforcesSize(volume) && sizeToRestore(given.size, usedBytes ?? 0);
  if (size)
    warnings.push(
      `its files share blocks, so a restore needs ${size}: grow the claim first, or use balsactl volume restore --into`,
    );
  // The backup is good without these checks.
  const noteFailure = (what: string) => (error: unknown) =>
    void warnings.push(`cannot ${what}: ${errorMessage(error)}`);
  let frozenMs = 0;
  const onThaw = (ms: number): void => {
    frozenMs = ms;
  };
  const { value, consistency, notes } = await withReadOnlyMount(
    context,
    { steady: true, acceptsLive, seat, onThaw },
    async (mount) => {
      const { path, wrap, expected } = mount;
      const comparison = parent === undefined ? 'Content' : await mount.comparisonWith(shortId(parent));
      const flags = [
        ...['--host', context.nodeName],
        ...(parent === undefined ? [] : ['--parent', parent.id]),
        ...comparisonFlags[comparison],
      ];
      const onProgress = (doneBytes: number, totalBytes: number): void => report({ doneBytes, totalBytes });
      const request = { path, flags, onProgress, facts: { ...facts, consistency: expected } };
      const onWarning = (text: string): void => void warnings.push(text);
      const reading = { ...options, signal: mount.signal, wrap, isLowPriority: true, onWarning };
      const id = await inTurn(mount.signal, () => backUpDirectory(repository, request, reading));
      mount.recordAs(id);
      return { id, expected, count: await countFiles(mount).catch(noteFailure('count its files')) };
    },
  );
  const { id, expected, count } = value;
  const missed = await findMissedPaths(context).catch(noteFailure('look for files outside the volume'));
  return {
    id: consistency === expected ? id : await retag(repository, id, { ...facts, consistency }, expected, options),
    consistency,
    notes: [...notes, ...warnings],
    knowsGroups: true,
    count,
    missed,
    remembered: descent.remembered,
    frozenMs,
    remedy: acceptsLive ? undefined : await freezeRemedyFor(context, { consistency, frozenMs }),
  };
}

/** Backs the volume up into the repository of the job's input. */
export function backUp(context: JobContext): Promise<BackupResult> {
  keepCacheAbove(context.kubelet.settings.eviction.thresholds);
  const seat = joinGroup(context);
  return backUpVolume(context, seat).finally(() => seat?.leave());
}
