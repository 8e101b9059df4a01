// What `balsactl volume restore` says before it changes anything.
import {
  groupRestoreCommand,
  isGroupComplete,
  lastOfCompleteGroup,
} from '../../daemon/volumes/backups/restic/backup-groups.ts';
import type { RestoreBackupResponse, VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { formatBytes } from '../output/columns.ts';
import { escapeControls } from '../output/terminal.ts';
import { ageOf, printDoubt, shortIdOf } from './backups.ts';

export const say = (line: string): void => void process.stderr.write(`${escapeControls(line)}\n`);

export function describe(backup: VolumeBackup): string {
  const { id, claim, usedBytes, consistency, origin, trashCause } = backup;
  if (trashCause)
    return escapeControls(
      `the files of ${claim} in the trash (entry ${id}, ${trashCause.toLowerCase()} ${ageOf(backup)} ago)`,
    );

  const facts = [`${ageOf(backup)} old`, formatBytes(Number(usedBytes)), consistency, origin].filter(Boolean);
  return escapeControls(`backup ${shortIdOf(backup)} of ${claim} (${facts.join(', ')})`);
}

export const describePods = (pods: readonly string[]): string =>
  `${pods.length === 1 ? 'pod' : 'the pods'} ${pods.join(', ')}`;

/** The backups of the other claims in the chosen backup's group. */
export const partnersIn = ({ others }: RestoreBackupResponse): VolumeBackup[] =>
  others.filter(({ relation }) => relation === 'same moment').map(({ backup }) => backup!);

/** A user who has asked for a copy (`into`) is never given a command that replaces files. */
function commandFor(backup: VolumeBackup, into: string): string {
  const { claim, namespace, groupSize } = backup;
  if (into === '' && groupSize > 1) return groupRestoreCommand(backup);
  return `balsactl volume restore ${claim} -n ${namespace} --backup ${shortIdOf(backup)}${into && ` --into ${into}`}`;
}

const copyNameOf = (backup: VolumeBackup): string => `${backup.claim}-${shortIdOf(backup)}`;

/** Names the other backups that the user may have meant. */
export function sayAlternatives({ backup: chosen, others }: RestoreBackupResponse, isCopy = false): void {
  printDoubt(chosen);
  for (const { backup } of others.filter(({ relation }) => relation === 'earlier claim')) {
    const command = commandFor(backup!, isCopy ? copyNameOf(backup!) : '');
    say(
      `The claim's own backups come first. An earlier claim of that name has ${describe(backup!)}. To take that: ${command}`,
    );
  }
}

export function sayHowToCopyPartners(review: RestoreBackupResponse): void {
  for (const partner of partnersIn(review)) {
    const command = commandFor(partner, copyNameOf(partner));
    say(`A copy of a database also needs ${describe(partner)}, which is of the same moment: ${command}`);
  }
}

export function sayMove({ claimsToMove, backup }: RestoreBackupResponse): void {
  if (claimsToMove.length > 0)
    say(`First it moves ${claimsToMove.join(', ')} to ${backup!.node}, whose trash has the files.`);
}

export function sayWayBack(namespace: string, claim: string): void {
  say(
    `To take this back, find the replaced files with balsactl volume trash -n ${namespace}, and run: balsactl volume restore ${claim} -n ${namespace} --from-trash <entry>`,
  );
}

export function warnOfUnrestoredClaims({ unrestoredClaims }: RestoreBackupResponse): void {
  if (unrestoredClaims.length === 0) return;
  say(
    `warning: the pods also use ${unrestoredClaims.join(', ')}, which this backup does not cover. If the claims must match, keep the workload scaled to 0 until you have restored each.`,
  );
}

/** For `--from-node`, says why a volume does not get its `newest` backup, or why its files will not match those of its pods' other claims. */
export function groupWarningFor(backups: readonly VolumeBackup[], newest: VolumeBackup): string | undefined {
  const backup = lastOfCompleteGroup(backups, newest);
  if (!isGroupComplete(backups, backup))
    return 'another claim of its pods has no backup of the same moment, so a database may be damaged';

  if (backup === newest) return undefined;
  return `the later ${describe(newest)} is skipped, because another claim of its pods has no backup of that moment`;
}

/** For `--from-node`, says why a volume is not restored without those of `keptVolumes`, which keep their present files. */
export function whyGroupIsSplit(
  backups: readonly VolumeBackup[],
  backup: VolumeBackup,
  keptVolumes: readonly string[],
): string | undefined {
  const group = backups.filter(({ operation }) => backup.groupSize > 1 && operation === backup.operation);
  const kept = group.filter(({ volume }) => keptVolumes.includes(volume)).map(({ claim }) => claim);
  if (kept.length === 0) return undefined;
  return `restoring it without ${kept.join(', ')} can damage a database. To restore them together: ${groupRestoreCommand(backup)}`;
}

/** For the commands that restore many volumes, and so cannot be given a backup's ID. */
export const choiceNeeded = (claims: readonly string[]): Error =>
  new Error(
    `nothing was changed, because a database may be damaged in the latest backup of ${claims.join(', ')}. For the last consistent backups, add --prefer consistent. For the latest, add --prefer latest`,
  );
