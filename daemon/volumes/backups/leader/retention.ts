// Chooses the backups that pruning removes. `keep` applies as in `restic forget`, with periods in UTC.

import { type Keep, keepRules } from '../../../config/backup-config.ts';
import { completeBackups, consistentBackups, isDatedAhead, newestFirst } from '../restic/backup-order.ts';
import { type Backup, hasId } from '../restic/backups.ts';
import { prunablePartOf } from '../restic/diverged-backups.ts';

const dayMs = 86_400_000;

/**
 * Maps a backup to its period, for each rule of `keep`. A rule with the count N keeps the newest backup in each of the
 * last N periods that have a backup.
 */
const periodOf: Readonly<Record<keyof Keep, (backup: Backup) => unknown>> = {
  last: ({ id }) => id,
  hourly: ({ time }) => Math.floor(time.getTime() / 3_600_000),
  daily: ({ time }) => Math.floor(time.getTime() / dayMs),
  // 1970 began on a Thursday, and a week begins on Monday.
  weekly: ({ time }) => Math.floor((time.getTime() / dayMs + 3) / 7),
  monthly: ({ time }) => time.toISOString().slice(0, 7),
  yearly: ({ time }) => time.getUTCFullYear(),
};

/**
 * Returns the backups of one series that no rule keeps. `series` is sorted newest first. As in restic, a rule that has
 * not used up its count also keeps the oldest backup. Backups that a wrong clock has dated after `now` are kept, and
 * count against no rule. The newest backup of each set in `needed` is always kept, however many others are newer.
 */
function surplusOf(
  series: readonly Backup[],
  { keep, now }: Pruning,
  needed: readonly ReadonlySet<Backup>[],
): Backup[] {
  const counted = series.filter((backup) => !isDatedAhead(backup, now));
  const kept = new Set([counted[0], ...needed.map((set) => series.find((backup) => set.has(backup)))]);
  for (const rule of keepRules) {
    const periods = new Set<unknown>();
    for (const backup of counted) {
      const period = periodOf[rule](backup);
      if (periods.size >= (keep[rule] ?? 0) || (periods.has(period) && backup !== counted.at(-1))) continue;
      periods.add(period);
      kept.add(backup);
    }
  }
  return counted.filter((backup) => !kept.has(backup));
}

export interface Pruning {
  readonly keep: Keep;
  readonly now: number;
  /** Only the backups that this cluster has made since it was created or last restored (its incarnation) are pruned. */
  readonly origin: Pick<Backup, 'cluster' | 'incarnation'>;
  /** The IDs, or their first digits, of the backups that restores read or wait to read. */
  readonly beingRestored: readonly string[];
  /**
   * The IDs of the operations that made each volume's latest backup, and the last full one of an emptied volume. These
   * backups are kept, even if a wrong clock makes them look older than others.
   */
  readonly lastOperations: ReadonlySet<string>;
  /** The operations of the last snapshots that the store remembers. */
  readonly rememberedSnapshots: readonly string[];
}

/**
 * Returns the backups to remove. The rules apply to each series separately. Each claim, identified by its UID, has one
 * series of scheduled backups and one of user-requested backups, and the cluster's snapshots have the same two. The
 * rules count backups and ignore their age, so a deleted claim keeps its last backups. The backups of a pod's claims
 * that were taken as one group are all kept as long as one of them is. Other lines of descent are left alone.
 */
export function backupsToForget(backups: readonly Backup[], pruning: Pruning): Backup[] {
  const { now, origin, beingRestored, lastOperations, rememberedSnapshots } = pruning;
  const own = newestFirst(backups, now).filter(
    ({ kind, cluster, incarnation, claimUid }) =>
      cluster !== undefined &&
      cluster === origin.cluster &&
      incarnation === origin.incarnation &&
      (kind !== 'volume' || claimUid !== undefined),
  );
  const prunable = [...Map.groupBy(own, ({ volume }) => volume)].flatMap(([volume, series]) =>
    prunablePartOf(series, volume === undefined ? new Set(rememberedSnapshots) : lastOperations),
  );
  const needed = [consistentBackups(own), completeBackups(own)];
  const surplus = new Set(
    [...Map.groupBy(prunable, ({ kind, claimUid, orderedBy }) => `${kind} ${claimUid} ${orderedBy}`).values()]
      .flatMap((series) => surplusOf(series, pruning, needed))
      .filter((backup) => !beingRestored.some((id) => hasId(backup, id))),
  );
  const keptGroups = own.filter((backup) => backup.group !== undefined && !surplus.has(backup));
  const keptOperations = new Set([...lastOperations, ...keptGroups.map(({ operation }) => operation)]);
  return [...surplus].filter(({ operation = '' }) => !keptOperations.has(operation));
}
