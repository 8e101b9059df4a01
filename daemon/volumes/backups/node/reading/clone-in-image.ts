// The point-in-time copy of a file-backed volume on a disk without reflinks, such as ext4. The image's own XFS has
// reflinks, so the files are cloned within the image, beside the directory that the pods see.

import { basename, dirname, join } from 'node:path';
import { fileSystemUsage } from '../../../../host/file-system-usage.ts';
import { sleepUnlessAborted } from '../../../../lib/bounded-wait.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { defragment } from '../../../directories/node/defragment.ts';
import { countLocalPath } from '../../../directories/node/measure.ts';
import type { JobContext } from '../../../operations/node/job.ts';
import { cloneMarginBytes, roomToClone } from '../../../operations/rules/conversion.ts';
import { snapshotsName } from './paths.ts';
import type { PointInTimeOptions } from './point-in-time-copy.ts';
import { runBriefly } from './private-mount.ts';
import { linkIntoImage, type Method, reflinkCopy } from './snapshots.ts';

const freeSpaceIntervalMs = 100;
const defragmentTimeoutMs = 1_800_000;

/** Measures a file-backed volume, and tells whether it has the free space for a clone of its files. */
export async function spaceInImage(directory: string, signal: AbortSignal) {
  const { availableBytes } = await fileSystemUsage(directory, isolatedFiles(directory, { signal }));
  const usedBytes = await countLocalPath(directory, 'bytes', { signal });
  return { availableBytes, usedBytes, hasRoom: availableBytes >= roomToClone(usedBytes) };
}

/** Returns no method unless the volume is file-backed. */
export function cloneInImage(
  { kubelet, operation }: JobContext,
  { place, guard }: Pick<PointInTimeOptions, 'place' | 'guard'>,
): Method[] {
  const { directory, image, signal } = place;
  if (image?.directory !== '/files') return [];

  const mountPoint = dirname(directory);
  const inImage = join(snapshotsName, basename(place.scratch));
  const scratch = join(mountPoint, inImage);
  const files = isolatedFiles(directory, { signal });
  const clone = reflinkCopy({ ...place, scratch });
  const flush = async (signal: AbortSignal) => void (await runBriefly(['sync', '-f', directory], { signal }));
  let marginBytes = cloneMarginBytes;

  async function check(): Promise<void> {
    const { availableBytes, usedBytes, hasRoom } = await spaceInImage(directory, signal);
    if (!hasRoom) throw new Error('the volume has too little free space for a clone of its files');
    // The clone can come to hold `usedBytes` at most. In a small volume, half of the other free space is the margin.
    if (availableBytes < 2 * cloneMarginBytes) marginBytes = (availableBytes - usedBytes) / 2;

    await files.symlink(scratch, linkIntoImage(place.scratch));
    await files.sync(place.scratch);
    await files.mkdir(scratch, { recursive: true, mode: 0o700 });
    await clone.check();

    // A long flush leaves many new dirty pages, so the last flush before the freeze must not be the first.
    await flush(signal);
    const limited = AbortSignal.any([signal, AbortSignal.timeout(defragmentTimeoutMs)]);
    await defragment(mountPoint, inImage, limited).catch((err: unknown) => {
      signal.throwIfAborted();
      kubelet.logger.warn({ err, volume: operation.source.volume }, 'cannot defragment a volume before its backup');
    });
  }

  async function shortage(until: AbortSignal): Promise<Error | undefined> {
    while (!until.aborted) {
      const { availableBytes } = await fileSystemUsage(directory, files);
      if (availableBytes < marginBytes && !until.aborted) return new Error('the volume is nearly full');
      await sleepUnlessAborted(freeSpaceIntervalMs, until);
    }
    return undefined;
  }

  async function take(signal: AbortSignal): Promise<void> {
    await clone.take(signal);
    guard.watch({ shortage });
  }

  return [{ ...clone, check, catchUp: flush, take }];
}
