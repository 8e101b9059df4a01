// New files of a volume are gathered beside its directory, and take its place only when they are whole and on disk.

import { basename, dirname, join } from 'node:path';
import { argv } from '../../../lib/argv.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../../lib/run-program.ts';
import {
  makeDirectory,
  openDirectory,
  removeDirectory,
  renameDirectory,
  whyNotRenamed,
} from '../../directories/node/backing.ts';
import { recordDirectory, recordParent, removeRecord } from '../../directories/node/directories.ts';
import { recordDisk, whyNotMounted } from '../../directories/node/disks.ts';
import { fenceOf } from '../../directories/node/fence.ts';
import {
  generationOnDisk,
  identityFile,
  inspectVolume,
  removeIdentity,
  whyMissing,
  writeIdentity,
} from '../../directories/node/identity.ts';
import { closeImage, imageOf, leadsToReplica } from '../../directories/node/image.ts';
import { stagingDirectoriesIn } from '../../directories/node/leftovers.ts';
import { generationOf, localPathOf } from '../../directories/rules/volume.ts';
import { entryDirectory, filesIn, noteTrashChange, readEntry } from '../../trash/node/entries.ts';
import { putInTrash } from '../../trash/node/put.ts';
import { isInPlace, stagingDirectoryOf, type VolumeOperation, volumeAfter } from '../rules/operation.ts';
import type { JobContext } from './job.ts';

const syncTimeoutMs = 3_600_000;

/** An operation's directory on the target. Which entries exist tells how far it has come. */
export function stagingOf(operation: VolumeOperation) {
  const directory = stagingDirectoryOf(operation);
  return {
    directory,
    /** The new files, until they are installed. */
    incoming: join(directory, 'incoming'),
    /** An empty directory that says that the new files are whole. */
    filled: join(directory, 'filled'),
    /** The old files of a conversion or a restore in place, until the commit. */
    replaced: join(directory, 'replaced'),
    replacedIdentity: join(directory, 'replaced-identity'),
    /** The entry of the trash whose files a restore has taken, until the commit. */
    taken: join(directory, 'taken'),
  };
}

const filesOf = ({ operation, signal }: JobContext) => isolatedFiles(operation.target.path, { signal });

const exists = async (context: JobContext, path: string): Promise<boolean> =>
  (await filesOf(context).lstat(path).catch(ifMissing(undefined))) !== undefined;

async function renameIfThere(context: JobContext, from: string, to: string): Promise<void> {
  if (await exists(context, from)) await filesOf(context).renameDurably(from, to);
}

const replacesFiles = (operation: VolumeOperation): boolean => isInPlace(operation) && !operation.isRecovery;

/** A move begins with a check of its source, so what earlier moves have left is not the last copy. It is removed to free its space. */
async function removeEarlierCopies(context: JobContext): Promise<void> {
  const { target } = context.operation;
  for (const directory of await stagingDirectoriesIn(dirname(target.path))) {
    const id = basename(directory).slice(`${target.volume}.`.length);
    const earlier = { ...context, operation: { ...context.operation, id } };
    const { directory: own, replaced, taken } = stagingOf(earlier.operation);
    const hasOnlyCopy = (await exists(context, replaced)) || (await exists(context, taken));
    if (own === directory && !hasOnlyCopy) await removeStaging(earlier);
  }
}

