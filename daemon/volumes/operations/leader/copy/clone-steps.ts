import { unlessNotFound } from '../../../../apimachinery/api-error.ts';
import { equalJson } from '../../../../apimachinery/json-value.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../../apimachinery/types/resources.ts';
import { consistencyOf } from '../../../backups/rules/backup-consistency.ts';
import { generationOf, isMissing, type LocalPath, localPathOf } from '../../../directories/rules/volume.ts';
import type { PassResult } from '../../rules/copy-pass.ts';
import { blockingOperationOf, describeOperation, operationOf } from '../../rules/operation.ts';
import { changeVolume, withOperation } from '../../rules/operation-writes.ts';
import { StepFailed } from '../node-jobs.ts';
import type { StepContext } from '../step-context.ts';
import type { DataSteps } from '../steps.ts';
import { copyVolume } from './copy-volume.ts';

/**
 * Returns the present location of the volume to clone. Rejects if that volume is gone or missing, or if an operation
 * may be replacing its files.
 */
async function originalOf(context: StepContext): Promise<{ source: LocalPath; generation: number }> {
  const { client, operation, volume: clone } = context;
  const volume = await unlessNotFound(client.get(persistentvolumes, { name: operation.source.volume }));
  // The source must still be bound in the clone's namespace: a retained volume may have been bound to another
  // namespace's claim since.
  const isOwn = volume?.status?.phase === 'Bound' && volume.spec.claimRef?.namespace === clone.spec.claimRef?.namespace;
  const source = isOwn ? localPathOf(volume) : undefined;
  if (volume === undefined || source === undefined)
    throw new StepFailed('the claim to clone has been deleted: delete this claim too');
  if (isMissing(volume)) throw new StepFailed(`the claim to clone has no files: ${volume.status?.message}`);
  const blocking = blockingOperationOf(volume);
  if (blocking !== undefined) throw new Error(`the claim to clone ${describeOperation(blocking)}`);
  return { source, generation: generationOf(volume) };
}

/** Whether the claim to clone has asked for `Live` copies. */
async function acceptsLive({ client, operation }: StepContext): Promise<boolean> {
  const volume = await client.get(persistentvolumes, { name: operation.source.volume });
  const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  return claim !== undefined && claim.metadata.uid === uid && consistencyOf(claim) === 'Live';
}

async function fill(context: StepContext): Promise<string | undefined> {
  const before = await originalOf(context);
  const { source } = before;
  const operation = { ...context.operation, source };
  // The source volume may have moved since the clone was requested, so its present location is written to the clone's
  // operation. The source's node reads that operation to check that it may send the files.
  await changeVolume(context.client, operation.target.volume, (volume) => {
    const now = operationOf(volume);
    return now?.id === operation.id && !equalJson(now.source, source)
      ? withOperation(volume, { ...now, source })
      : undefined;
  });
  let notes: PassResult['notes'];
  const runJob: StepContext['runJob'] = async (node, job, input) => {
    const result = await context.runJob(node, job, input);
    if (job === 'send') ({ notes } = result as PassResult);
    return result;
  };
  await copyVolume({ ...context, operation, runJob }, { isFinal: true, acceptsLive: await acceptsLive(context) });
  // rsync tolerates files that vanish, so it would not notice that the source volume was deleted, moved or restored
  // during the copy.
  if (!equalJson(await originalOf(context), before)) throw new Error('the claim to clone has changed during the copy');
  return notes?.join('; ');
}

export const cloneSteps: DataSteps = { 'Clone/Fill': fill };
