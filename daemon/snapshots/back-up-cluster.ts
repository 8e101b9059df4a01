import type { ApiClient } from '../client/api-client.ts';
import type { Repository } from '../config/backup-config.ts';
import type { Config } from '../config/options.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import type { Backup, BackupFacts } from '../volumes/backups/restic/backups.ts';
import { placeInLine, rememberedWith } from '../volumes/backups/restic/diverged-backups.ts';
import { backupOriginOf } from '../volumes/backups/rules/backup-ownership.ts';
import { changeRememberedSnapshots, rememberedSnapshots } from '../volumes/backups/rules/remembered-snapshots.ts';
import { newOperationId } from '../volumes/operations/rules/operation-writes.ts';
import { type SaveOptions, saveClusterSnapshot } from './repository-snapshots.ts';
import { requireFreeSpace } from './snapshot-directory.ts';
import { snapshotBytes } from './take-snapshot.ts';

export interface ClusterBackupOptions extends Pick<SaveOptions, 'signal' | 'lockTimeoutMs'> {
  readonly client: ApiClient;
  readonly store: RunningStore;
  readonly config: Config;
  readonly orderedBy: 'schedule' | 'user';
}

/** Records a new snapshot in the store, and returns the tags of its line of descent. */
async function rememberInStore(
  client: ApiClient,
  origin: BackupFacts,
  earlier: readonly Backup[],
): Promise<BackupFacts> {
  const operation = newOperationId();
  const remembered = await rememberedSnapshots(client);
  const { tags } = placeInLine(earlier, { ...origin, kind: 'cluster', operation }, { remembered });
  try {
    await changeRememberedSnapshots(client, (operations) => rememberedWith(operation, operations, earlier));
    return { ...tags, operation, generation: '1' };
  } catch {
    // A full store, or a broken webhook, must not prevent the snapshot. Without these tags, it never counts as missed.
    return { line: tags.line, operation };
  }
}

/** Takes a snapshot of this server's store, with the cluster's keys, and saves it to the repository. Returns its ID there. */
export async function backUpCluster(repository: Repository, options: ClusterBackupOptions): Promise<string> {
  const { client, store, config, orderedBy, ...rest } = options;
  // This read needs a quorum, so the snapshot has all that was written before it.
  const origin = await backupOriginOf(client, store);
  requireFreeSpace(config.dataDir, (await store.store.status()).dbSizeInUse, 'free some space');
  return saveClusterSnapshot(repository, {
    ...rest,
    dataDir: config.dataDir,
    facts: { ...origin, node: config.nodeName, orderedBy },
    lineAfter: (earlier) => rememberInStore(client, origin, earlier),
    take: () => snapshotBytes(store, config, { withoutKeys: false, now: new Date() }),
  });
}
