import { join } from 'node:path';

/** Holds a file for each read of a volume that has a freeze, a hook or a snapshot to undo. */
export const undoRecordsDirectory = (dataDir: string): string => join(dataDir, 'kubelet/volume-views');

/** Holds what the volume's next backup needs to find the files that have changed. */
export const lastBackupDirectory = (dataDir: string, volume: string): string =>
  join(dataDir, 'kubelet/volume-backups', volume);

/** Beside the volumes: a directory for each snapshot that a backup is reading. */
export const snapshotsName = '.balsa-snapshots';
