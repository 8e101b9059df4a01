// The jobs on a second copy of a volume, such as the old directory on a node that was given up and has come back.

import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { openDirectory, removeDirectory } from '../../directories/node/backing.ts';
import { recordDirectory, removeRecord } from '../../directories/node/directories.ts';
import { recordDisk } from '../../directories/node/disks.ts';
import { removeFence } from '../../directories/node/fence.ts';
import {
  identityFile,
  inspectVolume,
  removeIdentity,
  whyMissing,
  writeIdentity,
} from '../../directories/node/identity.ts';
import { LocalPathVolumes } from '../../directories/node/reclaim.ts';
import { podsUsingDirectory } from '../../directories/node/users.ts';
import { generationOf, type LocalPath, localPathOf } from '../../directories/rules/volume.ts';
import type { JobContext } from './job.ts';
import { userOf } from './source.ts';

const identityText = ({ path }: LocalPath, signal: AbortSignal): Promise<string> =>
  isolatedFiles(path, { signal }).readFile(identityFile(path), 'utf8').catch(ifMissing(''));

/** Rejects if the node that was given up has the volume after all: its files are newer than any backup. */
export async function confirmLoss({ operation: { source }, volume, signal }: JobContext): Promise<void> {
  if (whyMissing(await inspectVolume(source, signal), generationOf(volume)) === undefined)
    throw new Error('the node is running and has the volume, which stays as it is');
}

/** Gives the copy the operation's generation, so that the commit makes it the volume. */
export function adoptCopy({ kubelet, operation, volume, dataDir, signal }: JobContext): Promise<void> {
  const { target, generation } = operation;
  return kubelet.localPaths.exclusive(target.volume, async () => {
    await openDirectory(target.path, volume, signal);
    const { problem } = await inspectVolume(target, signal);
    if (problem !== undefined) throw new Error(`${target.path} ${problem}`);
    await recordDisk(dataDir, target);
    await writeIdentity(target, generation);
    await recordDirectory(dataDir, target);
  });
}

/** Returns the text of the volume's identity. Rejects if the volume is missing: the copy may then be all that is left. */
export async function identifyVolume({ operation: { target }, volume, signal }: JobContext): Promise<string> {
  const problem = whyMissing(await inspectVolume(target, signal), generationOf(volume));
  if (problem !== undefined) throw new Error(`the copy is kept, because ${target.path} ${problem}`);
  return identityText(target, signal);
}

/** `input` is the result of `identifyVolume`. */
export async function discardCopy(context: JobContext): Promise<void> {
  const { kubelet, workers, nodeName, dataDir, volume, operation, input, signal } = context;
  const { source } = operation;
  if (localPathOf(volume)?.node === nodeName || (await identityText(source, signal)) === input)
    throw new Error(`${source.path} is kept: it is the volume itself, as on a shared disk`);
  const user = await userOf(context);
  if (user !== undefined) throw new Error(`${source.path} is kept: the pod ${user} uses it`);
  await removeDirectory(source.path, signal);
  await removeIdentity(source);
  await removeRecord(dataDir, source.volume);
  await removeFence(dataDir, source.volume);
  const { client, logger } = kubelet;
  logger.info(source, 'removed a copy of a volume');
  const podOf = (directory: string) => podsUsingDirectory(workers, directory)[0]?.metadata.name;
  // `balsactl volume list` would show the copy until the next periodic check.
  await new LocalPathVolumes({ client, logger, nodeName, dataDir, signal, userOf: podOf })
    .reportOrphans()
    .catch((err: unknown) => logger.warn({ err }, 'cannot report the orphaned volumes'));
}
