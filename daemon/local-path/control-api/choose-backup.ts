// Chooses the backup for the restore of a claim, and names the others that are plausible.
import type { OtherBackup } from '../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { hasId, shortId } from '../../restic/backups.ts';
import { consistentBackups, takenWith } from '../../restic/descent.ts';
import { type BackupServer, backupReply, type VisibleBackup, visibleBackups } from './backups.ts';
import { type ClaimName, isAllowed } from './claims.ts';

/** A claim's own backups come before those of earlier claims of its name, and this cluster's before those of a copy of it. */
export const latestOf = (backups: readonly VisibleBackup[]): VisibleBackup | undefined =>
  backups.find(({ origin, isOfThisIncarnation }) => origin === '' && isOfThisIncarnation) ??
  backups.find(({ origin }) => origin === '') ??
  backups.find(({ origin }) => origin !== 'other cluster');

/** `backups` are the namespace's, newest first. A user who has named a backup needs no alternative to it. */
export function othersBeside(
  backups: readonly VisibleBackup[],
  chosen: VisibleBackup,
  isNamed: boolean,
): OtherBackup[] {
  const consistent = consistentBackups(backups);
  const older = isNamed ? [] : backups.slice(backups.indexOf(chosen)).filter(({ claim }) => claim === chosen.claim);
  const steady = older.find((backup) => backup.claimUid === chosen.claimUid && consistent.has(backup));
  const related = {
    'earlier claim': older.find(({ claimUid, origin }) => claimUid !== chosen.claimUid && origin !== 'other cluster'),
    consistent: steady === chosen ? undefined : steady,
    'same moment': takenWith(backups, chosen),
  };
  return Object.entries(related).flatMap(([relation, found]) =>
    [found ?? []].flat().map((backup) => ({ backup: backupReply(backup), relation })),
  );
}

export function whyNoBackup(backups: readonly VisibleBackup[], { namespace, claim }: ClaimName, id: string): string {
  const foreign = id === '' ? backups.find((one) => one.claim === claim) : undefined;
  if (foreign !== undefined)
    return `the claim ${namespace}/${claim} has only backups of another cluster: to take the last of them, add --backup ${shortId(foreign)}`;
  const problem =
    id === '' ? `the claim ${namespace}/${claim} has no backup` : `the namespace ${namespace} has no backup ${id}`;
  return `${problem}: see balsactl volume backups -n ${namespace}. A backup is restored only in a namespace of its own name`;
}

/** The namespace's backup with that ID, or without one the claim's latest. */
export async function chooseBackup(
  server: BackupServer,
  caller: Identity,
  { namespace, claim }: ClaimName,
  id: string,
): Promise<{ backup: VisibleBackup; others: OtherBackup[] }> {
  const listsAll =
    id !== '' ||
    (await isAllowed(server.client, caller, { verb: 'list', resource: 'persistentvolumeclaims', namespace }));
  const backups = await visibleBackups(server, caller, { namespace, claim: listsAll ? '' : claim });
  const backup =
    id === '' ? latestOf(backups.filter((one) => one.claim === claim)) : backups.find((one) => hasId(one, id));
  if (backup !== undefined) return { backup, others: othersBeside(backups, backup, id !== '') };
  throw apiError('NotFound', whyNoBackup(backups, { namespace, claim }, id));
}
