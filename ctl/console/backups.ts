// Lists, creates and restores the backups of a PersistentVolumeClaim. The server checks the user's rights.

import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type {
  ListBackupsResponse,
  RestoreBackupResponse,
  VolumeBackup,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import type { VolumeOperation } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { apiOf } from '../client/api-client.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import type { BackupClients } from '../volumes/backup.ts';
import { describeStep } from '../volumes/follow.ts';
import { callRestore } from '../volumes/restore-requests.ts';
import type { Located } from './parameters.ts';
import type { BackupList, BackupView, OperationView, RestoreReview, StartedOperations } from './protocol.ts';

export interface ConsoleClients extends BackupClients {
  readonly control: ControlClient;
}

/** A backup, and the UID of the claim whose files it is to replace. */
export interface InPlaceRestore {
  readonly backup: string;
  readonly uid: string;
}

const isBadRequest = (error: unknown): boolean => hasStatus(error, grpcStatus.invalidArgument);

export function backupView(backup: VolumeBackup): BackupView {
  const { id, claim, time, usedBytes, consistency, operation, groupSize } = backup;
  const origin = backup.origin || (backup.isOfOtherLine ? 'other line' : '');
  return { id, claim, time: Date.parse(time), usedBytes: Number(usedBytes), consistency, origin, operation, groupSize };
}

export function operationView(operation: VolumeOperation): OperationView {
  const { id, claim, type, step, error, message } = operation;
  const [doneBytes, totalBytes] = [Number(operation.doneBytes), Number(operation.totalBytes)];
  return { id, claim, type, step: step && describeStep(operation), doneBytes, totalBytes, error, message };
}

/** Reads an operation on the claim's volume, such as a backup. An empty `id` selects the operation that is running now. */
export async function getOperation({ volumes }: BackupClients, claim: Located, id: string): Promise<OperationView> {
  const request = { namespace: claim.namespace, claim: claim.name, id };
  return operationView(await volumes.getOperation(request));
}

export async function listBackups(clients: BackupClients, claim: Located): Promise<BackupList> {
  const list = (ifConfigured: boolean): Promise<ListBackupsResponse> =>
    clients.backups.list({ namespace: claim.namespace, claim: claim.name, ifConfigured });
  // The running operation is read before the list. A backup that ends between the two requests then appears as running
  // or in the list, and is never missed.
  const inFlight = await getOperation(clients, claim, '').catch((error: unknown) => {
    // The claim is idle or deleted, or has no local-path volume.
    if (isNotFound(error) || isBadRequest(error)) return undefined;
    throw error;
  });
  const { backups, warnings } = await list(true);
  // If no backup repository is set, `list(true)` returns an empty list, but `list(false)` fails as a bad request.
  const hasRepository =
    backups.length > 0 ||
    (await list(false).then(
      () => true,
      (error: unknown) => (isBadRequest(error) ? false : Promise.reject(error)),
    ));
  return { hasRepository, backups: backups.map(backupView), warnings, inFlight };
}

export async function createBackup({ backups }: BackupClients, claim: Located): Promise<StartedOperations> {
  const { operation, others, wasInFlight } = await backups.create({ namespace: claim.namespace, claim: claim.name });
  const operations = [operation!, ...others].map(operationView);
  if (!wasInFlight) return { operations };
  const note = `No new backup was started, because one of ${operation!.claim} was in flight. To save the latest writes, back up again after it.`;
  return { operations, note };
}

function restore(
  { backups }: BackupClients,
  { namespace, name }: Located,
  request: { backup: string; into: string; dryRun: boolean },
): Promise<RestoreBackupResponse> {
  return callRestore(backups, { namespace, claim: name, ...request });
}

/**
 * Throws if the claim was recreated under the same name. Backups.Restore has no UID precondition, so the
 * console compares the UID.
 */
async function requireSameClaim({ control }: ConsoleClients, claim: Located, uid: string): Promise<void> {
  if ((await apiOf(control).get(claim.resource, claim)).metadata?.uid !== uid)
    throw new Error('Not restored: another claim has taken its name. Cancel, and look at the new one first.');
}

/** A dry run of `restoreInPlace`. */
export async function reviewRestore(
  clients: ConsoleClients,
  claim: Located,
  { backup, uid }: InPlaceRestore,
): Promise<RestoreReview> {
  await requireSameClaim(clients, claim, uid);
  const { pods, unrestoredClaims, others } = await restore(clients, claim, { backup, into: '', dryRun: true });
  const sameMoment = others.filter(({ relation }) => relation === 'same moment');
  return { pods, unrestoredClaims, sameMoment: sameMoment.map((other) => backupView(other.backup!)) };
}

export async function restoreInPlace(
  clients: ConsoleClients,
  claim: Located,
  { backup, uid }: InPlaceRestore,
): Promise<StartedOperations> {
  await requireSameClaim(clients, claim, uid);
  const { operation } = await restore(clients, claim, { backup, into: '', dryRun: false });
  return { operations: [operationView(operation!)] };
}

export async function restoreIntoNewClaim(
  clients: BackupClients,
  claim: Located,
  { backup, into }: { backup: string; into: string },
): Promise<StartedOperations> {
  const { operation } = await restore(clients, claim, { backup, into, dryRun: false });
  if (operation !== undefined) return { operations: [operationView(operation)] };
  return { operations: [], note: `The claim ${into} was created, and gets the files when its first pod is scheduled.` };
}
