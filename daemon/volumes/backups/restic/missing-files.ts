import type { Repository } from '../../../config/backup-config.ts';
import { type Backup, listBackups, shortId } from './backups.ts';
import { isResticError } from './errors.ts';
import type { ResticOptions } from './run-restic.ts';
import { repositoryOfBackup } from './volume-repositories.ts';

/**
 * The main repository has only an entry for an agent's backup. After a partial copy of the
 * repository, the volume's own repository may lack the files. Returns a sentence that says so.
 */
export async function whyFilesAreMissing(
  main: Repository,
  backup: Backup,
  options: Pick<ResticOptions, 'signal' | 'dataDir'>,
): Promise<string | undefined> {
  const { namespace, claim, storedIn, storedAs } = backup;
  if (storedIn === undefined) return undefined;

  try {
    const stored = await listBackups(await repositoryOfBackup(main, backup, options), {}, options);
    if (stored.some(({ id }) => id === storedAs)) return undefined;
  } catch (error) {
    if (!isResticError(error, 'NoRepository')) throw error;
  }
  return `backup ${shortId(backup)} of ${namespace}/${claim} is missing or unreadable in the repository's folder ${storedIn}`;
}
