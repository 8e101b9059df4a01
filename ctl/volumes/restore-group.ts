// `balsactl volume restore --group`: restores all claims that were backed up together.

import { confirm } from '../../daemon/lib/confirm.ts';
import type { RestoreBackupResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import type { BackupClients } from './backup.ts';
import { describe, describePods, say, sayMove, sayWayBack, warnOfUnrestoredClaims } from './restore-advice.ts';
import { followRestore, moveToTrashNode, type RestoreOutcome } from './restore-outcome.ts';
import { callRestore, isDeleted, recreateClaim } from './restore-requests.ts';

interface GroupFlags extends OutputFlags {
  readonly force?: boolean;
  readonly yes?: boolean;
}

function sayPlan(review: RestoreBackupResponse): void {
  for (const member of review.members) {
    const backup = member.backup!;
    const verb = isDeleted(member) ? 'creates the deleted claim' : 'replaces all files of';
    say(`This ${verb} ${backup.namespace}/${backup.claim} with ${describe(backup)}.`);
  }
  if (review.pods.length > 0) say(`It stops ${describePods(review.pods)}.`);
  sayMove(review);
  warnOfUnrestoredClaims(review);
}

function requireSuccess(outcomes: readonly RestoreOutcome[]): void {
  if (outcomes.some(({ hasFailed }) => hasFailed)) throw new Error(outcomes.map(({ text }) => text).join('. Also, '));
}

/** Carries out what `reviewGroup` has returned. */
export async function restoreGroup(
  { backups, volumes }: BackupClients,
  review: RestoreBackupResponse,
  flags: GroupFlags,
): Promise<void> {
  sayPlan(review);
  if (!flags.yes) {
    if (!process.stdin.isTTY) throw new Error('nothing was changed: add --yes');
    await confirm(review.members.length > 1 ? `Restore these ${review.members.length} claims together?` : 'Restore?');
  }

  const { namespace, claim, id } = review.backup!;
  const claimUids = review.members.map(({ claimUid }) => claimUid);
  const request = { namespace, groupOf: claim, backup: id, force: flags.force ?? false, claimUids };
  await moveToTrashNode(volumes, review, request.force);
  const { members } = await callRestore(backups, request);

  const outcomes: RestoreOutcome[] = [];
  for (const member of members.filter((member) => !isDeleted(member)))
    outcomes.push(await followRestore(volumes, member));
  requireSuccess(outcomes);

  // Deleted claims come last, because their absence is what keeps the pods from starting.
  const created = await Promise.all(
    members.filter(isDeleted).map((member) => recreateClaim(backups, member, false, request.force)),
  );
  for (const member of created) outcomes.push(await followRestore(volumes, member));
  requireSuccess(outcomes);

  for (const { text, result } of outcomes) tell(flags, text, result);
  if (!members.every(isDeleted)) sayWayBack(namespace, claim);
}
