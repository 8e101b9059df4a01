// Puts a volume's files into the trash of their disk. Each step can be repeated, and none copies a file.
import { dirname } from 'node:path';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { makeRoom } from '../../../host/trash-space.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { lastBackupOperationOf } from '../../backups/rules/last-backup.ts';
import { renameDirectory } from '../../directories/node/backing.ts';
import { exists, recordParent } from '../../directories/node/directories.ts';
import { closeImage, imageOf } from '../../directories/node/image.ts';
import type { LocalPath } from '../../directories/rules/volume.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { claimRecordAnnotation } from '../rules/claim-record.ts';
import { type TrashEntry, type TrashedCopy, trashAnnotation, trashIdOf } from '../rules/trash.ts';
import {
  entryDirectoriesIn,
  entryDirectory,
  filesIn,
  hoursOf,
  noteTrashChange,
  whileInTrash,
  writeEntry,
} from './entries.ts';

/** Enough for an entry's directories and its record. */
const entryBytes = 2 ** 20;

export interface TrashHost {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly dataDir: string;
  readonly logger: Logger;
  readonly signal?: AbortSignal | undefined;
}

export interface TrashOrder {
  /** Read from a server just now. */
  readonly volume: PersistentVolume;
  /** The volume's place on this node. */
  readonly place: LocalPath;
  /** The ID of the restore that has replaced the files. Absent if the volume is deleted. */
  readonly replacedBy?: string | undefined;
  readonly copy?: { readonly id: string; readonly role: TrashedCopy };
}

function entryFor({ volume, place, replacedBy, copy }: TrashOrder, isFileBacked: boolean): TrashEntry {
  const { metadata, spec } = volume;
  const operation = operationOf(volume);
  const groupSize = operation?.id === replacedBy ? operation?.group?.length : undefined;
  return {
    id: trashIdOf(metadata.uid, place.node, replacedBy, copy?.id),
    cause: replacedBy === undefined ? 'Deleted' : 'Replaced',
    time: new Date().toISOString(),
    volume: place.volume,
    path: place.path,
    namespace: spec.claimRef?.namespace ?? '',
    claim: spec.claimRef?.name ?? '',
    claimRecord: metadata.annotations?.[claimRecordAnnotation],
    size: spec.capacity?.['storage'],
    storageClass: spec.storageClassName,
    accessModes: spec.accessModes,
    restore: replacedBy === undefined ? undefined : { id: replacedBy, groupSize },
    lastBackup: lastBackupOperationOf(volume),
    isFileBacked,
    copy: copy?.role,
  };
}

/**
 * Makes an entry, and calls `moveFiles` with the path that its files are to have. Returns false, with the files where
 * they were, if the disk has no room for an entry although its trash is empty. The caller then erases them, as the
 * trash would at once: a full disk must not keep a volume from being deleted.
 */
export async function addEntry(
  { client, nodeName, dataDir, logger, signal }: TrashHost,
  order: TrashOrder,
  isFileBacked: boolean,
  moveFiles: (to: string, id: string) => Promise<void>,
): Promise<boolean> {
  const parent = dirname(order.place.path);
  const files = isolatedFiles(parent, { signal });
  let entry = entryFor(order, isFileBacked);
  // A restored store can order the same deletion again, for files that were made since.
  while (!order.copy && (await exists(filesIn(entryDirectory(parent, entry.id), entry), parent)))
    entry = { ...entry, id: trashIdOf(entry.id) };
  const directory = entryDirectory(parent, entry.id);

  await recordParent(dataDir, order.place);
  await makeRoom(parent, entryBytes);
  try {
    await whileInTrash(directory, signal, async () => {
      await files.mkdir(directory, { recursive: true, mode: 0o700 });
      for (const above of [dirname(directory), parent]) await files.sync(above);
      await writeEntry(directory, { ...entry, hour: await hoursOf(parent, signal) }, signal);
      await moveFiles(filesIn(directory, entry), entry.id);
    });
  } catch (error) {
    const isFull = ['ENOSPC', 'EDQUOT'].includes((error as NodeJS.ErrnoException).code ?? '');
    // Older entries give way first, and the next attempt has their space.
    if (!isFull || (await entryDirectoriesIn(parent, signal)).some((other) => other !== directory)) throw error;
    return false;
  } finally {
    noteTrashChange();
  }

  logger.info({ volume: entry.volume, directory }, "moved a volume's files to the trash");
  // Servers ask only the nodes that have this annotation. If the write fails, the trash's next check repeats it.
  const patch = { metadata: { annotations: { [trashAnnotation]: entry.id } } };
  await client
    .patch(nodes, { name: nodeName }, patch, { type: 'merge' })
    .catch((err: unknown) => logger.debug({ err }, 'cannot report the trash'));
  return true;
}

/** Renames the directory at `from` into the trash, if it exists. Afterwards the caller removes whatever is left there. */
export async function putInTrash(host: TrashHost, order: TrashOrder, from: string): Promise<void> {
  const { signal } = host;
  if (!(await exists(from, dirname(order.place.path)))) return;

  const image = await imageOf(from, signal);
  // The link to a copy of a replicated volume holds no files. The volume's record decides what becomes of the copy.
  if (image !== undefined && !(await exists(image.file, image.directory))) return;
  if (image !== undefined) await closeImage(image);
  await addEntry(host, order, image !== undefined, (to) => renameDirectory(from, to, signal));
}
