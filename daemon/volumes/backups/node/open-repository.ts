import type { JobContext } from '../../operations/node/job.ts';
import { knowsIncarnation } from '../restic/backup-order.ts';
import { type Backup, listBackups } from '../restic/backups.ts';
import type { BackupInput } from '../restic/job-messages.ts';
import { type ResticOptions, runRestic } from '../restic/run-restic.ts';

/**
 * Waits until the repository can be written, so that no backup hook runs in a pod while the repository is unreachable
 * or locked. Returns the earlier backups from which `placeAfter` computes the new backup's sequence number.
 *
 * Runs one restic at a time: each takes 37 MiB to derive its key, and two can make a small host evict pods.
 */
export async function openRepository(
  { kubelet, signal, input }: Pick<JobContext, 'kubelet' | 'signal' | 'input'>,
  options: ResticOptions,
): Promise<Backup[]> {
  const { repository, facts } = input as BackupInput;
  const { cluster, volume } = facts;
  const related = await listBackups(
    repository,
    [
      { cluster, volume },
      { cluster, kind: 'cluster' },
    ],
    { ...options, takesLock: true },
  );
  // Removes stale locks, which would hold up a prune. restic leaves its lock behind when it is killed or loses its connection.
  if (!options.keepsLocks)
    await runRestic(repository, ['unlock'], { signal, requester: options.requester }).catch((err: unknown) =>
      kubelet.logger.debug({ err }, 'cannot remove stale locks'),
    );
  return knowsIncarnation(related, facts) ? related : listBackups(repository, { cluster }, options);
}
