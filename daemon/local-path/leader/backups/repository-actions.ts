// What the leader itself has restic do to the repository.

import { persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Keep, Repository } from '../../../config/backup-config.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { listBackups, shortId } from '../../../restic/backups.ts';
import { ResticError } from '../../../restic/errors.ts';
import { runRestic, staleLockMs } from '../../../restic/run-restic.ts';
import { backupNamedBy, operationOf } from '../../rules/operation.ts';
import { backupsToForget, type Pruning } from './retention.ts';
import { lastSuccessOf } from './volume-record.ts';

export interface RepositoryActions {
  /** Rejects with a `ResticError` unless the repository opens. */
  readId(signal: AbortSignal): Promise<string>;
  create(signal: AbortSignal): Promise<unknown>;
  /** Undefined on an external etcd. */
  readonly saveSnapshot: ((signal: AbortSignal) => Promise<unknown>) | undefined;
  prune(keep: Keep, signal: AbortSignal): Promise<void>;
  /** `part`, such as `2/10`, is the share of the data to read. */
  check(part: string, signal: AbortSignal): Promise<unknown>;
}

export interface ResticActionsOptions extends Pick<RepositoryActions, 'saveSnapshot'> {
  readonly repository: Repository;
  readonly origin: () => Promise<Pruning['origin']>;
  readonly dataDir: string;
  readonly client: ApiClient;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A command line has a limit. */
const maxIdsPerRun = 1000;

/** Read from the API each time. A new claim names its backup before it has a volume. */
export async function backupsInUse(client: ApiClient): Promise<Pick<Pruning, 'beingRestored' | 'lastOperations'>> {
  const waiting = (await client.list(persistentvolumeclaims)).items.filter(({ status }) => status?.phase !== 'Bound');
  const { items } = await client.list(persistentvolumes);
  return {
    beingRestored: [...waiting.map(backupNamedBy), ...items.map((volume) => operationOf(volume)?.backup)].flatMap(
      (id) => id ?? [],
    ),
    lastOperations: new Set(
      items.flatMap((volume) => [lastSuccessOf(volume) ?? [], operationOf(volume)?.id ?? []].flat()),
    ),
  };
}

export function resticActions(options: ResticActionsOptions): RepositoryActions {
  const { repository, origin, dataDir, client, clock, logger, saveSnapshot } = options;
  const run = (args: readonly string[], signal: AbortSignal): Promise<string> =>
    runRestic(repository, args, { signal, dataDir });
  const runLong = (args: readonly string[], signal: AbortSignal): Promise<string> =>
    runRestic(repository, args, { signal, dataDir, isLowPriority: true, onLine: () => {} });
  let locksSeenAt = new Map<string, number>();
  let hasUnusedData = false;

  /** restic judges a lock by this host's clock, and might prune under a backup. A live lock gets a new ID every five minutes. */
  async function requireNoLiveLock(signal: AbortSignal): Promise<void> {
    const ids = (await run(['list', 'locks', '--no-lock'], signal)).match(/^[0-9a-f]{64}$/gm) ?? [];
    locksSeenAt = new Map(ids.map((id) => [id, locksSeenAt.get(id) ?? clock.elapsed()]));
    if ([...locksSeenAt.values()].some((seenAt) => clock.elapsed() - seenAt < staleLockMs))
      throw new ResticError('Locked', 'another restic holds a lock on the repository');
  }

  return {
    readId: async (signal) => JSON.parse(await run(['cat', 'config', '--no-lock'], signal)).id,
    create: (signal) => run(['init'], signal),
    saveSnapshot,
    async prune(keep, signal) {
      const backups = await listBackups(repository, {}, { signal, dataDir });
      const surplus = async () =>
        backupsToForget(backups, { keep, now: clock.now(), origin: await origin(), ...(await backupsInUse(client)) });
      if (!hasUnusedData && (await surplus()).length === 0) return;
      await requireNoLiveLock(signal);
      const forgotten = (await surplus()).slice(-maxIdsPerRun);
      hasUnusedData = true;
      // Without an ID, forget would apply to all snapshots.
      if (forgotten.length > 0) await runLong(['forget', ...forgotten.map(({ id }) => id)], signal);
      await runLong(['prune'], signal);
      hasUnusedData = false;
      logger.info({ backups: forgotten.map(shortId) }, 'old backups pruned');
    },
    // Its exclusive lock would hold up backups and restores for hours. This leader does not prune meanwhile.
    check: (part, signal) => runLong(['check', '--no-lock', `--read-data-subset=${part}`], signal),
  };
}
