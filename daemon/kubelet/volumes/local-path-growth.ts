// The node's part in the size of a volume whose class enforces it.
import { isApiError } from '../../apimachinery/api-error.ts';
import type { LocalPath } from '../../apimachinery/local-path.ts';
import {
  bytesOf,
  grownAnnotation,
  growOrderAnnotation,
  mayGrow,
  sizeNotApplied,
  sizeOf,
} from '../../apimachinery/local-path-size.ts';
import type { PersistentVolume } from '../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import { applySize } from './local-path-backing.ts';

/**
 * Gives a volume its size, or the one that it is ordered to grow to, and reports the result. The report names the version that was
 * read, so a growth never counts once a move or restore has begun with the old size.
 */
export async function keepSize(
  client: ApiClient,
  volume: PersistentVolume,
  { volume: name, node, path }: LocalPath,
  signal?: AbortSignal,
): Promise<void> {
  const { annotations = {}, resourceVersion } = volume.metadata;
  const order = mayGrow(volume) ? annotations[growOrderAnnotation] : undefined;
  const problem = await applySize(path, Math.max(sizeOf(volume), bytesOf(order)), signal).then(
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
