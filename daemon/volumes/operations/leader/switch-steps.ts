// A move to the node of a replicated volume's other copy copies nothing: the two copies change roles. It has the steps
// of any move, so that it keeps in step with the other volumes of its pods.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import { whyNoSwitchTo } from '../../replication/rules/operations.ts';
import { type Replication, replicationOf, withReplication } from '../../replication/rules/record.ts';
import { operationOf } from '../rules/operation.ts';
import { changeVolume } from '../rules/operation-writes.ts';
import type { OperationStep } from '../rules/step-table.ts';
import { failGroup, waitForCommits, waitForGroup } from './group.ts';
import { StepFailed } from './node-jobs.ts';
import type { StepAction, StepContext } from './step-context.ts';
import { pointClaimAtTarget } from './steps.ts';
import { evictStragglers } from './stop-pods.ts';

function recordOf(volume: PersistentVolume): Replication {
  const record = replicationOf(volume);
  if (record === undefined) throw new StepFailed('the volume is not replicated');
  return record;
}

/** Writes nothing after a cancellation, and leaves a failover alone. */
async function changeRequest(
  { client, operation }: StepContext,
  requestFor: (record: Replication) => Replication['request'],
): Promise<void> {
  await changeVolume(client, operation.target.volume, (volume) => {
    const [now, record] = [operationOf(volume), recordOf(volume)];
    if (now?.id !== operation.id || now.step !== operation.step || record.request?.type === 'Failover')
      return undefined;
    const request = requestFor(record);
    return request?.to === record.request?.to ? undefined : withReplication(volume, { ...record, request });
  });
}

/** Rejects until the primary has handed over, so that the step is repeated up to its timeout. */
async function switchToTarget(context: StepContext): Promise<undefined> {
  const { source, target } = context.operation;
  await waitForGroup(context);
  await changeRequest(context, (record) => {
    if (record.primary === target.node) return undefined;
    const problem = whyNoSwitchTo(record, target.node);
    if (problem !== undefined) throw new StepFailed(problem);
    return { type: 'Switch', to: target.node };
  });

  const volume = await context.client.get(persistentvolumes, { name: target.volume });
  if (recordOf(volume).primary !== target.node) throw new Error(`node ${source.node} has not released the volume yet`);
}

/** Withdraws the request. A volume that has switched already goes back if its pods have other volumes. */
async function undoSwitch(context: StepContext): Promise<undefined> {
  const { source, group } = context.operation;
  await failGroup(context);
  await changeRequest(context, (record) => {
    const hasLeftGroup = group !== undefined && record.primary !== source.node;
    const goesBack = hasLeftGroup && whyNoSwitchTo(record, source.node) === undefined;
    return goesBack ? { type: 'Switch', to: source.node } : undefined;
  });
}

async function cleanUp(context: StepContext): Promise<undefined> {
  await waitForCommits(context);
  await evictStragglers(context);
  await pointClaimAtTarget(context);
}

const nothing: StepAction = async () => undefined;

/** The steps that differ from those of other moves. */
export const switchSteps: Readonly<Partial<Record<OperationStep, StepAction>>> = {
  Fill: nothing,
  Sync: nothing,
  Install: switchToTarget,
  CleanUp: cleanUp,
  Undo: undoSwitch,
};
