// Removes the backups that `retention.ts` chooses.
import { persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Keep, Repository } from '../../../config/backup-config.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { backupNamedBy, operationOf } from '../../operations/rules/operation.ts';
import { type Backup, describeUnreadable, readListing, shortId } from '../restic/backups.ts';
import { ResticError } from '../restic/errors.ts';
import { runRestic, staleLockMs } from '../restic/run-restic.ts';
import { lastBackupOperationOf } from '../rules/last-backup.ts';
import { rememberedSnapshots } from '../rules/remembered-snapshots.ts';
import { inVolumeRepositories, type RepositoryOptions, runLong, VolumeRepositoriesFailed } from './each-repository.ts';
import { backupsToForget, type Pruning } from './retention.ts';
import { contentsOf } from './volume-record.ts';

export interface PruneOptions extends RepositoryOptions {
  readonly origin: () => Promise<Pruning['origin']>;
  readonly client: ApiClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Removes the backups that `keep` does not retain. `damaged` lists the folders of per-volume repositories that failed
 * their check, and are not pruned.
 */
export type Prune = (keep: Keep, signal: AbortSignal, damaged?: readonly string[]) => Promise<void>;

/** The most IDs in one call of restic, because a command line's length is limited. */
const maxIdsPerRun = 1000;

/**
 * Reads from the API, at each call, which backups must not be pruned. Unbound claims are read too, because a new claim
 * names the backup to restore before it has a volume.
 */
export async function backupsInUse(
  client: ApiClient,
): Promise<Pick<Pruning, 'beingRestored' | 'lastOperations' | 'rememberedSnapshots'>> {
  const waiting = (await client.list(persistentvolumeclaims)).items.filter(({ status }) => status?.phase !== 'Bound');
  const { items } = await client.list(persistentvolumes);
  return {
    beingRestored: [...waiting.map(backupNamedBy), ...items.map((volume) => operationOf(volume)?.backup)].flatMap(
      (id) => id ?? [],
    ),
    rememberedSnapshots: await rememberedSnapshots(client),
    lastOperations: new Set(
      items.flatMap((volume) =>
        [
          lastBackupOperationOf(volume) ?? [],
          contentsOf(volume)?.lastFull?.operation ?? [],
          operationOf(volume)?.id ?? [],
        ].flat(),
      ),
    ),
  };
}

export function createPruner(options: PruneOptions): Prune {
  const { repository: main, origin, dataDir, client, clock, logger } = options;
  /** When each lock was first seen: by repository, and by the lock's ID. */
  const locksSeenAt = new Map<string, Map<string, number>>();
  let hasUnusedData = false;

  /**
   * Rejects while another restic may be using the repository. restic decides by this host's clock whether a lock is
   * stale, so with a wrong clock it might prune during a backup. A lock in use gets a new ID every five minutes, so
   * here a lock counts as stale only when its ID has been seen for `staleLockMs`.
   */
  async function requireNoLiveLock(repository: Repository, signal: AbortSignal): Promise<void> {
    const output = await runRestic(repository, ['list', 'locks', '--no-lock'], { signal, dataDir });
    const ids = (output.match(/^[0-9a-f]{64}$/gm) ?? []).slice(0, maxIdsPerRun);
    const seenAt = new Map(ids.map((id) => [id, locksSeenAt.get(repository.location)?.get(id) ?? clock.elapsed()]));
    if (ids.length === 0) locksSeenAt.delete(repository.location);
    else locksSeenAt.set(repository.location, seenAt);
    if ([...seenAt.values()].some((at) => clock.elapsed() - at < staleLockMs))
      throw new ResticError('Locked', 'another restic holds a lock on the repository');
  }

  /** If a record cannot be read, the backups that look old may be the last good ones. restic could free no space either. */
  async function listAll(repository: Repository, signal: AbortSignal): Promise<Backup[]> {
    const { backups, unreadable } = await readListing(repository, {}, { signal, dataDir });
    if (unreadable.length > 0) throw new ResticError('Failed', describeUnreadable(unreadable));
    return backups;
  }

  async function forgetAndPrune(
    repository: Repository,
    backups: readonly Backup[],
    signal: AbortSignal,
  ): Promise<void> {
    const ids = backups.slice(-maxIdsPerRun).map(({ id }) => id);
    // Without an ID, forget would apply to all snapshots.
    if (ids.length > 0) await runLong({ repository, dataDir }, ['forget', ...ids], signal);
    await runLong({ repository, dataDir }, ['prune'], signal);
  }

  return async (keep, signal, damaged = []) => {
    const backups = await listAll(main, signal);
    const surplus = async (): Promise<Backup[]> =>
      backupsToForget(backups, { keep, now: clock.now(), origin: await origin(), ...(await backupsInUse(client)) })
        .filter(({ storedIn = '' }) => !damaged.includes(storedIn))
        .slice(-maxIdsPerRun);
    const first = await surplus();
    if (!hasUnusedData && first.length === 0) return;
    await requireNoLiveLock(main, signal);
    // An agent's backup is removed from its per-volume repository first, and its entry in the main repository
    // afterwards. So an interruption cannot leave data that no entry refers to.
    const emptied: Backup[] = [];
    const errors = await inVolumeRepositories(options, first, signal, async (repository, folder, signal) => {
      await requireNoLiveLock(repository, signal);
      const stored = await listAll(repository, signal);
      const entries = (await surplus()).filter(({ storedIn }) => storedIn === folder);
      const kept = new Set(backups.filter((backup) => !entries.includes(backup)).map(({ storedAs }) => storedAs));
      // Snapshots are matched by their operation, because a backup job that was repeated may have left an extra
      // snapshot that no entry names.
      const operations = new Set(entries.map(({ operation }) => operation));
      await forgetAndPrune(
        repository,
        stored.filter(({ id, operation }) => operations.has(operation) && !kept.has(id)),
        signal,
      );
      emptied.push(...entries);
    });
    if (emptied.length > 0) await requireNoLiveLock(main, signal);
    const forgotten = [...(await surplus()).filter(({ storedIn }) => storedIn === undefined), ...emptied];
    hasUnusedData = true;
    await forgetAndPrune(main, forgotten, signal);
    hasUnusedData = false;
    logger.info({ backups: forgotten.map(shortId) }, 'old backups pruned');
    if (errors.size > 0) throw new VolumeRepositoriesFailed(errors);
  };
}
