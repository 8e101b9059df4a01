// What the control API uses of local-path storage: its commands for volumes.
export type { BackupServer } from '../../backups/control-api/backups.ts';
export { requestConversion, setReplicas } from '../../operations/control-api/convert.ts';
export { requestMoves } from '../../operations/control-api/move.ts';
export { cancelOperation, getOperation } from '../../operations/control-api/operations.ts';
export { describeVolumes, replicationAtRemovalOf, volumesOn } from '../../operations/control-api/stranded.ts';
export { discardCopy, useCopy } from '../../replication/control-api/copies.ts';
export { waitForSwitches } from '../../replication/control-api/drain-switches.ts';

// The code for backups is loaded at its first call.
export const loadBackups = (): Promise<typeof import('../../backups/control-api/backups.ts')> =>
  import('../../backups/control-api/backups.ts');
export const loadBackupRequest = (): Promise<typeof import('../../backups/control-api/request-backup.ts')> =>
  import('../../backups/control-api/request-backup.ts');
export const loadRestore = (): Promise<typeof import('../../backups/control-api/restore.ts')> =>
  import('../../backups/control-api/restore.ts');
export const loadTrash = (): Promise<typeof import('../../trash/control-api/trash.ts')> =>
  import('../../trash/control-api/trash.ts');
