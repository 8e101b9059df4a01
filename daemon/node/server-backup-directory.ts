import { backupConfigOf } from '../config/backup-config.ts';
import type { Config } from '../config/config.ts';
import { isSharedFileSystem, mountOf } from '../host/mount-table.ts';
import { isolatedFiles } from '../lib/isolated-files/isolated-files.ts';
import { isDirectory } from '../volumes/backups/restic/errors.ts';

/** Returns the backup repository, if it is a directory that this server does not mount from a share. */
export async function unsharedBackupDirectory(config: Config): Promise<string | undefined> {
  const repository = backupConfigOf(config)?.repository;
  if (repository === undefined || !isDirectory(repository)) return undefined;

  const path = repository.location.replace(/^local:/, '');
  const real = await isolatedFiles(path)
    .realpath(path)
    .catch(() => path);
  return isSharedFileSystem((await mountOf(real))?.type ?? '') ? undefined : path;
}
