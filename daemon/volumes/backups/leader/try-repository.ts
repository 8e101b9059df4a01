// Tries a backup repository before it becomes the cluster's.
import type { BackupConfig } from '../../../config/backup-config.ts';
import { isResticError } from '../restic/errors.ts';
import { runRestic } from '../restic/run-restic.ts';
import type { BackupState } from '../rules/backup-state.ts';
import { requireNewLocation } from './repository-opener.ts';

/** Rejects unless the repository opens and, if the cluster is to back up, can be written to. Creates a new one. */
export async function tryRepository(
  { repository, readOnly }: BackupConfig,
  readState: () => Promise<Pick<BackupState, 'locations'>>,
  signal: AbortSignal,
): Promise<void> {
  try {
    // A lock is a file in the repository, so it proves the right to write.
    await runRestic(repository, ['cat', 'config', ...(readOnly ? ['--no-lock'] : [])], { signal, keepsLocks: true });
  } catch (error) {
    // Only a repository that has opened shows the lock of a prune.
    if (isResticError(error, 'Locked')) return;
    if (readOnly || !isResticError(error, 'NoRepository')) throw error;

    requireNewLocation(repository, await readState());
    await runRestic(repository, ['init'], { signal });
  }
}
