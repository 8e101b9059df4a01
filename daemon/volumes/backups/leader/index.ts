// What a server uses to back up volumes on a schedule. Only a server with `--backup-config` loads this file.
export { BackupController } from './backup-controller.ts';
export { backupStatuses } from './backup-report.ts';
export { resticActions } from './repository-actions.ts';
export { backUpTrash } from './trash-backups.ts';
export { tryRepository } from './try-repository.ts';
