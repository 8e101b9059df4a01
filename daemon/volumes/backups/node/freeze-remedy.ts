import { imageOf } from '../../directories/node/image.ts';
import { countLocalPath } from '../../directories/node/measure.ts';
import type { JobContext } from '../../operations/node/job.ts';
import { roomyBytesFor } from '../../operations/rules/conversion.ts';
import type { FreezeRemedy } from '../restic/job-messages.ts';
import { longFreezeMs } from '../rules/backup-consistency.ts';
import { spaceInImage } from './reading/clone-in-image.ts';
import { maxClonedFiles } from './reading/snapshots.ts';

async function findRemedy({ operation: { source }, signal }: JobContext): Promise<FreezeRemedy | undefined> {
  if ((await countLocalPath(source.path, 'inodes', { signal })) > maxClonedFiles) return undefined;
  if ((await imageOf(source.path, signal)) === undefined) return { action: 'Convert' };

  const { usedBytes, hasRoom } = await spaceInImage(source.path, signal);
  return hasRoom ? undefined : { action: 'Grow', bytes: roomyBytesFor(usedBytes) };
}

/** After a live copy or a long freeze: what would give the volume a short freeze, if anything would. */
export async function freezeRemedyFor(
  context: JobContext,
  { consistency, frozenMs }: { readonly consistency: string; readonly frozenMs: number },
): Promise<FreezeRemedy | undefined> {
  if (consistency !== 'Live' && frozenMs <= longFreezeMs) return undefined;
  // The backup is saved, so it does not fail for lack of advice.
  return findRemedy(context).catch((err: unknown) => {
    context.kubelet.logger.warn({ err, volume: context.operation.source.volume }, 'cannot measure a volume');
    return undefined;
  });
}
