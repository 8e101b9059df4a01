import { groupRestoreCommand } from '../../daemon/restic/backup-groups.ts';
import type { BackupsClient, RestoreBackupResponse } from '../../proto/generated/balsa/control/v1/backups.ts';
import { messageOf } from '../client/errors.ts';
import { confirm } from '../output/confirm.ts';
import { type OutputFlags, tell } from '../output/output.ts';
import type { BackupClients } from './backup.ts';
import {
  describe,
  describePods,
  partnersIn,
  say,
  sayAlternatives,
  sayHowToCopyPartners,
  warnOfUnrestoredClaims,
} from './restore-advice.ts';
import { restoreGroup } from './restore-group.ts';
import { followRestore } from './restore-outcome.ts';
import { callRestore, reviewGroup } from './restore-requests.ts';

export interface RestoreFlags extends OutputFlags {
  readonly namespace?: string;
  readonly backup?: string;
  readonly into?: string;
  readonly group?: boolean;
  readonly force?: boolean;
  readonly yes?: boolean;
}

const isOfGroup = (review: RestoreBackupResponse): boolean =>
  review.backup!.groupSize > 1 || partnersIn(review).length > 0;

/** Warns that a claim is about to be restored without its group. Returns the group's review, if it can be restored. */
async function warnOfGroup(client: BackupsClient, review: RestoreBackupResponse, force: boolean) {
  const { namespace, claim, id } = review.backup!;
  const partners = partnersIn(review);
  const names = partners.map((partner) => partner.claim).join(', ') || 'other claims';
  say(`warning: ${claim} was backed up together with ${names}. Restoring ${claim} alone can damage a database.`);
  try {
    return await reviewGroup(client, { namespace, groupOf: claim, backup: id, force });
  } catch (error) {
    say(`They cannot be restored together: ${messageOf(error)}`);
    return undefined;
  }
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
  else if (!isOwnClaim || !isOfGroup(review)) warnOfUnrestoredClaims(review);
  else {
    const group = await warnOfGroup(backups, review, force);
    if (group !== undefined && asks && process.stdin.isTTY && !flags.output) {
      say(`To restore only ${claim} all the same, answer no, and add --yes.`);
      return restoreGroup(clients, group, flags);
    }
    if (group !== undefined) {
      const command = groupRestoreCommand(partnersIn(review)[0] ?? chosen);
      say(`To restore them together: ${command}${force ? ' --force' : ''}`);
    }
  }

  if (asks) {
    const stop = review.pods.length === 0 ? '' : `, and stops ${describePods(review.pods)}`;
    say(`This replaces all files of ${namespace}/${claim} with ${describe(chosen)}${stop}.`);
    if (!process.stdin.isTTY) throw new Error('nothing was changed: add --yes, or --into <name> for a new claim');
    await confirm('Restore?');
    request.backup = chosen.id;
  }

  const { hasFailed, text, result } = await followRestore(volumes, await callRestore(backups, request), into || claim);
  if (hasFailed) throw new Error(text);
  tell(flags, text, result);
}