/** Makes the operation's directory. Rejects if new files could not be installed. */
export async function prepareStaging(context: JobContext): Promise<void> {
  const { operation, dataDir, signal } = context;
  const { path } = operation.target;
  const { directory, filled } = stagingOf(operation);
  const unmounted = await whyNotMounted(dataDir, operation.target);
  if (unmounted !== undefined) throw new Error(`${path} ${unmounted}`);
  if (!replacesFiles(operation) && (await exists(context, path)) && !(await leadsToReplica(path, signal)))
    throw new Error(
      operation.type === 'Import'
        ? `${path} exists already: move it away, unless it is the old cluster's`
        : `${path} holds an earlier copy of the volume: delete it, or move it away. See balsactl volume list`,
    );
  if (isInPlace(operation) && (await generationOnDisk(path, signal)) >= operation.generation)
    throw new Error(`${path} is newer than this operation`);
  const problem = await whyNotRenamed(path);
  if (problem !== undefined) throw new Error(`${path} cannot be replaced: ${problem}`);
  if (operation.type === 'Move' && !(await exists(context, directory))) await removeEarlierCopies(context);
  await recordParent(dataDir, operation.target);
  // Only the directories from that of the volumes down get the mode 0700.
  await filesOf(context).mkdir(dirname(dirname(path)), { recursive: true });
  await filesOf(context).mkdir(directory, { recursive: true, mode: 0o700 });
  await removeDirectory(filled, signal);
}

/** Returns the directory for the new files, with what an interrupted attempt has left in it. Rejects if they could not be installed. */
export async function openStaging(context: JobContext, neededBytes = 0): Promise<string> {
  const { operation, volume, signal } = context;
  const { incoming } = stagingOf(operation);
  await prepareStaging(context);
  await makeDirectory(incoming, volumeAfter(volume, operation), signal, neededBytes);
  return filesOf(context).realpath(incoming);
}

/** Writes a file system's cache to its disk. */
const syncFileSystem = (path: string, signal: AbortSignal): Promise<unknown> =>
  runProgram('sync', argv`-f ${path}`, { signal, timeoutMs: syncTimeoutMs });

/** Declares the new files whole, once they are on disk. */
export async function closeStaging(context: JobContext): Promise<void> {
  const { directory, incoming, filled } = stagingOf(context.operation);
  await syncFileSystem(incoming, context.signal);
  await filesOf(context).mkdir(filled, { recursive: true });
  await filesOf(context).sync(directory);
}

/** Whether the volume's path still has the old files of a restore. A missing `incoming` alone does not prove an installation. */
async function hasOldFiles(context: JobContext): Promise<boolean> {
  const { operation, signal } = context;
  if (!isInPlace(operation) || (await exists(context, stagingOf(operation).replaced))) return false;
  const generation = await generationOnDisk(operation.target.path, signal);
  return generation > 0 && generation < operation.generation;
}

/** Puts the new files at the volume's path, and gives them the next identity. */
export function install(context: JobContext): Promise<void> {
  const { kubelet, operation, volume, dataDir, signal } = context;
  const { target, generation, id } = operation;
  const { incoming, filled, replaced, replacedIdentity } = stagingOf(operation);
  return kubelet.localPaths.exclusive(target.volume, async () => {
    if (!(await exists(context, filled))) throw new Error(`the new files are not in ${incoming}: is the disk mounted?`);
    if (await exists(context, incoming)) {
      if (await exists(context, target.path)) {
        // Only the link of a replicated volume's copy is replaced. The record decides what becomes of its files.
        const mayReplace = replacesFiles(operation)
          ? (await fenceOf(dataDir, target.volume)) === id
          : await leadsToReplica(target.path, signal);
        if (!mayReplace) throw new Error(`${target.path} is kept: it may be in use`);
        await renameDirectory(target.path, replaced, signal);
      }
      await renameIfThere(context, identityFile(target.path), replacedIdentity);
      await renameDirectory(incoming, target.path, signal);
    } else if (await hasOldFiles(context))
      throw new Error(`the new files have vanished from ${incoming}: ${operation.type.toLowerCase()} again`);
    await openDirectory(target.path, volume, signal);
    await recordDisk(dataDir, target);
    await writeIdentity(target, generation);
    await recordDirectory(dataDir, target);
  });
}

