// A copy must neither fill the target's disk nor get the target's pods evicted.

import { dirname } from 'node:path';
import { DiskReserve, type ReserveOptions } from '../../../../host/disk-reserve.ts';
import { findFileSystems } from '../../../../host/file-systems.ts';
import { ifMissing } from '../../../../lib/errors.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { mebibytes } from '../../../../lib/mebibytes.ts';
import { KeyedMutex } from '../../../../lib/mutex.ts';
import { measureLocalPath, type VolumeSize } from '../../../directories/node/measure.ts';
import { imageBytesFor } from '../../../directories/rules/image-size.ts';
import { enforcesSize, sizeOf } from '../../../directories/rules/size.ts';
import { isConverted } from '../../rules/conversion.ts';
import type { CopySize } from '../../rules/copy-pass.ts';
import { volumeAfter } from '../../rules/operation.ts';
import type { JobContext } from '../job.ts';
import { openStaging, stagingOf } from '../staging.ts';

/** For each directory of volumes. An image file takes its space at once, so two must not count on the same space. */
const reservations = new KeyedMutex();

/** The reserve that a full copy of a volume must leave in a directory. */
export async function reserveIn(
  { kubelet, operation, signal }: JobContext,
  directory: string,
  files: ReserveOptions['files'],
): Promise<DiskReserve> {
  // The threshold for images applies to a shared disk too, as in the free space that the node reports. But no pod
  // is evicted for it there, so it must not refuse the restore of files that fitted on a disk of that size before.
  const found = await findFileSystems(kubelet)();
  const fileSystems = operation.type === 'Restore' ? found : { images: found.node, ...found };
  const { thresholds } = kubelet.settings.eviction;
  return DiskReserve.at(directory, { fileSystems, thresholds, files, signal });
}

export async function reserveAtTarget(context: JobContext): Promise<DiskReserve> {
  const { path } = context.operation.target;
  const files = isolatedFiles(path, context);
  // The directory of volumes is made with the node's first volume.
  let directory = dirname(path);
  while ((await files.stat(directory).catch(ifMissing(undefined))) === undefined) directory = dirname(directory);
  return reserveIn(context, directory, 'lasting');
}

/** A volume of enforced size may take all its space when it is made. Rejects unless that fits, or has happened. */
export async function requireEnforcedSize(context: JobContext, reserve: DiskReserve): Promise<void> {
  const { operation } = context;
  const volume = volumeAfter(context.volume, operation);
  if (!enforcesSize(volume)) return;

  const files = isolatedFiles(operation.target.path, context);
  const isBegun = await files.lstat(stagingOf(operation).incoming).then(() => true, ifMissing(false));
  const bytes = isConverted(volume) ? imageBytesFor(sizeOf(volume)) : sizeOf(volume);
  if (!isBegun) await reserve.require({ bytes, inodes: 0 });
}

/** Rejects unless the volume fits. Returns the bytes that an interrupted attempt has copied. */
export async function requireFreeSpace(
  context: JobContext,
  { usedBytes, inodesUsed = 0 }: CopySize & Partial<VolumeSize>,
): Promise<number> {
  const { operation, signal } = context;
  const volume = volumeAfter(context.volume, operation);
  const reserve = await reserveAtTarget(context);
  const incoming = await reservations.run(dirname(operation.target.path), async () => {
    await requireEnforcedSize(context, reserve);
    return openStaging(context, usedBytes);
  });

  const { usedBytes: stagedBytes, inodesUsed: stagedInodes } = await measureLocalPath(incoming, { signal });
  const { bavail, bsize } = await isolatedFiles(operation.target.path, { signal }).statfs(incoming);
  if (!enforcesSize(volume))
    await reserve.require({ bytes: usedBytes - stagedBytes, inodes: inodesUsed - stagedInodes });
  else if (usedBytes - stagedBytes > bavail * bsize)
    throw new Error(
      `not enough free space: the files take ${mebibytes(usedBytes)}, more than the enforced size: grow the claim`,
    );
  return stagedBytes;
}

/** Aborts `work` short of the eviction threshold: the volume may grow, and other copies may arrive beside it. */
export async function whileSpaceLasts<T>(context: JobContext, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  return (await reserveAtTarget(context)).whileSpaceLasts(work);
}
