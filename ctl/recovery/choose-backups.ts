// Chooses among a repository's backups, which are listed newest first.

import { consistentAlternativeTo, type Preference } from '../../daemon/volumes/backups/restic/backup-groups.ts';
import {
  backupsWithAncestors,
  completeBackups,
  consistentBackups,
  isDatedAhead,
  takenWith,
} from '../../daemon/volumes/backups/restic/backup-order.ts';
import { type Backup, shortId } from '../../daemon/volumes/backups/restic/backups.ts';
import { endsOfOtherLines, isOfOtherLine, ownLineOf } from '../../daemon/volumes/backups/restic/diverged-backups.ts';
import { formatAge, formatBytes, formatColumns } from '../output/columns.ts';

export const ageOf = ({ time }: Pick<Backup, 'time'>): string => formatAge((Date.now() - time.getTime()) / 1000);

const sizeOf = ({ usedBytes }: Backup): string => (usedBytes === undefined ? '' : formatBytes(Number(usedBytes)));

export const formatSnapshots = (snapshots: readonly Backup[]): string =>
  formatColumns(
    ['id', 'age', 'server', 'cluster', 'size'],
    snapshots.map((one) => [shortId(one), ageOf(one), one.node ?? '', one.cluster ?? '', sizeOf(one)]),
  );

const isSnapshot = ({ kind }: Backup): boolean => kind === 'cluster';

const firstOfEach = (backups: readonly Backup[], keyOf: (backup: Backup) => unknown): Backup[] =>
  [...Map.groupBy(backups, keyOf).values()].map(([first]) => first!);

/**
 * The newest snapshot of the incarnation that wrote last, and of each that ran beside it. An incarnation has ended once the other has
 * saved two snapshots without it.
 */
function candidatesOf(ofCluster: readonly Backup[]): Backup[] {
  const newest = firstOfEach(ofCluster.filter(isSnapshot), ({ incarnation }) => incarnation);
  const snapshotOf = ({ incarnation }: Backup): Backup[] => newest.filter((one) => one.incarnation === incarnation);
  const backups = ofCluster.filter((backup) => snapshotOf(backup).length > 0);
  const own = backups.filter(({ incarnation }) => incarnation === backups[0]?.incarnation);
  const since = own.filter(isSnapshot)[1] ?? own.at(-1)!;
  return [...new Set(backups.slice(0, backups.indexOf(since) + 1).flatMap(snapshotOf))];
}

/** `id` is the beginning of a snapshot's ID. Without it the newest is chosen, unless there is a doubt. */
export function chooseSnapshot(backups: readonly Backup[], id: string | undefined): Backup {
  const snapshots = backups.filter(isSnapshot);
  if (snapshots.length === 0) throw new Error('the repository holds no snapshot of a cluster');
  const isNamed = id !== undefined && id !== 'latest';
  const candidates = isNamed
    ? snapshots.filter((one) => one.id.startsWith(id))
    : [...Map.groupBy(backups, ({ cluster }) => cluster).values()].flatMap(candidatesOf);
  const [chosen, second] = candidates;
  if (chosen === undefined) throw new Error(`the repository has no cluster snapshot ${id}: see balsactl snapshot list`);
  if (second === undefined) return chosen;
  const doubt = isNamed
    ? `several snapshots begin with ${id}`
    : chosen.cluster === second.cluster
      ? "several clusters write to this repository, as after a trial restore. The first one's backups are the latest"
      : 'several clusters write to this repository';
  throw new Error(`${doubt}: add the ID of one to the command\n${formatSnapshots(candidates).trimEnd()}`);
}

export interface ChosenBackup extends Backup {
  readonly isAfterSnapshot: boolean;
  /** The volume has no later backup in this line of descent. */
  readonly isLatest: boolean;
  /** It is `Live`, an earlier backup is consistent, and the user has preferred neither. */
  readonly needsChoice: boolean;
  /** Names another plausible backup, and says why this one was taken. */
  readonly doubt?: string | undefined;
}

const describe = (backup: Backup): string =>
  `backup ${shortId(backup)} (${[`${ageOf(backup)} old`, sizeOf(backup)].filter(Boolean).join(', ')})`;

const otherLineReason = 'of another line of descent, as after a disk image was put back or cloned';

