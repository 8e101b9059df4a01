import type { BackupsService } from '../../../proto/generated/balsa/control/v1/backups.ts';
import { type Handlers, unary } from './call-adapters.ts';
import type { ClusterBackupServer } from './cluster-snapshot.ts';

const backups = () => import('../../local-path/control-api/backups.ts');

/** The handlers of the backup API. Their code is loaded at the first call. */
export const backupHandlers = (server: () => ClusterBackupServer): Handlers<BackupsService> => ({
  list: unary(async ({ identity }, request) => (await backups()).listVolumeBackups(server(), identity, request)),
  listClaims: unary(async ({ identity }, { namespace }) =>
    (await backups()).listBackedUpClaims(server(), identity, namespace),
  ),
  create: unary(async ({ identity }, request) =>
    (await import('../../local-path/control-api/request-backup.ts')).requestBackup(server(), identity, request),
  ),
  saveClusterSnapshot: unary(async ({ identity }) =>
    (await import('./cluster-snapshot.ts')).saveSnapshot(server(), identity),
  ),
  restore: unary(async (caller, request) =>
    (await import('../../local-path/control-api/restore.ts')).restoreBackup(server(), caller, request),
  ),
  grant: unary(async ({ identity }, request) =>
    (await import('../../local-path/control-api/restore.ts')).grant(server(), identity, request),
  ),
});
