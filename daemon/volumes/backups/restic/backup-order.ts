// Orders a repository's backups by sequence number, and traces them through the cluster's incarnations: each restore of
// the cluster begins a new incarnation. Backups of release 0.3.0 have no sequence number, and only they
// are ordered by time.
//
// A backup's tag `sequence` is higher than those of its volume's backups and of the cluster's
// snapshots, and a snapshot's is higher than all. A trial restore without `--trial` that wrote last
// cannot be told from a real restore.
import type { Backup, BackupFacts } from './backups.ts';

/** Clocks may differ by this much without an effect. */
export const clockToleranceMs = 60_000;

export const isDatedAhead = ({ time }: Pick<Backup, 'time'>, now: number): boolean =>
  time.getTime() > now + clockToleranceMs;

const numberOf = (text = ''): number => (/^\d{1,15}$/.test(text) ? Number(text) : 0);

/** 0 for a backup without a sequence number. */
const sequenceOf = ({ sequence }: Backup): number => numberOf(sequence);

const firstSequenceIn = (backups: readonly Backup[], { incarnation }: BackupFacts): string | undefined =>
  backups.find((backup) => backup.incarnation === incarnation && backup.firstSequence !== undefined)?.firstSequence;

/**
 * Returns the sequence tags that order a new backup after `backups`. For a snapshot of the cluster, or for the first
 * backup since the cluster was created or restored, `backups` must be all of the cluster's. Otherwise the volume's own
 * backups and the cluster's snapshots are enough, and are far fewer.
 */
export function placeAfter(
  backups: readonly Backup[],
  facts: BackupFacts,
): Pick<BackupFacts, 'sequence' | 'firstSequence'> {
  const sequence = String(backups.reduce((highest, backup) => Math.max(highest, sequenceOf(backup)), 0) + 1);
  return { sequence, firstSequence: firstSequenceIn(backups, facts) ?? sequence };
}

/**
 * Whether one of `backups` has the first sequence number of the present incarnation. If so, `placeAfter` needs only the
 * volume's backups and the cluster's snapshots, and not a list of all backups.
 */
export const knowsIncarnation = (backups: readonly Backup[], facts: BackupFacts): boolean =>
  firstSequenceIn(backups, facts) !== undefined;

/**
 * Sorts backups newest first, by sequence number. A backup without a number is placed by its time: it precedes all
 * numbered backups only if it is dated after all of them, as after a rollback to an earlier release. It goes last if it
 * is dated in the future.
 */
export function newestFirst(backups: readonly Backup[], now: number): Backup[] {
  const byTime = backups.toSorted((a, b) => b.time.getTime() - a.time.getTime());
  const trustedTime = (backup: Backup): number => (isDatedAhead(backup, now) ? 0 : backup.time.getTime());
  const numbered = byTime.filter(sequenceOf).sort((a, b) => sequenceOf(b) - sequenceOf(a));
  const times = new Map(byTime.map((backup) => [backup, trustedTime(backup)]));
  let latest = 0;
  for (const backup of numbered.toReversed()) {
    latest = Math.max(latest, trustedTime(backup));
    times.set(backup, latest);
  }
  const unnumbered = byTime.filter((backup) => sequenceOf(backup) === 0);
  return [...numbered, ...unnumbered].sort((a, b) => times.get(b)! - times.get(a)!);
}

/**
 * Returns the backups of an incarnation (a cluster's life from one restore to the next) and of its ancestors. An
 * incarnation's parent is the one that wrote the last backup before it began. So a trial restore is no ancestor if the
 * real cluster wrote a backup after the trial had ended. `backups` are those of one cluster, newest first.
 */
export function backupsWithAncestors(backups: readonly Backup[], incarnation: string | undefined): Backup[] {
  const own = backups.filter((backup) => backup.incarnation === incarnation);
  const first = numberOf(firstSequenceIn(own, { incarnation })) || Number.POSITIVE_INFINITY;
  const began = backups.findLastIndex((backup) => backup.incarnation === incarnation || sequenceOf(backup) >= first);
  const earlier = backups.slice(began + 1);
  return earlier[0] === undefined ? own : [...own, ...backupsWithAncestors(earlier, earlier[0].incarnation)];
}

/**
 * Returns the backups of the other volumes in `backup`'s group: the claims of the same pods, which one operation has
 * backed up together.
 */
export const takenWith = <T extends Backup>(backups: readonly T[], backup: Backup): T[] =>
  backup.group === undefined
    ? []
    : backups.filter(({ operation, volume }) => operation === backup.operation && volume !== backup.volume);

/** Leaves out each backup of a group for which `backups` lacks one of the group's volumes. */
export function completeBackups(backups: readonly Backup[]): Set<Backup> {
  const operations = Map.groupBy(backups, ({ operation }) => operation);
  const isComplete = ({ group, operation }: Backup): boolean =>
    group === undefined || new Set(operations.get(operation)!.map(({ volume }) => volume)).size >= Number(group);
  return new Set(backups.filter(isComplete));
}

/**
 * Returns the consistent backups: those that are not tagged `Live`, so that all their files show the same point in time. If the
 * claims of a pod were backed up as a group, a backup counts only if `backups` has such a backup of every volume in the group.
 */
export function consistentBackups(backups: readonly Backup[]): Set<Backup> {
  return completeBackups(backups.filter(({ consistency }) => consistency !== 'Live'));
}
