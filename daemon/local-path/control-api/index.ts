// What the control API uses of local-path storage: its commands for volumes.
export type { BackupServer } from './backups.ts';
export { requestConversion, setReplicas } from './convert.ts';
export { discardCopy, useCopy } from './copies.ts';
export { waitForSwitches } from './drain-switches.ts';
export { requestMoves } from './move.ts';
export { cancelOperation, getOperation } from './operations.ts';
export { describeVolumes, replicationAtRemovalOf, volumesOn } from './stranded.ts';

// The code for backups is loaded at its first call.
export const loadBackups = (): Promise<typeof import('./backups.ts')> => import('./backups.ts');
export const loadBackupRequest = (): Promise<typeof import('./request-backup.ts')> => import('./request-backup.ts');
export const loadRestore = (): Promise<typeof import('./restore.ts')> => import('./restore.ts');
export const loadTrash = (): Promise<typeof import('./trash.ts')> => import('./trash.ts');
