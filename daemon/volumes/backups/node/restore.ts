import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { makeRoom } from '../../../host/trash-space.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { mebibytes } from '../../../lib/mebibytes.ts';
import { repeat } from '../../../lib/periodic.ts';
import { NotEnoughSpace } from '../../../lib/spare-space.ts';
import { removeDirectory } from '../../directories/node/backing.ts';
import { enforcesSize } from '../../directories/rules/size.ts';
import { requireEnforcedSize, reserveAtTarget } from '../../operations/node/copy/free-space.ts';
import type { JobContext } from '../../operations/node/job.ts';
import { closeStaging, openStaging, stagingOf } from '../../operations/node/staging.ts';
import { fillsNewVolume, forceRestoreAnnotation, isInPlace } from '../../operations/rules/operation.ts';
import { keepCacheAbove } from '../restic/cache.ts';
import type { RestoreInput } from '../restic/job-messages.ts';
import { requesterOf } from '../restic/requester.ts';
import { bytesToRestore, restoreDirectory } from '../restic/restore.ts';
import { findRestic } from '../restic/versions.ts';

/** Empties the staging directory first, because restic would treat the leftovers of an interrupted attempt as the user's files. */
async function openEmptyStaging(context: JobContext, neededBytes: number): Promise<string> {
  const incoming = await openStaging(context, neededBytes);
  if ((await isolatedFiles(incoming, context).readdir(incoming, 'latin1')).length === 0) return incoming;
  await removeDirectory(incoming, context.signal);
  return openStaging(context, neededBytes);
}

function insistAdvice({ spec }: PersistentVolume): string {
  const { namespace, name } = spec.claimRef ?? {};
  return `To take the space that is kept for pods, which may get them evicted, repeat the restore with --force, or run: kubectl annotate pvc ${name} -n ${namespace} ${forceRestoreAnnotation}=true`;
}

/** Fills the operation's staging directory from the backup of the job's input. Returns restic's warnings. */
export async function restore(context: JobContext): Promise<string[]> {
  const { operation, dataDir, signal, report } = context;
  const { repository, backup, usesReserve = false } = context.input as RestoreInput;
  keepCacheAbove(context.kubelet.settings.eviction.thresholds);
  const restic = await findRestic(signal);
  const requester = requesterOf(context, (waitingFor) => report(undefined, waitingFor));
  const neededBytes = await bytesToRestore(repository, backup, { signal, dataDir, requester });
  const reserve = await reserveAtTarget(context);
  const howToInsist = fillsNewVolume(operation) ? `. ${insistAdvice(context.volume)}` : '';
  const withAdvice = (error: unknown): unknown =>
    error instanceof NotEnoughSpace ? new NotEnoughSpace(`${error.message}${howToInsist}`) : error;
  if (!usesReserve) await requireEnforcedSize(context, reserve).catch((error) => Promise.reject(withAdvice(error)));
  const incoming = await openEmptyStaging(context, neededBytes);
  const freeBytes = async (): Promise<number> => {
    const { bavail, bsize } = await isolatedFiles(operation.target.path, { signal }).statfs(incoming);
    return bavail * bsize;
  };
  if (usesReserve) await makeRoom(incoming, neededBytes);
  const roomBytes = await freeBytes();
  const hasOwnSpace = enforcesSize(context.volume);
  const usableBytes = hasOwnSpace || usesReserve ? roomBytes : Math.max(0, await reserve.spareBytes());
  if (neededBytes > usableBytes) {
    const hint = neededBytes > Number(backup.usedBytes) ? `, because restic ${restic.version} writes holes out` : '';
    const wayOut = isInPlace(operation)
      ? '. The present files stay until it is done: free some space, or delete the claim and restore it with --into'
      : '';
    const orInsist = neededBytes > roomBytes ? '' : howToInsist;
    throw new Error(
      `the free space is ${mebibytes(usableBytes)}, and the backup needs ${mebibytes(neededBytes)}${hint}${wayOut}${orInsist}`,
    );
  }
  const onProgress = (doneBytes: number, totalBytes: number): void => report({ doneBytes, totalBytes });
  const restored = new AbortController();
  if (restic.can('restoreProgress')) restored.abort();
  // The estimate only feeds the progress report, so its errors are ignored.
  const estimating = Promise.allSettled([
    repeat(1000, restored.signal, async () =>
      onProgress(Math.min(neededBytes, roomBytes - (await freeBytes())), neededBytes),
    ),
  ]);
  const warnings: string[] = [];
  const onWarning = (text: string): void => void warnings.push(text);
  const write = (signal: AbortSignal) =>
    restoreDirectory(repository, backup, incoming, { signal, dataDir, requester, onProgress, onWarning });
  try {
    // A backup does not record its number of inodes, so a lack of them shows only during the restore.
    if (usesReserve) await write(signal);
    else await reserve.book({ bytes: hasOwnSpace ? 0 : neededBytes, inodes: 0 }, () => reserve.whileSpaceLasts(write));
  } catch (error) {
    // A new volume's restore is retried rather than undone, and must not hold the space until then.
    if (error instanceof NotEnoughSpace || usesReserve) await removeDirectory(stagingOf(operation).incoming, signal);
    throw withAdvice(error);
  } finally {
    restored.abort();
    await estimating;
  }
  await closeStaging(context);
  return warnings;
}
