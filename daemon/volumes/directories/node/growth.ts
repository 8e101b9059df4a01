// The node's part in the size of a volume whose class enforces it.
import { dirname } from 'node:path';
import { isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { freeBytesOf, freeSpaceTolerance } from '../rules/free-space.ts';
import { totalFor } from '../rules/image-size.ts';
import { bytesOf, grownAnnotation, growRequestAnnotation, mayGrow, sizeNotApplied, sizeOf } from '../rules/size.ts';
import type { LocalPath } from '../rules/volume.ts';
import { applySize } from './backing.ts';
import { imageOf, isReplica } from './image.ts';
import { mebibytes } from './xfs-programs.ts';

/** Checks the free space, because a file-backed volume allocates its size at once, and could get other users' pods evicted. */
async function requireFreeSpace(
  client: ApiClient,
  local: LocalPath,
  bytes: number,
  signal?: AbortSignal,
): Promise<void> {
  const image = await imageOf(local.path, signal);
  if (image === undefined) return;
  const node = await unlessNotFound(client.get(nodes, { name: local.node }));
  const freeBytes = (node && freeBytesOf(node, dirname(local.path))) ?? Number.POSITIVE_INFINITY;
  const file = (await isReplica(image, signal)) ? image.replica : image.file;
  const { size } = await isolatedFiles(image.directory, { signal }).stat(file);
  if (totalFor(bytes) - size > freeBytes * (1 - freeSpaceTolerance))
    throw new Error(`not enough free space on the node's disk to grow to ${mebibytes(bytes)}`);
}

/**
 * Gives a volume its size, or the one that it is asked to grow to, and reports the result. The report names the version
 * that was read, so a growth never counts once a move or restore has begun with the old size.
 */
export async function keepSize(
  { client, reportFreeSpace }: { readonly client: ApiClient; readonly reportFreeSpace?: () => Promise<void> },
  volume: PersistentVolume,
  local: LocalPath,
  signal?: AbortSignal,
): Promise<void> {
  const { volume: name, node, path } = local;
  const { annotations = {}, resourceVersion } = volume.metadata;
  const order = mayGrow(volume) ? annotations[growRequestAnnotation] : undefined;
  const apply = async (): Promise<void> => {
    await applySize(path, sizeOf(volume), signal);
    if (bytesOf(order) <= sizeOf(volume)) return;
    await requireFreeSpace(client, local, bytesOf(order), signal);
    await applySize(path, bytesOf(order), signal);
    await reportFreeSpace?.();
  };
  const problem = await apply().then(
    () => undefined,
    (error: unknown) => `node ${node}: ${errorMessage(error)}`,
  );
  signal?.throwIfAborted();
  const { phase, reason, message } = volume.status ?? {};
  const hasGrown = problem === undefined && bytesOf(order) > bytesOf(annotations[grownAnnotation]);
  const isNews = problem === undefined ? reason === sizeNotApplied : problem !== message && phase === 'Bound';
  if (!hasGrown && !isNews) return;
  const patch = {
    metadata: { resourceVersion, annotations: hasGrown ? { [grownAnnotation]: order } : {} },
    status: isNews ? { reason: problem === undefined ? null : sizeNotApplied, message: problem ?? null } : {},
  };
  await client
    .patch(persistentvolumes, { name }, patch, { type: 'merge', subresource: 'status' })
    .catch((error: unknown) => {
      if (!isApiError(error, 'Conflict')) throw error;
    });
}
