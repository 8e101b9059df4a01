// Checks and requests the restore of all claims that were backed up together, as one operation.
import {
  type RestoreBackupRequest,
  RestoreBackupResponse,
  type VolumeBackup,
} from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { persistentvolumeclaims } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { type LocalClaim, localClaim, requireAllowed, requireReadyNode } from '../../operations/control-api/claims.ts';
import { replyFor } from '../../operations/control-api/operations.ts';
import { operationOf, outcomesOf, type VolumeOperation } from '../../operations/rules/operation.ts';
import {
  failUnlessInstalled,
  newOperationId,
  type OperationSpec,
  operationFor,
  requestOperation,
} from '../../operations/rules/operation-writes.ts';
import { claimsToMove } from '../../trash/control-api/choose-trash.ts';
import { groupRestoreCommand, groupSizeOf, lastOfCompleteGroup } from '../restic/backup-groups.ts';
import { shortId } from '../restic/backups.ts';
import { type BackupServer, backupReply, type VisibleBackup, visibleBackups } from './backups.ts';
import { chooseBackup } from './choose-backup.ts';
import { checkPods } from './restore-pods.ts';

/** A claim of the group that exists, and the backup that it gets. */
interface Member extends LocalClaim {
  readonly backup: VolumeBackup;
}

type GroupRequest = Pick<RestoreBackupRequest, 'namespace' | 'force' | 'dryRun' | 'claimUids'>;

const stillEnding = () => apiError('Conflict', 'an earlier restore of these claims is ending: wait, and try again');

/** Returns undefined for a deleted claim. */
async function memberFor(client: ApiClient, caller: Identity, backup: VolumeBackup): Promise<Member | undefined> {
  const key = { namespace: backup.namespace, name: backup.claim };
  if ((await unlessNotFound(client.get(persistentvolumeclaims, key))) === undefined) {
    await requireAllowed(client, caller, {
      verb: 'create',
      resource: 'persistentvolumeclaims',
      namespace: key.namespace,
    });
    return undefined;
  }

  const found = await localClaim(client, caller, 'delete', backup, 'delete the claim, and repeat this command');
  if (found.claim.metadata.deletionTimestamp !== undefined)
    throw apiError('BadRequest', `the claim ${key.name} is being deleted: repeat this command when it is gone`);
  await requireReadyNode(client, found.local.node);
  return { ...found, backup };
}

/** Writes one operation to all volumes. A repeated request completes one that was interrupted between two volumes. */
async function orderAll(client: ApiClient, orders: ReadonlyMap<Member, OperationSpec>) {
  const volumes = [...orders.keys()].map(({ volume }) => volume);
  const id = volumes.map(operationOf).find(Boolean)?.id ?? newOperationId();
  if (volumes.flatMap(outcomesOf).some((outcome) => outcome.id === id)) throw stillEnding();

  const ordered = new Map<Member, VolumeOperation>();
  try {
    for (const [member, order] of orders) {
      const operation = await requestOperation(client, member.local.volume, { ...order, id });
      if (operation.id !== id) throw stillEnding();
      ordered.set(member, operation);
    }
  } catch (error) {
    for (const { local } of ordered.keys()) await failUnlessInstalled(client, local.volume, id, errorMessage(error));
    throw error;
  }
  return ordered;
}

/**
 * Requests the restore of each backup's claim, after it has checked all of them. Deleted claims are only reported: the
 * client creates them when the others have been restored, and until then their absence keeps the pods from starting.
 */
