// A reverted VM or a cloned SD card has the cluster's ID and incarnation, but
// older files. So each disk remembers its last backups. A disk that finds a later
// backup of its volume in the repository, and does not remember it, begins a new
// line of descent. The store does the same for the cluster's snapshots.
//
// A `series` is one volume's backups, or one incarnation's snapshots, newest first.
import { randomBytes } from 'node:crypto';
import { backupsWithAncestors } from './backup-order.ts';
import { type Backup, type BackupFacts, shortId } from './backups.ts';

/** A disk remembers this many of its last attempts, and as many of its stored backups. */
const rememberedCount = 8;

export interface Memory {
  /** The operation IDs that the disk remembers, newest first. */
  readonly remembered: readonly string[];
  /** The operation of the volume's last backup, as the PersistentVolume records it. */
  readonly lastOperation?: string | undefined;
}

export interface PlaceInLine {
  readonly tags: Pick<BackupFacts, 'line' | 'follows'>;
  /** Set if the backup begins a new line: the newest backup that the disk has missed. */
  readonly missed: Backup | undefined;
}

/** Backups from before 0.5.0 are in the first line, and say nothing of what they follow. */
const isTracked = ({ follows }: Backup): boolean => follows !== undefined;

/** Two clones share a schedule, so each may follow the same backup before it can see the other's. */
const areTwins = (a: Backup, b: Backup): boolean =>
  isTracked(a) && a.follows === b.follows && a.incarnation === b.incarnation && a.operation !== b.operation;

export const isOfOtherLine = (backup: Backup, own: Backup): boolean =>
  backup.line !== own.line || areTwins(backup, own);

/** Returns the newest backup that one of `operations` has made. */
export const newestMadeBy = <T extends Backup>(series: readonly T[], operations: ReadonlySet<string>): T | undefined =>
  series.find(({ operation = '' }) => operations.has(operation));

/** Returns the backups in the line of the last backup that `operations` have made, or all if there is no such backup. */
export function ownLineOf<T extends Backup>(series: readonly T[], operations: ReadonlySet<string>): T[] {
  const own = newestMadeBy(series, operations);
  return series.filter((backup) => own === undefined || !isOfOtherLine(backup, own));
}

/** Returns the backups that a cluster may prune: its last one, which one of `operations` has made, and the earlier ones of that line. */
export function prunablePartOf(series: readonly Backup[], operations: ReadonlySet<string>): readonly Backup[] {
  if (!series.some(isTracked)) return series;

  const own = newestMadeBy(series, operations);
  return own === undefined ? [] : ownLineOf(series.slice(series.indexOf(own)), operations);
}

function endsOf<T extends Backup>(backups: readonly T[], lineOf: (backup: T) => unknown): T[] {
  const lines = [...Map.groupBy(backups, lineOf).values()];
  return lines.flatMap((line) => line.filter((backup) => backup === line[0] || areTwins(backup, line[0]!)));
}

/**
 * Returns the last backup of each line other than that of `chosen`. These may have writes that
 * `chosen` lacks. An incarnation that is no ancestor counts too: an image may be from before a restore.
 */
export function endsOfOtherLines<T extends Backup>(
  series: readonly T[],
  chosen: Backup,
  descent: ReadonlySet<Backup> = new Set(backupsWithAncestors(series, chosen.incarnation)),
): T[] {
  const inside = series.filter((backup) => descent.has(backup));
  const outside = series.filter((backup) => !descent.has(backup));
  return [
    ...endsOf(inside, ({ line }) => line).filter((backup) => isOfOtherLine(backup, chosen)),
    ...endsOf(outside, ({ incarnation, line }) => `${incarnation} ${line}`),
  ];
}

function seriesFor(earlier: readonly Backup[], { kind, volume, incarnation }: BackupFacts): Backup[] {
  if (kind === 'cluster') return earlier.filter((backup) => backup.kind === kind && backup.incarnation === incarnation);
  return backupsWithAncestors(earlier, incarnation).filter((backup) => backup.volume === volume);
}

/** Decides whether a new backup continues its disk's line, or begins another. `earlier` is as for `placeAfter`. */
export function placeInLine(earlier: readonly Backup[], facts: BackupFacts, memory: Memory): PlaceInLine {
  const { remembered, lastOperation = 'none' } = memory;
  const series = seriesFor(earlier, facts);
  const hasOwnBackup = newestMadeBy(series, new Set(remembered)) !== undefined;
  const known = new Set(hasOwnBackup ? remembered : [lastOperation]);
  const base = newestMadeBy(series, known);
  const line = series.filter((backup) => base === undefined || backup.line === base.line);

  const isMissed = (backup: Backup, index: number): boolean => {
    const isLater = base === undefined || index < line.indexOf(base) || areTwins(backup, base);
    const isUnknown = isLater && !known.has(backup.operation ?? '');
    const isOnSomeDisk = backup.generation !== undefined;
    const isOfRestoredCopy =
      backup.generation !== facts.generation && ![facts.incarnation, base?.incarnation].includes(backup.incarnation);
    if (hasOwnBackup) return isUnknown && isOnSomeDisk && !isOfRestoredCopy;

    // The disk remembers no stored backup. That is normal after a move or a restore, which begin a
    // new generation. Otherwise the disk's image is older than all that is kept.
    const isOfThisDisk = isOnSomeDisk && backup.generation === facts.generation && backup.node === facts.node;
    const isOfThisIncarnation = backup.incarnation === facts.incarnation;
    const isRepeatedJob = backup.operation === facts.operation;
    return isOfThisDisk || (isUnknown && isTracked(backup) && isOfThisIncarnation && !isRepeatedJob);
  };
  const missed = line.find(isMissed);
  if (missed !== undefined) return { tags: { line: randomBytes(6).toString('hex'), follows: 'none' }, missed };

  // The snapshots of a restored cluster continue the line that was written last.
  const previous = line[0] ?? (facts.kind === 'cluster' ? earlier.find(({ kind }) => kind === 'cluster') : undefined);
  return { tags: { line: previous?.line, follows: previous?.operation ?? 'none' }, missed };
}

/**
 * Returns what a disk remembers once it begins the backup `operation`. The disk stores
 * that before restic runs, so that a crash leaves no backup that the disk does not know.
 */
export function rememberedWith(operation: string, remembered: readonly string[], earlier: readonly Backup[]): string[] {
  const attempts = [operation, ...remembered];
  const stored = attempts.filter((id) => earlier.some((backup) => backup.operation === id));
  return [...new Set([...attempts.slice(0, rememberedCount), ...stored.slice(0, rememberedCount)])];
}

/** The note for the result of a backup that has begun a new line. */
export const notesOn = ({ missed }: PlaceInLine): string[] =>
  missed === undefined
    ? []
    : [
        `the volume may lack the writes in backup ${shortId(missed)}, as after a disk image was put back or cloned. That backup is kept: see balsactl volume backups`,
      ];
