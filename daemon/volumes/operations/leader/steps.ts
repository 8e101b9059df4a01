import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { persistentvolumeclaims } from '../../../apimachinery/types/resources.ts';
import { selectedNode } from '../../../apimachinery/volume-match.ts';
import { withReplacedCopiesDeleted } from '../../replication/rules/operations.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import { stagingDirectoryOf } from '../rules/operation.ts';
import { changeVolume } from '../rules/operation-writes.ts';
import type { OperationStep, OperationType } from '../rules/step-table.ts';
import { failGroup, waitForCommits, waitForDecision, waitForGroup } from './group.ts';
import { StepFailed } from './node-jobs.ts';
import type { StepAction, StepContext } from './step-context.ts';
import { evictStragglers, stopPods } from './stop-pods.ts';

/** Step implementations for one type of operation, keyed as in `Move/Fill`. They take precedence over `commonSteps`. */
export type DataSteps = Readonly<Partial<Record<`${OperationType}/${OperationStep}`, StepAction>>>;

export async function pointClaimAtTarget({ client, volume, operation: { target } }: StepContext): Promise<void> {
  const { namespace = '', name, uid } = volume.spec.claimRef ?? {};
  if (name === undefined) return;
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  if (claim?.metadata.uid !== uid || (claim?.metadata.annotations?.[selectedNode] ?? target.node) === target.node)
    return;
  const patch = { metadata: { uid, annotations: { [selectedNode]: target.node } } };
  await unlessNotFound(client.patch(persistentvolumeclaims, { namespace, name }, patch, { type: 'merge' }));
}

export async function cleanUp(context: StepContext): Promise<undefined> {
  const { type, source, target } = context.operation;
  await waitForCommits(context);
  // This job fails unless the target has the new files, so the source is not deleted if the target has lost them.
  await context.runJob(target.node, 'finish');
  await changeVolume(context.client, target.volume, (volume) => withReplacedCopiesDeleted(volume, context.operation));
  await evictStragglers(context);
  await pointClaimAtTarget(context);
  // The source of a replicated volume is one of the replaced copies.
  if (type === 'Move' && !isReplicated(context.volume)) await context.runJob(source.node, 'remove-source');
}

/**
 * Undoes a failed operation on its target. A move first checks that the source still has the volume, and otherwise keeps the
 * unfinished copy. Volumes are often moved off a failing machine, so that copy may be all that is left of the data.
 */
async function undo(context: StepContext): Promise<undefined> {
  const { runJob, operation } = context;
  const { type, source, target } = operation;
  await failGroup(context);
  if (type === 'Move')
    await runJob(source.node, 'check-source').catch((cause: Error) => {
      const Failure = cause instanceof StepFailed ? StepFailed : Error;
      const kept = `the unfinished copy is kept in ${stagingDirectoryOf(operation)} on node ${target.node}`;
      throw new Failure(`${cause.message}; ${kept}`, { cause });
    });
  await runJob(target.node, 'undo');
}

/** No pod is stopped until every volume of the group has its new files. A restore has no step `Filled`, so it waits here. */
async function stop(context: StepContext): Promise<undefined> {
  if (context.operation.type === 'Restore') await waitForGroup(context);
  return stopPods(context);
}

export const commonSteps: Readonly<Partial<Record<OperationStep, StepAction>>> = {
  Filled: waitForGroup,
  Stop: stop,
  Install: async ({ runJob, operation }) => void (await runJob(operation.target.node, 'install')),
  Commit: waitForDecision,
  CleanUp: cleanUp,
  Undo: undo,
};
