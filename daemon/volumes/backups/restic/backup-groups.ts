// The claims of a pod are backed up as a group, in one operation. A group is incomplete if the backup of one of its
// volumes has failed, or was removed later.

/** A backup as the repository lists it (with `group`), or as the control API does (with `groupSize`). */
interface GroupedBackup {
  readonly operation?: string | undefined;
  readonly volume?: string | undefined;
  readonly group?: string | undefined;
  readonly groupSize?: number;
  readonly isOfOtherLine?: boolean;
  readonly consistency?: string | undefined;
  readonly acceptsLive?: string | boolean | undefined;
}

export const groupSizeOf = ({ group, groupSize }: GroupedBackup): number => groupSize || Number(group) || 1;

function volumesSavedWith(backups: readonly GroupedBackup[], backup: GroupedBackup): Set<string | undefined> {
  return new Set(backups.filter(({ operation }) => operation === backup.operation).map(({ volume }) => volume));
}

/** The volume's backups in the same line of descent, beginning with `last`. */
const seriesUpTo = <T extends GroupedBackup>(backups: readonly T[], last: T): T[] =>
  backups
    .slice(backups.indexOf(last))
    .filter(({ volume, isOfOtherLine }) => volume === last.volume && isOfOtherLine === last.isOfOtherLine);

export const isGroupComplete = (backups: readonly GroupedBackup[], backup: GroupedBackup): boolean =>
  groupSizeOf(backup) === 1 || volumesSavedWith(backups, backup).size >= groupSizeOf(backup);

/**
 * Returns `wanted`, unless its group lacks a volume that an earlier, complete group has. Then it returns the same
 * volume's backup in that earlier group, so that all claims of a pod get the files of one moment. `backups` are newest
 * first, and include `wanted`.
 */
export function lastOfCompleteGroup<T extends GroupedBackup>(backups: readonly T[], wanted: T): T {
  if (isGroupComplete(backups, wanted)) return wanted;

  const earlier = seriesUpTo(backups, wanted);
  const complete = earlier.find((backup) => groupSizeOf(backup) > 1 && isGroupComplete(backups, backup));
  if (complete === undefined) return wanted;

  const saved = volumesSavedWith(backups, wanted);
  const hasMissingVolume = [...volumesSavedWith(backups, complete)].some((volume) => !saved.has(volume));
  return hasMissingVolume ? complete : wanted;
}

/** Which backup a volume gets if its latest is `Live`, and an earlier one is consistent. */
export const preferences = ['latest', 'consistent'] as const;
export type Preference = (typeof preferences)[number];

/**
 * Returns the volume's last consistent backup, if `wanted` or another backup of its group is `Live` although nobody asked
 * for that. The one lacks the latest writes, and a database may be damaged in the other, so only the user can choose.
 * `backups` are newest first, and include `wanted`.
 */
export function consistentAlternativeTo<T extends GroupedBackup>(backups: readonly T[], wanted: T): T | undefined {
  const groupOf = (backup: T): T[] =>
    groupSizeOf(backup) === 1 ? [backup] : backups.filter(({ operation }) => operation === backup.operation);
  const isLive = ({ consistency }: T): boolean => consistency === 'Live';
  if (!groupOf(wanted).some((backup) => isLive(backup) && !backup.acceptsLive)) return undefined;

  return seriesUpTo(backups, wanted).find(
    (backup) => !groupOf(backup).some(isLive) && isGroupComplete(backups, backup),
  );
}

/** The command that restores a backup together with the rest of its group. */
export const groupRestoreCommand = (backup: {
  readonly id: string;
  readonly namespace?: string | undefined;
  readonly claim?: string | undefined;
}): string =>
  `balsactl volume restore ${backup.claim} -n ${backup.namespace} --backup ${backup.id.slice(0, 8)} --group`;
