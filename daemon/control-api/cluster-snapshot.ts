import type { SaveClusterSnapshotResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { type ClusterStore, isExternal } from '../external-etcd/cluster-store.ts';
import { requireAdministrator } from '../rpc/call-adapters.ts';
import { backUpCluster } from '../snapshots/back-up-cluster.ts';
import { ResticError } from '../volumes/backups/restic/errors.ts';
import { staleLockMs } from '../volumes/backups/restic/run-restic.ts';
import { type BackupServer, loadBackups } from '../volumes/entries/control-api/index.ts';

export interface ClusterBackupServer extends BackupServer {
  readonly store: ClusterStore;
}

/** The last step of `balsactl volume backup --all`. */
export async function saveSnapshot(
  server: ClusterBackupServer,
  caller: Identity,
): Promise<SaveClusterSnapshotResponse> {
  const { client, store, config } = server;
  requireAdministrator(caller, "save the cluster's snapshot");
  const { writableRepositoryOf } = await loadBackups();
  const repository = writableRepositoryOf(server);
  if (isExternal(store)) return { id: '' };
  try {
    return {
      id: await backUpCluster(repository, { client, store, config, orderedBy: 'user', lockTimeoutMs: staleLockMs }),
    };
  } catch (error) {
    throw error instanceof ResticError ? apiError('BadRequest', error.message) : error;
  }
}
