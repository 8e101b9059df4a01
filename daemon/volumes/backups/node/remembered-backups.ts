// A volume's disk remembers its last backups in a file beside the volume's
// identity. So an image of the disk takes the files and that memory back together.
import { join } from 'node:path';
import { errorMessage, ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { rememberedBackupsFile } from '../../directories/node/identity.ts';
import { imageOf, isReplica } from '../../directories/node/image.ts';
import { generationOf } from '../../directories/rules/volume.ts';
import type { JobContext } from '../../operations/node/job.ts';
import type { SecretInput } from '../../operations/rules/job.ts';
import type { Backup, BackupFacts } from '../restic/backups.ts';
import { notesOn, placeInLine, rememberedWith } from '../restic/diverged-backups.ts';
import { lastBackupOperationOf } from '../rules/last-backup.ts';

/** A replicated volume keeps the file inside its image, so that each primary knows of the other's backups. */
async function memoryFileOf(path: string, signal?: AbortSignal): Promise<string> {
  const image = await imageOf(path, signal);
  return image && (await isReplica(image, signal)) ? join(image.mountPoint, 'backups') : rememberedBackupsFile(path);
}

/** Returns the operation IDs of the last backups of that generation of the volume at `path`. */
export async function rememberedBackups(path: string, generation: string, signal?: AbortSignal): Promise<string[]> {
  const text = await isolatedFiles(path, { signal })
    .readFile(await memoryFileOf(path, signal), 'utf8')
    .catch(ifMissing(''));
  const [ofGeneration, ...operations] = text.trim().split('\n');
  return ofGeneration === generation ? operations : [];
}

export interface RememberedBackup {
  readonly tags: Pick<BackupFacts, 'line' | 'follows' | 'generation'>;
  readonly notes: readonly string[];
  /** What the disk remembered before. Undefined if it cannot remember this backup. */
  readonly remembered: readonly string[] | undefined;
}

/** Records the job's backup on the volume's disk, and places it in a line of descent. */
export async function rememberOnDisk(
  context: JobContext,
  earlier: readonly Backup[],
  facts: BackupFacts,
): Promise<RememberedBackup> {
  const { operation, volume, signal } = context;
  const { path } = operation.source;
  const generation = String(generationOf(volume));
  const notes: string[] = [];
  let remembered: string[] | undefined;
  try {
    const before = await rememberedBackups(path, generation, signal);
    const lines = [generation, ...rememberedWith(operation.id, before, earlier)];
    const file = await memoryFileOf(path, signal);
    await isolatedFiles(path, { signal }).replaceFile(file, `${lines.join('\n')}\n`, `${file}.new`);
    remembered = before;
  } catch (error) {
    // A full or read-only disk needs its backup most of all.
    signal.throwIfAborted();
    notes.push(`the volume's disk cannot record this backup: ${errorMessage(error)}`);
  }

  // An agent sees only a part of the volume's backups, so the leader places them.
  if (!(context.input as Partial<SecretInput>).isForServer) return { tags: {}, notes, remembered };

  const onDisk = remembered === undefined ? {} : { generation };
  const memory = { remembered: remembered ?? [], lastOperation: lastBackupOperationOf(volume) };
  const place = placeInLine(earlier, { ...facts, ...onDisk, operation: operation.id }, memory);
  return { tags: { ...onDisk, ...place.tags }, notes: [...notes, ...notesOn(place)], remembered };
}
