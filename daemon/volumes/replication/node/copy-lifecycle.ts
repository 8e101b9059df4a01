// Creates a copy's files, gives them the volume's link and identity, and deletes them.

import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { isRecorded, recordDirectory, removeRecord } from '../../directories/node/directories.ts';
import { recordDisk, whyNotMounted } from '../../directories/node/disks.ts';
import { removeFence } from '../../directories/node/fence.ts';
import { removeIdentity, writeCopyIdentity } from '../../directories/node/identity.ts';
import { firstGeneration, generationOf, type LocalPath, localPathOf } from '../../directories/rules/volume.ts';
import { blockingOperationOf, operationOf } from '../../operations/rules/operation.ts';
import type { FormerCopy } from '../rules/record.ts';
import { type CopyFiles, copiesBeside } from './copy-files.ts';
import { peerImageBytes } from './copy-growth.ts';
import { loadModule } from './drbd/module.ts';
import { LocalCopy } from './local-copy.ts';
import type { Findings, NodeContext } from './node-context.ts';
import { trashCopy } from './trash-copy.ts';

const placeOf = ({ nodeName }: NodeContext, volume: PersistentVolume, { path }: CopyFiles): LocalPath => ({
  volume: volume.metadata.name ?? '',
  node: nodeName,
  path,
});

/** Such an operation may be renaming what is at the volume's path. */
function isReplacingFiles(volume: PersistentVolume): boolean {
  const operation = blockingOperationOf(volume);
  return operation !== undefined && operation.type !== 'Backup';
}

const earlierCopyError = ({ path }: CopyFiles): Error =>
  new Error(`${path} holds an earlier copy of the volume: delete it, or move it away. See balsactl volume list`);

/** The first copy waits for the volume's files, and the second for the size of the first. */
export const canCreate = (findings: Findings): boolean =>
  !isReplacingFiles(findings.volume) && (findings.own.state === 'Seed' || peerImageBytes(findings) > 0);

/** After the store was restored, the path may lead to a copy that the record never had. `use-copy --unlisted` takes it. */
async function releaseUnknownCopy({ logger, signal }: NodeContext, { record, own }: Findings): Promise<void> {
  const knownIds = [...record.copies, ...(record.formerCopies ?? [])].map(({ id }) => id);
  for (const files of await copiesBeside(own.path, signal)) {
    if (knownIds.includes(files.id) || (await files.linkState()) !== 'ThisCopy') continue;
    if (await files.isInconsistent()) throw new Error(`${files.dataFile} was only partly synced: restore a backup`);
    await new LocalCopy(files, logger, signal).takeDown();
    await files.releaseImage();
  }
}

export async function createCopy(context: NodeContext, findings: Findings): Promise<void> {
  const { guard, dataDir, signal } = context;
  const { volume, own, copy } = findings;
  const place = placeOf(context, volume, copy.files);
  // A node without DRBD must leave the volume's image as it is.
  await loadModule(signal);

  if (own.state === 'Seed') {
    if (own.takesUnlisted) await releaseUnknownCopy(context, findings);
    if (!(await copy.files.exists())) await guard.prepare(volume, signal);
    await guard.exclusive(place.volume, () => copy.files.adoptImage());
  } else {
    const unmounted = await whyNotMounted(dataDir, place);
    if (unmounted !== undefined) throw new Error(`${place.path} ${unmounted}`);
    if ((await copy.files.linkState()) === 'OtherFiles') throw earlierCopyError(copy.files);
    await copy.files.createEmpty(peerImageBytes(findings));
    await linkCopy(context, volume, copy.files);
    void context.reportFreeSpace().catch((err: unknown) => context.logger.debug({ err }, 'cannot report free space'));
  }
  await copy.device.createMetadata(copy.files);
  await copy.files.saveDecisions(0);
}

/**
 * Makes the volume's path lead to the copy. The secondary gets its link and identity too, so that a failover needs no
 * free block, and so that a copy whose PersistentVolume has gone is reported like any orphaned volume.
 */
export async function linkCopy(context: NodeContext, volume: PersistentVolume, files: CopyFiles): Promise<void> {
  if (isReplacingFiles(volume) || (await files.linkState()) === 'ThisCopy') return;

  const place = placeOf(context, volume, files);
  await context.guard.exclusive(place.volume, async () => {
    if ((await files.linkState()) === 'OtherFiles') throw earlierCopyError(files);
    await recordDisk(context.dataDir, place);
    await writeCopyIdentity(place, Math.max(generationOf(volume), firstGeneration));
    await recordDirectory(context.dataDir, place);
    await files.link();
  });
}

/**
 * A shutdown and `--stop-all` find the devices by these records. A copy has none if it was kept by `--clean --keep-volumes`,
 * and its node has joined again. A full disk must not keep the copy from being attached.
 */
export async function recordCopy(context: NodeContext, { volume, copy }: Findings): Promise<void> {
  const { dataDir, logger } = context;
  const place = placeOf(context, volume, copy.files);
  if (await isRecorded(dataDir, place.volume)) return;
  await recordDirectory(dataDir, place).catch((err: unknown) => logger.warn({ err }, 'cannot record a volume'));
}

/** The caller has just read the copy's fate `Delete`, and has removed its device. */
export async function deleteCopy(
  context: NodeContext,
  volume: PersistentVolume,
  { id, trashAs: role, replacedBy }: FormerCopy,
  files: CopyFiles,
): Promise<void> {
  const { guard, dataDir, nodeName, logger } = context;
  const place = placeOf(context, volume, files);
  if ((await whyNotMounted(dataDir, place)) !== undefined)
    throw new Error(`${files.directory} cannot be deleted while its disk is not mounted`);

  await guard.exclusive(place.volume, async () => {
    if (role !== undefined) await trashCopy(context, { volume, place, replacedBy, copy: { id, role } }, files);
    await files.remove();
    // The volume's own node needs the identity to tell a deleted volume from an absent disk.
    const isVolumeHere = localPathOf(volume)?.node === nodeName || operationOf(volume)?.target.node === nodeName;
    if (isVolumeHere || (await files.linkState()) !== 'Absent') return;
    await removeIdentity(place);
    await removeRecord(dataDir, place.volume);
    await removeFence(dataDir, place.volume);
  });
  logger.info({ volume: place.volume, directory: files.directory }, 'removed a former copy of a replicated volume');
}
