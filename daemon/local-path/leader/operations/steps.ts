import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { selectedNode } from '../../../apimachinery/volume-match.ts';
import { operationOf, outcomesOf, stagingDirectoryOf } from '../../rules/operation.ts';
import { type OperationStep, type OperationType, stepsOf } from '../../rules/step-table.ts';
import { StepFailed } from './node-jobs.ts';
import type { StepAction, StepContext } from './step-context.ts';
import { evictStragglers, stopPods } from './stop-pods.ts';

/** Step implementations for one type of operation, keyed as in `Move/Fill`. They take precedence over `commonSteps`. */
export type DataSteps = Readonly<Partial<Record<`${OperationType}/${OperationStep}`, StepAction>>>;

/** Whether another volume of the group has reached this volume's step. */
async function hasCaughtUp({ client, operation }: StepContext, name: string): Promise<boolean> {
  const volume = await unlessNotFound(client.get(persistentvolumes, { name }));
  if (volume === undefined) throw new StepFailed(`the volume ${name} was to move with this one, and is gone`);
  const other = operationOf(volume);
  const outcome = outcomesOf(volume).find(({ id }) => id === operation.id);
  const error = other?.id === operation.id ? other.error : outcome?.error;
  if (error !== undefined) throw new StepFailed(`the volume ${name} was to move with this one: ${error}`);
  if (outcome !== undefined) return true;
  if (other?.id !== operation.id)
    throw new Error(`the volume ${name} must move with this one, but its move has not been requested`);
  const steps: readonly OperationStep[] = stepsOf[operation.type];
  return steps.indexOf(other.step) >= steps.indexOf(operation.step);
}

/** Waits for the other volumes of the group. A pod whose volumes were on two nodes could run on neither. */
async function waitForGroup(context: StepContext): Promise<undefined> {
  for (const name of context.operation.group ?? [])
    while (!(await hasCaughtUp(context, name))) {
      await context.report({ waitingFor: `the volume ${name}` });
      await context.nextChange();
    }
}

async function pointClaimAtTarget({ client, volume, operation: { target } }: StepContext): Promise<void> {
  const { namespace = '', name, uid } = volume.spec.claimRef ?? {};
  if (name === undefined) return;
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  if (claim?.metadata.uid !== uid || (claim?.metadata.annotations?.[selectedNode] ?? target.node) === target.node)
    return;
  const patch = { metadata: { uid, annotations: { [selectedNode]: target.node } } };
  await unlessNotFound(client.patch(persistentvolumeclaims, { namespace, name }, patch, { type: 'merge' }));
}

async function cleanUp(context: StepContext): Promise<undefined> {
  const { type, source, target } = context.operation;
  // This job fails unless the target has the new files, so the source is not deleted if the target has lost them.
  await context.runJob(target.node, 'finish');
  await evictStragglers(context);
  await pointClaimAtTarget(context);
  if (type === 'Move') await context.runJob(source.node, 'remove-source');
}

/**
 * Undoes a failed operation on its target. A move first checks that the source still has the volume, and otherwise keeps the
 * unfinished copy. Volumes are often moved off a failing machine, so that copy may be all that is left of the data.
 */
async function undo({ runJob, operation }: StepContext): Promise<undefined> {
  const { type, source, target } = operation;
  if (type === 'Move')
    await runJob(source.node, 'check-source').catch((cause: Error) => {
      const Failure = cause instanceof StepFailed ? StepFailed : Error;
      const kept = `the unfinished copy is kept in ${stagingDirectoryOf(operation)} on node ${target.node}`;
      throw new Failure(`${cause.message}; ${kept}`, { cause });
    });
  await runJob(target.node, 'undo');
}

export const commonSteps: Readonly<Partial<Record<OperationStep, StepAction>>> = {
  Filled: waitForGroup,
  Stop: stopPods,
  Install: async ({ runJob, operation }) => void (await runJob(operation.target.node, 'install')),
  Commit: waitForGroup,
  CleanUp: cleanUp,
  Undo: undo,
};
