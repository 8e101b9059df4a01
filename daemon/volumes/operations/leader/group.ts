// Keeps the volumes of a group in step, so that all of them are moved or restored, or none.
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { operationOf, outcomesOf, participles, type VolumeOperation } from '../rules/operation.ts';
import { failUnlessInstalled } from '../rules/operation-writes.ts';
import { type OperationStep, ruleOf, stepsOf } from '../rules/step-table.ts';
import { StepFailed } from './node-jobs.ts';
import type { StepContext } from './step-context.ts';

const othersIn = ({ group = [], target }: VolumeOperation): string[] => group.filter((name) => name !== target.volume);

const memberFailure = ({ type }: VolumeOperation, name: string, cause: string): string =>
  `the volume ${name} was to be ${participles[type]} with this one: ${cause}`;

/** Whether another volume of the group has reached `step`. Throws if that volume's operation has failed. */
async function hasReached({ client, operation }: StepContext, name: string, step: OperationStep): Promise<boolean> {
  const volume = await unlessNotFound(client.get(persistentvolumes, { name }));
  if (volume === undefined) throw new StepFailed(memberFailure(operation, name, 'it is gone'));

  const other = operationOf(volume);
  const outcome = outcomesOf(volume).find(({ id }) => id === operation.id);
  const error = other?.id === operation.id ? other.error : outcome?.error;
  if (error !== undefined) throw new StepFailed(memberFailure(operation, name, error));
  if (outcome !== undefined) return true;

  if (other?.id !== operation.id) {
    // The request is written to one volume after another, so in an early step it may still arrive.
    const Failure = ruleOf(operation).commits ? StepFailed : Error;
    throw new Failure(memberFailure(operation, name, 'that has not been requested, so repeat the command'));
  }
  const steps: readonly OperationStep[] = stepsOf[operation.type];
  return steps.indexOf(other.step) >= steps.indexOf(step);
}

async function waitForEach(
  context: StepContext,
  names: readonly string[],
  isReady: (name: string) => Promise<boolean>,
): Promise<undefined> {
  for (const name of names)
    while (!(await isReady(name))) {
      await context.report({ waitingFor: `the volume ${name}` });
      await context.nextChange();
    }
}

/** Waits until the other volumes of the group have reached this volume's step. */
export const waitForGroup = (context: StepContext): Promise<undefined> =>
  waitForEach(context, othersIn(context.operation), (name) => hasReached(context, name, context.operation.step));

/**
 * Waits until the volume may commit. One write must decide for the whole group, or one volume could commit while
 * another is undone. So the group's first volume commits once all have installed their files, and the others do
 * whatever the first has done.
 */
export function waitForDecision(context: StepContext): Promise<undefined> {
  const { group = [], target } = context.operation;
  const [first = target.volume] = group;
  if (first === target.volume) return waitForGroup(context);
  return waitForEach(context, [first], (name) => hasReached(context, name, 'CleanUp'));
}

/** Keeps a committed operation on its volume until the other volumes of the group have read the decision from it. */
export function waitForCommits(context: StepContext): Promise<undefined> {
  const { client, operation } = context;
  return waitForEach(context, othersIn(operation), async (name) => {
    const volume = await unlessNotFound(client.get(persistentvolumes, { name }));
    const other = volume && operationOf(volume);
    return other?.id !== operation.id || other.step !== 'Commit';
  });
}

/** Passes a failure or a cancellation on to the other volumes, which could otherwise go on copying for hours. */
export async function failGroup({ client, operation }: StepContext): Promise<void> {
  const error = memberFailure(operation, operation.target.volume, operation.error ?? 'it has failed');
  for (const name of othersIn(operation)) await failUnlessInstalled(client, name, operation.id, error);
}
