import type { FreezeRemedy } from '../../../restic/job-messages.ts';
import { longFreezeMs } from '../../rules/backup-consistency.ts';
import { roomyBytesFor } from '../../rules/conversion.ts';
import { imageOf } from '../disk/image.ts';
import { countLocalPath } from '../disk/measure.ts';
import type { JobContext } from '../jobs/job.ts';
import { spaceInImage } from '../reading/clone-in-image.ts';
import { maxClonedFiles } from '../reading/snapshots.ts';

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
