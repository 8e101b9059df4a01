// Chooses the backups that pruning removes. `keep` applies as in `restic forget`, with periods in UTC.
import { type Keep, keepRules } from '../../config/backup-config.ts';
import { type Backup, hasId } from '../../restic/backups.ts';
import { clockToleranceMs } from './backup-state.ts';

const dayMs = 86_400_000;

/** A rule keeps the newest backup of each of its latest periods that have one. */
const periodOf: Readonly<Record<keyof Keep, (backup: Backup) => unknown>> = {
  last: ({ id }) => id,
  hourly: ({ time }) => Math.floor(time.getTime() / 3_600_000),
  daily: ({ time }) => Math.floor(time.getTime() / dayMs),
  // 1970 began on a Thursday, and a week begins on Monday.
  weekly: ({ time }) => Math.floor((time.getTime() / dayMs + 3) / 7),
  monthly: ({ time }) => time.toISOString().slice(0, 7),
  yearly: ({ time }) => time.getUTCFullYear(),
};

/** The backups of one series that no rule keeps. Those that a wrong clock has dated after `now` stay, and push out no other. */
function surplusOf(series: readonly Backup[], keep: Keep, now: number): Backup[] {
  const newestFirst = series
    .filter(({ time }) => time.getTime() <= now + clockToleranceMs)
    .sort((a, b) => b.time.getTime() - a.time.getTime());
  const kept = new Set(newestFirst.slice(0, 1));
  for (const rule of keepRules) {
    const periods = new Set<unknown>();
    for (const backup of newestFirst) {
      const period = periodOf[rule](backup);
      if (periods.size >= (keep[rule] ?? 0) || periods.has(period)) continue;
      periods.add(period);
      kept.add(backup);
    }
  }
  return newestFirst.filter((backup) => !kept.has(backup));
}

export interface Pruning {
  readonly keep: Keep;
  readonly now: number;
  /** Only the backups of this incarnation of this cluster are pruned. */
  readonly origin: Pick<Backup, 'cluster' | 'incarnation'>;
  /** The IDs, or their first digits, of the backups that restores read or wait to read. */
  readonly beingRestored: readonly string[];
  /** The operations that made each volume's last backup, which a wrong clock may have dated before others. */
  readonly lastOperations: ReadonlySet<string>;
}

/**
 * Each claim, by its UID, has a series of scheduled backups and one of those that users ordered, and so has the cluster's snapshot.
 * The rules count backups and never their age, so a deleted claim keeps what it had.
 */
export function backupsToForget(backups: readonly Backup[], pruning: Pruning): Backup[] {
  const { keep, now, origin, beingRestored, lastOperations } = pruning;
  const allSeries = new Map<string, Backup[]>();
  for (const backup of backups) {
    const { kind, cluster, incarnation, claimUid, orderedBy } = backup;
    const isOwn = cluster !== undefined && cluster === origin.cluster && incarnation === origin.incarnation;
    if (!isOwn || (kind === 'volume' && claimUid === undefined)) continue;
    const key = `${kind} ${claimUid} ${orderedBy}`;
    if (!allSeries.has(key)) allSeries.set(key, []);
    allSeries.get(key)!.push(backup);
  }
  return [...allSeries.values()]
    .flatMap((series) => surplusOf(series, keep, now))
    .filter((backup) => !lastOperations.has(backup.operation ?? '') && !beingRestored.some((id) => hasId(backup, id)));
}