/** Names the snapshots that may have changes which `snapshot` lacks. */
export function doubtsAbout(backups: readonly Backup[], snapshot: Backup): string[] {
  const snapshots = backups.filter((one) => isSnapshot(one) && one.cluster === snapshot.cluster);
  return endsOfOtherLines(snapshots, snapshot).map(
    (end) =>
      `Snapshot ${shortId(end)} (${ageOf(end)} old) may have later changes: it is ${otherLineReason}. To take it, add its ID to the command`,
  );
}

export interface ChoiceOptions {
  readonly now?: number;
  readonly prefer?: Preference | undefined;
  /** The operations of the volumes' last backups, as the snapshot records them. They tell its line of descent. */
  readonly lastOperations?: ReadonlySet<string>;
}

/**
 * A backup of each volume of the snapshot's cluster, from its own incarnation or an ancestor. That is the volume's newest, unless the
 * cluster has saved a later snapshot: then it is the last before this one. A pod's claims get backups of one moment, so a
 * backup is skipped if that of another claim in its group has failed.
 */
export function backupsFor(backups: readonly Backup[], snapshot: Backup, options: ChoiceOptions = {}): ChosenBackup[] {
  const { now = Date.now(), lastOperations = new Set(), prefer } = options;
  const ofCluster = backups.filter(({ cluster }) => cluster === snapshot.cluster);
  const byVolume = Map.groupBy(ofCluster, ({ volume }) => volume);
  const descent = backupsWithAncestors(ofCluster, snapshot.incarnation);
  const inDescent = new Set(descent);
  const later = new Set(descent.slice(0, descent.indexOf(snapshot)));
  const isOlderState = [...later].some((one) => isSnapshot(one) && !isOfOtherLine(one, snapshot));
  const consistent = consistentBackups(descent);
  const volumes = descent.filter(({ kind }) => kind === 'volume');
  const lines = [...Map.groupBy(volumes, ({ volume }) => volume).values()].map((series) =>
    ownLineOf(series, lastOperations),
  );
  const isInTime = (backup: Backup): boolean => !isOlderState || !later.has(backup);
  const complete = completeBackups(lines.flat().filter(isInTime));
  const latest = lines.map(
    (series) => series.find((one) => complete.has(one)) ?? series.find(isInTime) ?? series.at(-1)!,
  );
  const inLines = lines.flat();
  const alternatives = latest.map((backup) => consistentAlternativeTo(inLines, backup));
  const choices = prefer === 'consistent' ? latest.map((backup, index) => alternatives[index] ?? backup) : latest;

  return lines.map((series, index) => {
    const chosen = choices[index]!;
    const newest = series.find(isInTime) ?? chosen;
    const apart = takenWith(volumes, chosen).filter(({ volume }) =>
      choices.some((one) => one.volume === volume && one.operation !== chosen.operation),
    );
    const steady = series.slice(series.indexOf(chosen)).find((one) => consistent.has(one));
    const ahead = series.find((one) => one !== chosen && one.sequence === undefined && isDatedAhead(one, now));
    const doubts = [
      ...endsOfOtherLines(byVolume.get(chosen.volume)!, chosen, inDescent).map(
        (end) => `${describe(end)} may have later writes: it is ${otherLineReason}`,
      ),
      latest[index] !== newest &&
        `${describe(newest)} is skipped, because another claim of its pods has no backup of that moment`,
      ...apart.map((other) => `${other.claim} gets files of another moment, and its ${describe(other)} is of the same`),
      newest !== series[0] &&
        !later.has(chosen) &&
        `it gets the files of the snapshot's time, and ${describe(series[0]!)} has later ones`,
      isOlderState && later.has(chosen) && 'all its backups are newer than the snapshot, so it gets the first',
      !consistent.has(chosen) &&
        !chosen.acceptsLive &&
        `a database may be damaged in its backup${steady ? `, and the last consistent one is ${describe(steady)}` : ''}`,
      ahead && `backup ${shortId(ahead)} is skipped, because it is dated in the future`,
    ];
    return {
      ...chosen,
      isAfterSnapshot: later.has(chosen),
      needsChoice: prefer === undefined && alternatives[index] !== undefined,
      isLatest: chosen === series[0],
      doubt: doubts.filter(Boolean).join('; ') || undefined,
    };
  });
}
