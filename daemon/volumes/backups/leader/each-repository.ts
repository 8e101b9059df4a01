// The code that pruning and checking share: they go through the main repository, and through the repositories of agents' volumes.
import type { Repository } from '../../../config/backup-config.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Backup } from '../restic/backups.ts';
import { isResticError, ResticError } from '../restic/errors.ts';
import { runRestic } from '../restic/run-restic.ts';
import { openVolumeRepository } from '../restic/volume-repositories.ts';

export interface RepositoryOptions {
  readonly repository: Repository;
  readonly dataDir: string;
}

const maxCausesShown = 3;
const volumeRepositoryTimeoutMs = 3 * 3_600_000;

export const runLong = (
  { repository, dataDir }: RepositoryOptions,
  args: readonly string[],
  signal: AbortSignal,
): Promise<string> => runRestic(repository, args, { signal, dataDir, isLowPriority: true, onLine: () => {} });

/** Only volumes' own repositories have failed. The main repository, and those of the other volumes, have not. */
export class VolumeRepositoriesFailed extends ResticError {
  readonly folders: readonly string[];

  constructor(errors: ReadonlyMap<string, unknown>) {
    const causes = [...errors]
      .slice(0, maxCausesShown)
      .map(([folder, error]) => `in ${folder}: ${errorMessage(error)}`);
    const isLocked = [...errors.values()].every((error) => isResticError(error, 'Locked'));
    super(isLocked ? 'Locked' : 'Failed', causes.join('; ') + (errors.size > causes.length ? '; and in others' : ''));
    this.folders = [...errors.keys()];
  }
}

/**
 * Calls `visit` for each per-volume repository that `entries` refer to, and returns the errors by folder. Agents write
 * to these repositories, so an error in one repository must not keep the others from being visited.
 */
export async function inVolumeRepositories(
  { repository: main, dataDir }: RepositoryOptions,
  entries: readonly Backup[],
  given: AbortSignal,
  visit: (repository: Repository, folder: string, signal: AbortSignal) => Promise<void>,
): Promise<Map<string, unknown>> {
  const errors = new Map<string, unknown>();
  for (const folder of new Set(entries.flatMap(({ storedIn }) => storedIn ?? []))) {
    const signal = AbortSignal.any([given, AbortSignal.timeout(volumeRepositoryTimeoutMs)]);
    try {
      await visit(await openVolumeRepository(main, folder, { signal, dataDir }), folder, signal);
    } catch (error) {
      given.throwIfAborted();
      errors.set(folder, error);
    }
  }
  return errors;
}
