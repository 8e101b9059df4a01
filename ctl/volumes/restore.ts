import { confirm } from '../../daemon/lib/confirm.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { groupRestoreCommand } from '../../daemon/volumes/backups/restic/backup-groups.ts';
import type { RestoreBackupResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import type { BackupClients } from './backup.ts';
import {
  describe,
  describePods,
  partnersIn,
  say,
  sayAlternatives,
  sayHowToCopyPartners,
  sayMove,
  sayWayBack,
  warnOfUnrestoredClaims,
} from './restore-advice.ts';
import { restoreGroup } from './restore-group.ts';
import { followRestore, moveToTrashNode } from './restore-outcome.ts';
import { callRestore, isDeleted, reviewGroup } from './restore-requests.ts';

export interface RestoreFlags extends OutputFlags {
  readonly namespace?: string;
  readonly backup?: string;
  readonly into?: string;
  /** False restores one claim of a group alone. True also takes a claim that is deleted. */
  readonly group?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
}

const isOfGroup = (review: RestoreBackupResponse): boolean =>
  review.backup!.groupSize > 1 || partnersIn(review).length > 0;

/** Restores the whole group of the reviewed backup, because the claims of a database must be of one moment. */
async function restoreWithPartners(clients: BackupClients, review: RestoreBackupResponse, flags: RestoreFlags) {
  const { namespace, claim, id } = review.backup!;
  const refusal = (reason: string): Error =>
    new Error(
      `nothing was changed, because ${claim} was backed up together with other claims. With --no-group it is restored alone, which can damage a database. ${reason}`,
    );
  const request = { namespace, groupOf: claim, backup: id, force: flags.force ?? false };
  const group = await reviewGroup(clients.backups, request).catch((error: unknown) => {
    throw refusal(`They cannot be restored together: ${errorMessage(error)}`);
  });
  if (flags.into === undefined) return restoreGroup(clients, group, flags);

  // `--into` never replaces files, and so never asks.
  if (!group.members.every(isDeleted))
    throw refusal(`To replace the files of those that exist: ${groupRestoreCommand(review.backup!)}`);
  return restoreGroup(clients, group, { ...flags, yes: true });
}

/** `balsactl volume restore`. */
export async function restore(clients: BackupClients, claim: string, flags: RestoreFlags): Promise<void> {
  const { backups, volumes } = clients;
  const { namespace = 'default', backup = '', into = '', force = false } = flags;
  if (flags.group) {
    const group = await reviewGroup(backups, { namespace, groupOf: claim, backup, force });
    sayAlternatives(group);
    return restoreGroup(clients, group, flags);
  }

  const request = { namespace, claim, backup, into, force };
  const review = await callRestore(backups, { ...request, dryRun: true });
  const chosen = review.backup!;
  const isOwnClaim = (into || claim) === chosen.claim;
  const isCopy = into !== '' && !isOwnClaim;
  const asks = into === '' && !flags.yes;
  sayAlternatives(review, isCopy);

  if (isCopy) sayHowToCopyPartners(review);
  else if (isOwnClaim && isOfGroup(review) && flags.group !== false) return restoreWithPartners(clients, review, flags);
  else warnOfUnrestoredClaims(review);

  sayMove(review);
  if (asks) {
    const stop = review.pods.length === 0 ? '' : `, and stops ${describePods(review.pods)}`;
    say(`This replaces all files of ${namespace}/${claim} with ${describe(chosen)}${stop}.`);
    if (!process.stdin.isTTY) throw new Error('nothing was changed: add --yes, or --into <name> for a new claim');
    await confirm('Restore?');
    request.backup = chosen.id;
  }

  await moveToTrashNode(volumes, review, force);
  const { hasFailed, text, result } = await followRestore(volumes, await callRestore(backups, request), into || claim);
  if (hasFailed) throw new Error(text);
  tell(flags, text, result);
  if (into === '') sayWayBack(namespace, claim);
}
