// The backup record of one volume. A PersistentVolume keeps the outcomes of only its last few operations, so the
// results of its backups are summed up in a separate annotation.

import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { type Outcome, outcomesOf } from '../../operations/rules/operation.ts';
import { newOperationId } from '../../operations/rules/operation-writes.ts';
import { backupRecordAnnotation as recordAnnotation } from '../rules/last-backup.ts';
import type { BackupContents } from './backup-contents.ts';

export interface VolumeRecord {
  /** restic's ID of the repository that the other fields describe. */
  readonly repository: string;
  /** The ID of the last outcome that is counted here. */
  readonly outcome?: string | undefined;
  /** The last backup run that tried this volume. */
  readonly round?: number | undefined;
  /** The last outcome that was a success. */
  readonly success?: Pick<Outcome, 'id' | 'finishedAt'> | undefined;
  /** Why a database may be damaged in the backup that `success` names. */
  readonly warning?: string | undefined;
  /** The error of the last attempt, or why none could be made. */
  readonly error?: string | undefined;
  /** Failed attempts in a row. */
  readonly failures?: number | undefined;
  readonly contents?: BackupContents | undefined;
}

/** The ID of a scheduled backup names its backup run. */
export const operationIdFor = (round: number): string => `round-${Math.max(0, round)}-${newOperationId()}`;

function roundOf({ id }: Outcome): number | undefined {
  const [, round] = /^round-(\d+)-/.exec(id) ?? [];
  return round === undefined ? undefined : Number(round);
}

/** Parses the volume's backup record. A damaged record is ignored, which only causes an extra backup. */
function storedRecord({ metadata }: PersistentVolume): Partial<VolumeRecord> {
  try {
    return { ...JSON.parse(metadata.annotations?.[recordAnnotation] ?? '{}') };
  } catch {
    return {};
  }
}

function withOutcome(record: VolumeRecord, outcome: Outcome): VolumeRecord {
  const { id, error, isCancelled, finishedAt, warning } = outcome;
  const tried = { ...record, outcome: id, round: roundOf(outcome) ?? record.round };
  if (error === undefined)
    return { ...tried, success: { id, finishedAt }, warning, error: undefined, failures: undefined };
  return isCancelled ? tried : { ...tried, error, failures: (record.failures ?? 0) + 1 };
}

/** The volume's record, with the backups that have ended since it was written. */
export function recordOf(volume: PersistentVolume, repository: string): VolumeRecord {
  const stored = storedRecord(volume);
  const outcomes = outcomesOf(volume).filter(({ type }) => type === 'Backup');
  const counted = outcomes.findIndex(({ id }) => id === stored.outcome);
  // A backup that ends before the first record is written leaves contents without a repository.
  const isCurrent = (stored.repository ?? repository) === repository;
  const record = {
    ...(isCurrent ? { ...stored, contents: contentsOf(volume) } : { outcome: stored.outcome }),
    repository,
  };
  return outcomes.slice(0, counted === -1 ? undefined : counted).reduceRight(withOutcome, record);
}

/** Returns the volume with `record` in its annotation, or undefined if the annotation would not change. */
export function withRecord(volume: PersistentVolume, record: VolumeRecord): PersistentVolume | undefined {
  const { repository, outcome, round, success, warning, error, failures, contents } = record;
  const text = JSON.stringify({ repository, outcome, round, success, warning, error, failures, contents });
  const { annotations } = volume.metadata;
  if (text === (annotations?.[recordAnnotation] ?? JSON.stringify({ repository }))) return undefined;
  return { ...volume, metadata: { ...volume.metadata, annotations: { ...annotations, [recordAnnotation]: text } } };
}

/** What the volume's backups hold, in the light of a restore that has ended since the record was written. */
export function contentsOf(volume: PersistentVolume): BackupContents | undefined {
  const { contents } = storedRecord(volume);
  const { restore, missed } = contents ?? {};
  if (missed !== undefined && !Array.isArray(missed)) return undefined;

  const isRestored = outcomesOf(volume).some(({ id, error }) => id === restore?.operation && error === undefined);
  return isRestored ? { latest: restore?.baseline, missed } : contents;
}

export function withContents(volume: PersistentVolume, contents: BackupContents): PersistentVolume {
  const text = JSON.stringify({ ...storedRecord(volume), contents });
  const annotations = { ...volume.metadata.annotations, [recordAnnotation]: text };
  return { ...volume, metadata: { ...volume.metadata, annotations } };
}
