import { entryKind, listBackups, shortId } from '../restic/backups.ts';
import { inVolumeRepositories, type RepositoryOptions, runLong, VolumeRepositoriesFailed } from './each-repository.ts';

/** `part`, such as `2/10`, is the share of the data to read. */
export async function checkRepositories(options: RepositoryOptions, part: string, signal: AbortSignal): Promise<void> {
  const { repository: main, dataDir } = options;
  // The check takes no lock, because restic's exclusive lock would block backups and restores for hours. This leader
  // starts no prune during a check, so no data disappears under it.
  const args = ['check', '--no-lock', `--read-data-subset=${part}`];
  await runLong(options, args, signal);
  const entries = await listBackups(main, { kind: entryKind }, { signal, dataDir });
  const errors = await inVolumeRepositories(options, entries, signal, async (repository, folder, signal) => {
    await runLong({ repository, dataDir }, args, signal);
    const stored = new Set((await listBackups(repository, {}, { signal, dataDir })).map(({ id }) => id));
    const lost = entries
      .filter(({ storedIn, storedAs = '' }) => storedIn === folder && !stored.has(storedAs))
      .map(shortId);
    if (lost.length > 0)
      throw new Error(`the files of some backups are gone: bring them back, or run restic forget ${lost.join(' ')}`);
  });
  if (errors.size > 0) throw new VolumeRepositoriesFailed(errors);
}
