// Gives a restore the files of an entry. The whole entry moves into the operation's directory, where nothing erases it.
import { dirname } from 'node:path';
import { argv } from '../../../lib/argv.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { backingOf, renameDirectory } from '../../directories/node/backing.ts';
import { exists } from '../../directories/node/directories.ts';
import { mountImageOf } from '../../directories/node/image.ts';
import { measureLocalPath } from '../../directories/node/measure.ts';
import { enforcesSize } from '../../directories/rules/size.ts';
import { ownersPathOf } from '../../directories/rules/volume.ts';
import { requireFreeSpace, whileSpaceLasts } from '../../operations/node/copy/free-space.ts';
import type { JobContext } from '../../operations/node/job.ts';
import { closeStaging, openStaging, prepareStaging, stagingOf } from '../../operations/node/staging.ts';
import { volumeAfter } from '../../operations/rules/operation.ts';
import { filesIn, findEntry, keptWhileCopied, parentOf, readEntry, readFiles, takeEntry } from './entries.ts';

const copyTimeoutMs = 24 * 3_600_000;

const hasLeft = (id: string | undefined): Error =>
  new Error(`its trash has no entry ${id} any more: see balsactl volume trash`);

/** A rename cannot leave the class's path, take a link away from its image, or give plain files an enforced size. */
async function canRename({ volume, operation, signal }: JobContext, files: string): Promise<boolean> {
  const [from, to] = [parentOf(dirname(files)), dirname(operation.target.path)];
  if (ownersPathOf(from) !== ownersPathOf(to)) return false;
  const backing = await backingOf(files, signal);
  if (backing === 'Image') return from === to;
  return backing === 'Quota' || !enforcesSize(volumeAfter(volume, operation));
}

/** Fills the operation's directory with a copy. The entry stays in the trash. */
async function copyFiles(context: JobContext, files: string): Promise<void> {
  const size = await measureLocalPath(files, context);
  await requireFreeSpace(context, size);
  const incoming = await openStaging(context, size.usedBytes);
  const options = { isTethered: true, timeoutMs: copyTimeoutMs };
  await whileSpaceLasts(context, (signal) =>
    runProgram('cp', argv`-a --reflink=auto -- ${`${files}/.`} ${incoming}`, { ...options, signal }),
  );
}

export async function restoreFromTrash(context: JobContext): Promise<void> {
  const { operation, dataDir, signal } = context;
  const { directory, incoming, taken } = stagingOf(operation);
  if (!(await exists(taken, directory))) {
    const entry = await findEntry(dataDir, operation.backup ?? '', signal);
    if (entry === undefined) throw hasLeft(operation.backup);

    const files = filesIn(entry.directory, entry);
    if ((await exists(incoming, directory)) || !(await canRename(context, files))) {
      await keptWhileCopied(entry.directory, () =>
        readFiles(entry, signal, (files, signal) => copyFiles({ ...context, signal }, files)),
      );
      return closeStaging(context);
    }
    await prepareStaging(context);
    if (!(await takeEntry(entry.directory, taken, signal))) throw hasLeft(operation.backup);
  }

  const files = filesIn(taken, (await readEntry(taken, signal))!);
  if (await exists(files, directory)) await renameDirectory(files, incoming, signal);
  const problem = await mountImageOf(incoming, signal);
  if (problem !== undefined) throw new Error(`${incoming} ${problem}`);
  await closeStaging(context);
}
