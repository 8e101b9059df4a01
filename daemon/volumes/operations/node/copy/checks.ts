// The checks on both nodes before a volume is copied between them.

import { mountsBelow } from '../../../../host/mount-table.ts';
import { isolatedFiles } from '../../../../lib/isolated-files/isolated-files.ts';
import { withReadOnlyMount } from '../../../backups/node/reading/read-volume.ts';
import { usersOf } from '../../../backups/node/reading/volume-users.ts';
import { openDirectory } from '../../../directories/node/backing.ts';
import { measureLocalPath } from '../../../directories/node/measure.ts';
import type { CopySize, CopySource } from '../../rules/copy-pass.ts';
import type { JobContext } from '../job.ts';
import { requireFreeSpace } from './free-space.ts';
import { holeBytesIn, isSparse, requireRsync } from './source-facts.ts';
import { timestampsAt } from './timestamps.ts';

/** Rejects if the target would lack files that the pods have, or writes that they make. */
async function requireMovable(context: JobContext): Promise<void> {
  const { operation, signal } = context;
  const { source, step } = operation;
  // After a reboot, nothing has mounted the image of a file-backed volume whose pods are stopped.
  await openDirectory(source.path, context.volume, signal);
  const files = isolatedFiles(source.path, { signal });
  const directory = await files.realpath(source.path);
  const mounted = (await mountsBelow(directory, files)).find((point) => point !== directory);
  if (mounted !== undefined) throw new Error(`what is mounted on ${mounted} would be left behind: unmount it`);
  // The volume is fenced, but the last copy does not rely on that alone: what a pod wrote now would be lost.
  const [user] = step === 'Sync' ? await usersOf(context, source) : [];
  if (user !== undefined) throw new Error(`the pod ${user.pod.metadata.name} uses the volume again`);
}

export async function surveySource(context: JobContext): Promise<CopySource> {
  const { operation, input, signal } = context;
  const { path } = operation.source;
  requireRsync();
  const measures = (input as { measures?: boolean } | undefined)?.measures === true;
  const measure = async () => {
    const [size, holeBytes] = await Promise.all([measureLocalPath(path, { signal }), holeBytesIn(path, signal)]);
    return { size, isSparse: isSparse(size, holeBytes) };
  };
  const measured = measures ? (await withReadOnlyMount(context, { steady: false }, measure)).value : undefined;
  if (operation.type === 'Move' || operation.type === 'Convert') await requireMovable(context);
  const timestamps = await timestampsAt(path, isolatedFiles(path, { signal }));
  return { tracksChanges: timestamps === 'exact', ...measured };
}

/** Checks the target of a copy. Returns the bytes that an earlier attempt has already copied. */
export async function surveyTarget(context: JobContext): Promise<number> {
  requireRsync();
  return requireFreeSpace(context, context.input as CopySize);
}
