import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { outcomesOf } from '../../operations/rules/operation.ts';

/** Sums up a volume's backups, because a PersistentVolume keeps the outcomes of only its last few operations. */
export const backupRecordAnnotation = 'balsa.io/backups';

/** The ID of the operation that made the volume's latest backup. A damaged record counts as none. */
export function lastBackupOperationOf(volume: PersistentVolume): string | undefined {
  const outcome = outcomesOf(volume).find(({ type, error }) => type === 'Backup' && error === undefined);
  if (outcome !== undefined) return outcome.id;

  try {
    return JSON.parse(volume.metadata.annotations?.[backupRecordAnnotation] ?? '{}').success?.id;
  } catch {
    return undefined;
  }
}

export const lastBackupOperationsOf = (volumes: readonly PersistentVolume[]): Set<string> =>
  new Set(volumes.flatMap((volume) => lastBackupOperationOf(volume) ?? []));
