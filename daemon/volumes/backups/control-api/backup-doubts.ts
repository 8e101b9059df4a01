// Says why the backup that a restore takes by default may not have a volume's last files.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { type Backup, flagsToRestore, shortId } from '../restic/backups.ts';
import { endsOfOtherLines, ownLineOf } from '../restic/diverged-backups.ts';
import { lastBackupOperationOf } from '../rules/last-backup.ts';

export interface Doubts {
  /** The backup is in another line of descent than the volume's last backup. */
  readonly isOfOtherLine: boolean;
  /** The PersistentVolume records a backup that the repository does not list. */
  readonly isLastMissing: boolean;
  /** Empty, except for a volume's latest backup. */
  readonly doubt: string;
}

const describeOtherLine = (end: Backup): string =>
  `backup ${shortId(end)} of ${end.time.toISOString().slice(0, 16)}Z may have later writes: it is of another line of descent, as after a disk image was put back or cloned. To take it, restore with ${flagsToRestore(end)}`;

/** Adds the doubts to `backups`, which are sorted newest first. `warnings` are those of the repository's listing. */
export function withDoubts<T extends Backup & { readonly isOfThisIncarnation: boolean }>(
  backups: readonly T[],
  volumes: readonly PersistentVolume[],
  warnings: readonly string[],
): (T & Doubts)[] {
  const lastOperations = new Map(volumes.map((volume) => [volume.metadata.name, lastBackupOperationOf(volume)]));
  const doubts = new Map<T, Doubts>();
  for (const [volume, series] of Map.groupBy(backups, (backup) => backup.volume)) {
    const last = lastOperations.get(volume);
    const ownLine = ownLineOf(series, new Set(last === undefined ? [] : [last]));
    const latest = ownLine.find(({ isOfThisIncarnation }) => isOfThisIncarnation) ?? ownLine[0]!;
    const isLastMissing = last !== undefined && !series.some(({ operation }) => operation === last);
    const reasons = [
      ...(isLastMissing ? ['the repository does not list the last backup that this cluster made of the volume'] : []),
      ...warnings,
      ...endsOfOtherLines(series, latest).map(describeOtherLine),
    ];

    const own = new Set(ownLine);
    for (const backup of series)
      doubts.set(backup, {
        isOfOtherLine: !own.has(backup),
        isLastMissing,
        doubt: backup === latest ? reasons.join('; ') : '',
      });
  }
  return backups.map((backup) => ({ ...backup, ...doubts.get(backup)! }));
}