/** The marker goes first: without it, nothing takes what is left for a whole copy. */
async function removeStaging(context: JobContext): Promise<void> {
  const { directory, incoming, filled, replaced } = stagingOf(context.operation);
  if (!(await exists(context, directory))) return;
  await removeDirectory(filled, context.signal);
  await filesOf(context).sync(directory);
  for (const path of [incoming, replaced, directory]) await removeDirectory(path, context.signal);
}

/** For an import that was given up: drops what has arrived, and declares an empty directory whole. */
export async function fillWithNothing(context: JobContext): Promise<void> {
  if (context.operation.type !== 'Import' || !context.operation.isGivenUp)
    throw new Error('no administrator has accepted the loss of its data');
  await removeStaging(context);
  await openStaging(context);
  await closeStaging(context);
}

/** After the commit: lets waiting pods in, and removes the files that were replaced. Those of a restore go into the trash. */
export async function finish(context: JobContext): Promise<void> {
  const { kubelet, operation, volume, workers, nodeName, dataDir, signal } = context;
  const { id, type, target, generation } = operation;
  if (localPathOf(volume)?.node !== nodeName || generationOf(volume) < generation)
    throw new Error('the operation has not been committed');
  const problem = whyMissing(await inspectVolume(target, signal), generation);
  if (problem !== undefined) throw new Error(`the old files are kept, because ${target.path} ${problem}`);
  workers.wakeAll();
  const host = { client: kubelet.client, logger: kubelet.logger, nodeName, dataDir, signal };
  if (type === 'Restore')
    await putInTrash(host, { volume, place: target, replacedBy: id }, stagingOf(operation).replaced);
  await removeStaging(context);
}

/**
 * After a restore or reset of the cluster, installed files stay, because pods may have used them. The exception is a
 * group whose fence still stands: no pod has used those files, and the group's other volumes may have their old ones.
 */
async function keepsInstalledFiles({ operation, dataDir, signal }: JobContext): Promise<boolean> {
  const { id, group, target, generation, keepsInstalled } = operation;
  if (!keepsInstalled || (await generationOnDisk(target.path, signal)) < generation) return false;
  return group === undefined || !isInPlace(operation) || (await fenceOf(dataDir, target.volume)) !== id;
}

/** Gives an entry of the trash its files again, and puts it back. */
async function returnToTrash(context: JobContext): Promise<void> {
  const { operation, signal } = context;
  const { incoming, filled, taken } = stagingOf(operation);
  const entry = await readEntry(taken, signal);
  if (entry === undefined) return;

  // With the marker, a repeated undo would take the missing `incoming` for an installation.
  await removeDirectory(filled, signal);
  if (await exists(context, incoming)) {
    const image = await imageOf(incoming, signal);
    if (image !== undefined) await closeImage(image);
    await renameDirectory(incoming, filesIn(taken, entry), signal);
  }
  await filesOf(context).renameDurably(taken, entryDirectory(dirname(operation.target.path), entry.id));
  noteTrashChange();
}

/** Before the commit: takes the new files away, and puts the old ones back. */
export async function undo(context: JobContext): Promise<void> {
  const { kubelet, operation, dataDir, signal } = context;
  const { target } = operation;
  const { incoming, filled, replaced, replacedIdentity } = stagingOf(operation);
  if (await keepsInstalledFiles(context)) return;
  await kubelet.localPaths.exclusive(target.volume, async () => {
    if (!(await exists(context, filled))) return;
    if (!(await exists(context, incoming)) && !(await hasOldFiles(context))) {
      await removeIdentity(target);
      await renameDirectory(target.path, incoming, signal);
    }
    if (await exists(context, replaced)) await renameDirectory(replaced, target.path, signal);
    await renameIfThere(context, replacedIdentity, identityFile(target.path));
    if (!isInPlace(operation) && !(await exists(context, target.path))) await removeRecord(dataDir, target.volume);
  });
  if (await exists(context, replaced)) throw new Error(`the volume's old files are in ${replaced}`);
  await returnToTrash(context);
  await removeStaging(context);
}
