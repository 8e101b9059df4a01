// Writes the operation of a local-path volume. Each write carries the resourceVersion that was read, so no concurrent
// change is lost.
import { randomBytes } from 'node:crypto';
import { apiError, isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { formatTime } from '../../../apimachinery/time.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { acceptRequestFor, type LocalPath, localPathOf } from '../../directories/rules/volume.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import {
  describeOperation,
  type Outcome,
  operationAnnotation,
  operationOf,
  outcomesAnnotation,
  outcomesOf,
  type VolumeOperation,
} from './operation.ts';
import { ruleOf, stepsOf } from './step-table.ts';

/** The number of outcomes kept: enough for a polling client to find its own, even if scheduled backups follow. */
const keptOutcomes = 3;
export const maxMessageLength = 1000;

export const newOperationId = (): string => randomBytes(6).toString('hex');

export const withOperation = (volume: PersistentVolume, operation: VolumeOperation): PersistentVolume => ({
  ...volume,
  metadata: {
    ...volume.metadata,
    annotations: { ...volume.metadata.annotations, [operationAnnotation]: JSON.stringify(operation) },
  },
});

/** Returns the operation as failed: at the step `Undo`, with `error` as the cause. */
export const failed = (operation: VolumeOperation, error: string): VolumeOperation => ({
  ...operation,
  step: 'Undo',
  failedStep: operation.failedStep ?? operation.step,
  error: error.slice(0, maxMessageLength),
  note: undefined,
  progress: undefined,
  waitingFor: undefined,
});

export function finished(
  volume: PersistentVolume,
  { id, type, error, isCancelled }: VolumeOperation,
  message?: string,
  warning?: string,
) {
  const outcome: Outcome = {
    id,
    type,
    finishedAt: formatTime(),
    error,
    isCancelled,
    message: message?.slice(0, maxMessageLength),
    warning,
  };
  const outcomes = JSON.stringify([outcome, ...outcomesOf(volume)].slice(0, keptOutcomes));
  const { [operationAnnotation]: _, ...annotations } = volume.metadata.annotations ?? {};
  return {
    ...volume,
    metadata: { ...volume.metadata, annotations: { ...annotations, [outcomesAnnotation]: outcomes } },
  };
}

/**
 * Reads a volume, applies `change` and writes the result, and starts over after a conflict. If `change` returns
 * undefined, nothing is written and undefined is returned.
 */
export async function changeVolume(
  client: ApiClient,
  name: string,
  change: (volume: PersistentVolume) => PersistentVolume | undefined,
): Promise<PersistentVolume | undefined> {
  for (;;) {
    const changed = change(await client.get(persistentvolumes, { name }));
    try {
      return changed && (await client.update(persistentvolumes, changed));
    } catch (error) {
      if (!isApiError(error, 'Conflict')) throw error;
    }
  }
}

/** Sends the operation `id` to `Undo`, if the volume has that operation and it can still be cancelled. */
export async function failUnlessInstalled(client: ApiClient, name: string, id: string, error: string): Promise<void> {
  const fail = (volume: PersistentVolume): PersistentVolume | undefined => {
    const operation = operationOf(volume);
    if (operation?.id !== id || !ruleOf(operation).isCancellable) return undefined;
    return withOperation(volume, failed(operation, error));
  };
  await unlessNotFound(changeVolume(client, name, fail));
}

export type OperationSpec = Pick<
  VolumeOperation,
  'type' | 'orderedBy' | 'backup' | 'group' | 'stopsPods' | 'force' | 'isRecovery' | 'size' | 'replicas' | 'isSwitch'
> & {
  readonly id?: string;
  /** The generation of the new files. Default: the volume's next generation. */
  readonly generation?: number;
  /** Default: where the volume is. */
  readonly source?: LocalPath;
  /** Default: where the volume is. */
  readonly target?: LocalPath;
};

const isSame = (
  operation: VolumeOperation,
  { type, backup, group, replicas, source = operation.source, target = source }: OperationSpec,
): boolean =>
  operation.type === type &&
  operation.step !== 'Undo' &&
  operation.backup === backup &&
  operation.replicas === replicas &&
  (type !== 'Restore' || group === undefined || operation.group?.join() === group.join()) &&
  operation.source.node === source.node &&
  operation.target.node === target.node;

/**
 * Returns a new operation for the request `order`, or the operation in flight if it does the same thing. Throws if a
 * different operation is in flight, or if the volume is not a bound local-path volume.
 */
export function operationFor(volume: PersistentVolume, order: OperationSpec): VolumeOperation {
  const { name, uid: volumeUid = '' } = volume.metadata;
  const source = localPathOf(volume);
  if (source === undefined) throw apiError('BadRequest', `${name} is not a local-path volume`);
  if (volume.status?.phase !== 'Bound') throw apiError('BadRequest', `the volume ${name} is not bound to a claim`);
  if (order.type === 'Adopt' && isReplicated(volume))
    throw apiError(
      'BadRequest',
      `the volume ${name} is replicated, and that directory is none of its copies: convert its claim with --replicas 1 first`,
    );
  const inFlight = operationOf(volume);
  if (inFlight !== undefined && isSame(inFlight, order)) return inFlight;
  if (inFlight !== undefined)
    throw apiError('Conflict', `the volume ${name} ${describeOperation(inFlight)}: wait, or balsactl volume cancel`);
  const { id = newOperationId(), target = source, generation = acceptRequestFor(volume), ...rest } = order;
  return { id, source, ...rest, step: stepsOf[order.type][0], volumeUid, target, generation };
}

/**
 * Writes a new operation to a bound local-path volume, and returns it. If an equivalent operation is already in flight,
 * returns that one instead. Rejects if a different operation is in flight.
 */
export async function requestOperation(
  client: ApiClient,
  name: string,
  order: OperationSpec,
): Promise<VolumeOperation> {
  let ordered: VolumeOperation | undefined;
  await changeVolume(client, name, (volume) => {
    ordered = operationFor(volume, order);
    return operationOf(volume) === undefined ? withOperation(volume, ordered) : undefined;
  });
  return ordered!;
}
