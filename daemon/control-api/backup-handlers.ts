import type { BackupsService } from '../../proto/generated/balsa/control/v1/backups.ts';
import { type Handlers, unary } from '../rpc/call-adapters.ts';
import { loadBackupRequest, loadBackups, loadRestore, loadTrash } from '../volumes/entries/control-api/index.ts';
import type { ClusterBackupServer } from './cluster-snapshot.ts';

/** The handlers of the backup API. Their code is loaded at the first call. */
export const backupHandlers = (server: () => ClusterBackupServer): Handlers<BackupsService> => ({
  list: unary(async ({ identity }, request) => (await loadBackups()).listVolumeBackups(server(), identity, request)),
  listClaims: unary(async ({ identity }, { namespace }) =>
    (await loadBackups()).listBackedUpClaims(server(), identity, namespace),
  ),
  create: unary(async ({ identity }, request) =>
    (await loadBackupRequest()).requestBackup(server(), identity, request),
  ),
  saveClusterSnapshot: unary(async ({ identity }) =>
    (await import('./cluster-snapshot.ts')).saveSnapshot(server(), identity),
  ),
  restore: unary(async (caller, request) => (await loadRestore()).restoreBackup(server(), caller, request)),
  grant: unary(async ({ identity }, request) => (await loadRestore()).grant(server(), identity, request)),
  listTrash: unary(async ({ identity }, request) => (await loadTrash()).listTrash(server(), identity, request)),
  eraseTrash: unary(async ({ identity }, request) => (await loadTrash()).eraseTrash(server(), identity, request)),
});
