import {
  VolumeOperation as OperationReply,
  type VolumeOperationRequest,
} from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { fillsNewVolume, operationOf, outcomesOf, type VolumeOperation } from '../rules/operation.ts';
import { changeVolume, failed, withOperation } from '../rules/operation-writes.ts';
import { ruleOf } from '../rules/step-table.ts';
import { type ClaimName, localClaim, requireAllowed } from './claims.ts';

const bytes = (count = 0): bigint => BigInt(Math.max(0, Math.round(count)));

export function replyFor({ namespace, claim }: ClaimName, operation: VolumeOperation): OperationReply {
  const { id, type, step, progress, waitingFor, error } = operation;
  const [doneBytes, totalBytes] = [bytes(progress?.doneBytes), bytes(progress?.totalBytes)];
  return OperationReply.create({ namespace, claim, id, type, step, doneBytes, totalBytes, waitingFor, error });
}

function inFlight(volume: PersistentVolume, { id }: VolumeOperationRequest): VolumeOperation | undefined {
  const operation = operationOf(volume);
  return id === '' || operation?.id === id ? operation : undefined;
}

const noOperation = ({ claim }: ClaimName) =>
  apiError('NotFound', `the claim ${claim} has no such backup, restore or move in flight`);

export async function getOperation(client: ApiClient, caller: Identity, request: VolumeOperationRequest) {
  const { volume } = await localClaim(client, caller, 'get', request);
  const operation = inFlight(volume, request);
  if (operation !== undefined) return replyFor(request, operation);
  const outcome = outcomesOf(volume).find(({ id }) => id === request.id);
  if (outcome === undefined) throw noOperation(request);
  const { type, message } = outcome;
  // A `Live` backup that nobody asked for is better than none, so it is kept. But it is not what the caller ordered.
  const isUnwantedLive = type === 'Backup' && outcome.warning !== undefined;
  const error = isUnwantedLive ? `it has made only ${message}` : outcome.error;
  return OperationReply.create({ ...request, type, error, message });
}

export async function cancelOperation(client: ApiClient, caller: Identity, request: VolumeOperationRequest) {
  const { volume: read, local } = await localClaim(client, caller, 'update', request);
  const { id, type } = inFlight(read, request) ?? {};
  if (id === undefined) throw noOperation(request);
  if (type === 'Move' || type === 'Convert')
    await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: local.volume });
  await changeVolume(client, local.volume, (volume) => {
    const operation = operationOf(volume);
    if (operation?.id !== id || operation.step === 'Undo') return undefined;
    if (operation.type === 'Import')
      throw apiError(
        'BadRequest',
        `the volume has no other files. To start it empty: balsactl volume accept ${local.volume}`,
      );
    if (fillsNewVolume(operation)) throw apiError('BadRequest', 'the claim is new, and has no other files: delete it');
    if (!ruleOf(operation).isCancellable)
      throw apiError('BadRequest', 'it is too late to cancel: the new files are in place');
    return withOperation(volume, { ...failed(operation, `cancelled by ${caller.name}`), isCancelled: true });
  });
  return getOperation(client, caller, { ...request, id });
}
