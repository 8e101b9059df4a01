import type { SaveClusterSnapshotResponse } from '../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { backUpCluster } from '../../cluster/backup/back-up-cluster.ts';
import { isExternal } from '../../cluster/cluster-store.ts';
import { requireAdministrator } from '../../cluster/control/call-adapters.ts';
import { ResticError } from '../../restic/errors.ts';
import { staleLockMs } from '../../restic/run-restic.ts';
import { type BackupServer, writableRepositoryOf } from './backups.ts';

/** The last step of `balsactl volume backup --all`. */
export async function saveSnapshot(server: BackupServer, caller: Identity): Promise<SaveClusterSnapshotResponse> {
  const { client, store, config } = server;
  requireAdministrator(caller, "save the cluster's snapshot");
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
