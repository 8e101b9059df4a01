// Chooses the backup from which a claim is restored, and lists other backups that the user may have meant or may need too.
import type { OtherBackup } from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { type ClaimName, isAllowed } from '../../operations/control-api/claims.ts';
import { type Choice, chooseDeletedFiles, chooseNamedEntry } from '../../trash/control-api/choose-trash.ts';
import { isTrashId } from '../../trash/rules/trash.ts';
import { consistentAlternativeTo } from '../restic/backup-groups.ts';
import { takenWith } from '../restic/backup-order.ts';
import { flagsToRestore, hasId, shortId } from '../restic/backups.ts';
import { type BackupServer, backupReply, requireFiles, type VisibleBackup, visibleListing } from './backups.ts';

/**
 * Picks the default backup from a list that is sorted newest first. Backups of the present claim are preferred to those
 * of deleted claims with the same name. Among the present claim's, backups that this cluster made since its last
 * restore are preferred, because others may come from a restored copy of the cluster. A clone's are never the default.
 */
export function latestOf(all: readonly VisibleBackup[]): VisibleBackup | undefined {
  const backups = all.filter(({ isOfOtherLine }) => !isOfOtherLine);
  return (
    backups.find(({ origin, isOfThisIncarnation }) => origin === '' && isOfThisIncarnation) ??
    backups.find(({ origin }) => origin === '') ??
    backups.find(({ origin }) => origin !== 'other cluster')
  );
}

/**
 * Returns the backups to mention beside `chosen`: the last one of an earlier claim with the same name, and those of
 * other claims that were backed up in one group with `chosen`. The first is left out if the user has named a backup
 * (`isNamed`). `backups` are the namespace's, newest first.
 */
export function othersBeside(
  backups: readonly VisibleBackup[],
  chosen: VisibleBackup,
  isNamed: boolean,
): OtherBackup[] {
  const older = isNamed ? [] : backups.slice(backups.indexOf(chosen)).filter(({ claim }) => claim === chosen.claim);
  const related = {
    'earlier claim': older.find(({ claimUid, origin }) => claimUid !== chosen.claimUid && origin !== 'other cluster'),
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

/** Throws if the user must choose between the claim's `latest` backup and its last consistent one. */
export function requireNoChoice(backups: readonly VisibleBackup[], latest: VisibleBackup): void {
  const consistent = consistentAlternativeTo(backups, latest);
  if (consistent === undefined) return;

  const choice = (backup: VisibleBackup): string =>
    `--backup ${shortId(backup)} (of ${backup.time.toISOString().slice(0, 16)}Z)`;
  throw apiError(
    'BadRequest',
    `a database may be damaged in the latest backup of ${latest.namespace}/${latest.claim}, because its files were copied at different times. For the last consistent backup, add ${choice(consistent)}. For the latest, add ${choice(latest)}`,
  );
}

/**
 * Returns the namespace's backup, or entry of the trash, with the ID `id`. If `id` is empty, returns the claim's latest
 * backup, or the newer files of a deleted claim of that name.
 */
export async function chooseBackup(
  server: BackupServer,
  caller: Identity,
  { namespace, claim }: ClaimName,
  id: string,
): Promise<Choice> {
  if (isTrashId(id)) return chooseNamedEntry(server, caller, namespace, id);

  const listsAll =
    id !== '' ||
    (await isAllowed(server.client, caller, { verb: 'list', resource: 'persistentvolumeclaims', namespace }));
  const visible = { namespace, claim: listsAll ? '' : claim };
  const { backups, unreadable, warnings } = await visibleListing(server, caller, {
    ...visible,
    ifConfigured: id === '',
  });
  const backup =
    id === '' ? latestOf(backups.filter((one) => one.claim === claim)) : backups.find((one) => hasId(one, id));
  const deleted =
    id === '' && (await chooseDeletedFiles(server, caller, { name: { namespace, claim }, visible }, backup));
  if (deleted) return deleted;
  if (backup === undefined && server.config.backupConfig === '')
    throw apiError(
      'BadRequest',
      `no backup repository is set, and the trash has no files of a deleted claim ${namespace}/${claim}: see balsactl volume trash -n ${namespace}`,
    );
  if (backup === undefined)
    throw apiError('NotFound', [...warnings, whyNoBackup(backups, { namespace, claim }, id)].join('; '));
  if (id === '' && backup.isLastMissing && unreadable.length > 0)
    throw apiError('BadRequest', `${backup.doubt}. To take the last readable backup, add ${flagsToRestore(backup)}`);
  if (id === '') requireNoChoice(backups, backup);

  await requireFiles(server, backup);
  return { backup, others: othersBeside(backups, backup, id !== '') };
}
