// Restores all claims that were backed up together.

import { pollUntil } from '../../daemon/lib/retry.ts';
import type { VolumeOperation } from '../../proto/generated/balsa/control/v1/volumes.ts';
import type { BackupClients } from '../volumes/backup.ts';
import { readOperation } from '../volumes/follow.ts';
import { callRestore, isDeleted, recreateClaim, reviewGroup } from '../volumes/restore-requests.ts';
import { backupView, operationView } from './backups.ts';
import type { Parameters } from './http-server.ts';
import { type Located, nonEmptyTextIn } from './parameters.ts';
import type { GroupRestoreReview, StartedOperations } from './protocol.ts';

function requestFor({ namespace, name }: Located, parameters: Parameters) {
  return { namespace, groupOf: name, backup: nonEmptyTextIn(parameters, 'backup'), force: false };
}

export async function reviewGroupRestore(
  { backups }: BackupClients,
  claim: Located,
  parameters: Parameters,
): Promise<GroupRestoreReview> {
  const { pods, unrestoredClaims, members } = await reviewGroup(backups, requestFor(claim, parameters));
  const views = members.map(({ backup, claimUid }) => ({ backup: backupView(backup!), uid: claimUid }));
  return { pods, unrestoredClaims, members: views };
}

async function requireRestored({ volumes }: BackupClients, operation: VolumeOperation): Promise<void> {
  const ended = await pollUntil(() => readOperation(volumes, operation), {
    intervalMs: 500,
    isDone: ({ step }) => step === '',
  });
  if (ended?.error) throw new Error(`The restore of ${operation.claim} failed: ${ended.error}`);
}

export async function restoreGroup(
  clients: BackupClients,
  claim: Located,
  parameters: Parameters,
): Promise<StartedOperations> {
  const { uids } = parameters;
  if (!Array.isArray(uids) || uids.some((uid) => typeof uid !== 'string'))
    throw new Error('uids: expected a list of strings');
  const { members } = await callRestore(clients.backups, { ...requestFor(claim, parameters), claimUids: uids });
  const inPlace = members.flatMap(({ operation }) => operation ?? []);

  // Deleted claims come last, because their absence is what keeps the pods from starting.
  const deleted = members.filter(isDeleted);
  if (deleted.length > 0) for (const operation of inPlace) await requireRestored(clients, operation);
  const created = await Promise.all(deleted.map((member) => recreateClaim(clients.backups, member)));

  const operations = [...inPlace, ...created.flatMap(({ operation }) => operation ?? [])].map(operationView);
  if (operations.length === members.length) return { operations };
  return { operations, note: 'The deleted claims were created, and get the files when their first pod is scheduled.' };
}