export async function requestGroupRestore(
  client: ApiClient,
  caller: Identity,
  backups: readonly VolumeBackup[],
  { namespace, force, dryRun, claimUids }: GroupRequest,
): Promise<Pick<RestoreBackupResponse, 'members' | 'pods' | 'unrestoredClaims' | 'claimsToMove'>> {
  const found = await Promise.all(backups.map((backup) => memberFor(client, caller, backup)));
  const uids = found.map((member) => member?.claim.metadata.uid ?? '');
  if (!dryRun && uids.join() !== claimUids.join())
    throw apiError('Conflict', 'nothing was restored, because a claim was created or deleted meanwhile: try again');

  // Concurrent requests must agree on the group's first volume, whichever claim they name.
  const existing = found.flatMap((member) => member ?? []).sort((a, b) => (a.local.volume < b.local.volume ? -1 : 1));
  if (existing.length > 0) await requireAllowed(client, caller, { verb: 'delete', resource: 'pods', namespace });
  const claims = backups.map(({ claim }) => claim);
  const affected = await checkPods(client, namespace, claims, force);

  const toMove = existing.flatMap(({ backup, local }) => claimsToMove(backup, { ...backup, dryRun }, local));

  const group = existing.map(({ local }) => local.volume);
  const orders = new Map<Member, OperationSpec>();
  for (const member of existing) {
    const order = { type: 'Restore', backup: member.backup.id, group, force, orderedBy: caller.name } as const;
    // Throws if the volume has another operation.
    operationFor(member.volume, order);
    orders.set(member, order);
  }

  const ordered = dryRun ? undefined : await orderAll(client, orders);
  const members = backups.map((backup, index) => {
    const member = found[index];
    const operation = member && ordered?.get(member);
    return { backup, claimUid: uids[index]!, operation: operation && replyFor(backup, operation) };
  });
  return { ...affected, members, claimsToMove: toMove };
}

/** `backups` are the namespace's, newest first. */
function whyIncomplete(backups: readonly VisibleBackup[], chosen: VisibleBackup, count: number): string {
  const problem = `backup ${shortId(chosen)} was taken of ${groupSizeOf(chosen)} claims together, but the repository has only ${count} of them: the rest failed or was removed`;
  const listed = backups.find(({ id }) => id === chosen.id);
  const complete = listed && lastOfCompleteGroup(backups, listed);
  if (complete === undefined || complete === listed)
    return `${problem}. No earlier backup has them all: scale the workload to 0, and restore each claim with --no-group`;
  return `${problem}. To restore the last complete group, of ${complete.time.toISOString()}: ${groupRestoreCommand(complete)}`;
}

/**
 * A backup that was interrupted and repeated may have saved a volume twice. Only the last of those is of the same
 * moment as the other volumes' last.
 */
function requireLastAttempt(backups: readonly VisibleBackup[], chosen: VisibleBackup): void {
  const last = backups.find(({ operation, volume }) => operation === chosen.operation && volume === chosen.volume);
  if (last === undefined || last.id === chosen.id) return;
  throw apiError(
    'BadRequest',
    `the other claims were backed up later than ${shortId(chosen)}, after an interruption. To restore that moment: ${groupRestoreCommand(last)}`,
  );
}

export async function restoreGroup(
  server: BackupServer,
  caller: Identity,
  request: RestoreBackupRequest,
): Promise<RestoreBackupResponse> {
  const { groupOf: claim } = request;
  const namespace = request.namespace || 'default';
  if (request.claim !== '' || request.into !== '') throw apiError('BadRequest', 'group_of excludes claim and into');

  const { backup, others } = await chooseBackup(server, caller, { namespace, claim }, request.backup);
  if (backup.claim !== claim)
    throw apiError(
      'BadRequest',
      `backup ${shortId(backup)} is of the claim ${backup.claim}, not ${claim}: a group is restored only into its own claims`,
    );

  if (request.dryRun && request.backup !== '' && groupSizeOf(backup) > 1 && !backup.trashCause)
    requireLastAttempt(await visibleBackups(server, caller, { namespace, claim }), backup);

  const sameMoment = others.filter(({ relation }) => relation === 'same moment').map((other) => other.backup!);
  const partners = [...Map.groupBy(sameMoment, ({ volume }) => volume).values()].map(([newest]) => newest!);
  const backups = [backupReply(backup), ...partners];
  if (backups.length < groupSizeOf(backup)) {
    if (backup.trashCause) throw apiError('BadRequest', 'the files of the other claims have left the trash');
    const all = await visibleBackups(server, caller, { namespace, claim: '' });
    throw apiError('BadRequest', whyIncomplete(all, backup, backups.length));
  }

  const requested = await requestGroupRestore(server.client, caller, backups, { ...request, namespace });
  return RestoreBackupResponse.create({ ...requested, backup: backups[0], others });
}
