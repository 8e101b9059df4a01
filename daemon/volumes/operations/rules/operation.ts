// Backups, restores, clones and moves of local-path volumes. docs/internals/volumes.md has the protocol.

import { basename, dirname, isAbsolute, join } from 'node:path';
import type { PersistentVolume, PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { generationAnnotation, type LocalPath, localPathObject, localPathOf } from '../../directories/rules/volume.ts';
import { withRecordAfter } from '../../replication/rules/operations.ts';
import { pointedAtPrimary } from '../../replication/rules/primary.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import { asFileBacked } from './conversion.ts';
import { nextStepOf, type OperationStep, type OperationType, ruleOf, stepsOf, type VolumeCase } from './step-table.ts';

/** Annotation of a volume: the `VolumeOperation` in flight, as JSON. */
export const operationAnnotation = 'balsa.io/volume-operation';
/** Annotation of a volume: its latest `Outcome`s, newest first, as JSON. */
export const outcomesAnnotation = 'balsa.io/finished-volume-operations';
/** Annotation of a Node: a JSON list of the directories that ended operations have left on it. */
export const leftoversAnnotation = 'balsa.io/volume-leftovers';

/** The group and kind with which a claim's `dataSourceRef` names a backup by its ID. The API serves no objects of this kind. */
export const backupSource = { apiGroup: 'balsa.io', kind: 'VolumeBackup' } as const;
/** Annotation of a claim: the ID of the backup that its new volume gets, instead of its data source's files. */
export const sourceBackupAnnotation = 'balsa.io/source-backup';
/** Annotation of a new claim: with "true", the restore of its first files may take the disk's last free byte. */
export const forceRestoreAnnotation = 'balsa.io/force-restore';

export interface Progress {
  readonly doneBytes: number;
  /** 0 while it is not known. */
  readonly totalBytes: number;
}

/** The location of a volume in the old cluster that is being imported. Only balsactl reads from that path. */
export interface OldDirectory {
  readonly node: string;
  readonly path: string;
  /** The names, addresses and IDs of that node's machine. Absent if the cluster had no other node. */
  readonly machine?: readonly string[] | undefined;
}

export interface VolumeOperation {
  /** The operation's ID, which the volumes of a `group` share. */
  readonly id: string;
  readonly type: OperationType;
  readonly step: OperationStep;
  /**
   * The UID of the PersistentVolume, so that the operation is ignored if its annotation is copied to another object.
   * Absent if the volume was created with the operation, and has no files yet.
   */
  readonly volumeUid?: string;
  /** Where the volume was when the operation was requested. For a clone, the volume that is copied. */
  readonly source: LocalPath;
  /** Where the volume is afterwards. */
  readonly target: LocalPath;
  /** The generation that the new files get. A volume's generation rises each time its directory is replaced. */
  readonly generation: number;
  /** The ID of the restic snapshot to restore, or of an entry in the trash of the target's node. */
  readonly backup?: string;
  /** True once the leader has checked that the volume may have the files of that entry of the trash. */
  readonly hasTrashEntry?: boolean;
  /** For a conversion, the volume's capacity afterwards. Unless the user has chosen it, `Fill` sets it. */
  readonly size?: string;
  /** The number of copies afterwards, if the operation changes it. */
  readonly replicas?: 1 | 2;
  /** True for a move to the node of a replicated volume's other copy, which copies no files. */
  readonly isSwitch?: boolean;
  /** For an import, the volume's directory in the old cluster. An import's `source` equals its `target`. */
  readonly oldDirectory?: OldDirectory;
  /** True if an administrator has given up on the import's data. The import then ends with an empty volume. */
  readonly isGivenUp?: boolean;
  /** The volumes that are moved, backed up or restored together, because a pod uses several of them. */
  readonly group?: readonly string[];
  /** True if the backup stops the volume's pods, and keeps new pods waiting until it ends. */
  readonly stopsPods?: boolean;
  /** If true, the operation may also delete pods that no controller would recreate. */
  readonly force?: boolean;
  /**
   * True if the operation recovers a volume whose files were lost. It then replaces no existing files, and fails if the
   * lost ones turn up.
   */
  readonly isRecovery?: boolean;
  /**
   * True if the operation was in flight in the snapshot from which the cluster was restored. If its new files are
   * already installed, pods may have used them since, so `Undo` leaves them in place.
   */
  readonly keepsInstalled?: boolean;
  readonly orderedBy: string;
  readonly progress?: Progress | undefined;
  /** Why the step does not advance. */
  readonly waitingFor?: string | undefined;
  /** A note from an earlier step, for the outcome if the operation succeeds. */
  readonly note?: string | undefined;
  /** The cause of the step `Undo`. */
  readonly error?: string;
  /** The step from which the operation went to `Undo`. */
  readonly failedStep?: OperationStep;
  readonly isCancelled?: boolean;
}

export interface Outcome {
  readonly id: string;
  readonly type: OperationType;
  readonly finishedAt: string;
  readonly error?: string | undefined;
  readonly isCancelled?: boolean | undefined;
  /** Further information for the user, such as the backup's ID or files that were left behind. */
  readonly message?: string | undefined;
  /** A caveat on a successful operation, such as that a backup is a live copy. `message` contains this text too. */
  readonly warning?: string | undefined;
}

/** Parses a JSON annotation. A damaged one counts as absent. */
function parsed({ metadata }: PersistentVolume, annotation: string): unknown {
  const text = metadata.annotations?.[annotation];
  try {
    return text === undefined ? undefined : JSON.parse(text);
  } catch {
    return undefined;
  }
}

const isPlace = (place: LocalPath | undefined): boolean =>
  typeof place?.node === 'string' &&
  typeof place.path === 'string' &&
  isAbsolute(place.path) &&
  basename(place.path).startsWith(`${place.volume}_`);

export function operationOf(volume: PersistentVolume): VolumeOperation | undefined {
  const operation = parsed(volume, operationAnnotation) as VolumeOperation | null | undefined;
  if (!operation || !Object.hasOwn(stepsOf, operation.type)) return undefined;
  const { id, type, step, volumeUid = volume.metadata.uid, source, target, generation } = operation;
  const isWhole =
    /^[a-z0-9-]{1,40}$/.test(id ?? '') &&
    [...stepsOf[type], 'Undo'].includes(step) &&
    Number.isSafeInteger(generation) &&
    isPlace(source) &&
    isPlace(target);
  return isWhole && volumeUid === volume.metadata.uid && target.volume === localPathOf(volume)?.volume
    ? operation
    : undefined;
}

export function withoutOperation(volume: PersistentVolume): PersistentVolume {
  const { [operationAnnotation]: _, ...annotations } = volume.metadata.annotations ?? {};
  return { ...volume, metadata: { ...volume.metadata, annotations } };
}

export function outcomesOf(volume: PersistentVolume): Outcome[] {
  const outcomes = parsed(volume, outcomesAnnotation);
  return Array.isArray(outcomes) ? outcomes.filter((outcome) => typeof outcome?.id === 'string') : [];
}

/** The backup that a claim's volume is first filled from. */
export function backupNamedBy({ metadata, spec }: PersistentVolumeClaim): string | undefined {
  const annotated = metadata.annotations?.[sourceBackupAnnotation];
  if (annotated !== undefined) return annotated;
  const { apiGroup, kind, name } = spec.dataSourceRef ?? {};
  return apiGroup === backupSource.apiGroup && kind === backupSource.kind ? name : undefined;
}

/** Returns the volume with the size and the backing that the operation's new files get. */
export function volumeAfter(volume: PersistentVolume, operation: VolumeOperation): PersistentVolume {
  // A replicated volume needs an image, even if an old manifest has removed the annotations that ask for one.
  const size = operation.size ?? (isReplicated(volume) ? volume.spec.capacity?.['storage'] : undefined);
  return size === undefined ? volume : asFileBacked(volume, size);
}

/** Whether the operation gives a new volume its first files. */
export const fillsNewVolume = ({ volumeUid }: VolumeOperation): boolean => volumeUid === undefined;

/** The directory whose files an import still waits for. */
export const awaitedDirectoryOf = (operation: VolumeOperation | undefined): OldDirectory | undefined =>
  operation?.type === 'Import' && operation.step === 'Fill' && !operation.isGivenUp
    ? operation.oldDirectory
    : undefined;

/** Whether the operation replaces an existing volume's files on the same node. */
export const isInPlace = (operation: VolumeOperation): boolean =>
  ['Restore', 'Convert'].includes(operation.type) &&
  !fillsNewVolume(operation) &&
  operation.source.node === operation.target.node;

export const stagingName = '.balsa-operations';

/** Where the target gathers the new files. */
export const stagingDirectoryOf = ({ id, target }: VolumeOperation): string =>
  join(dirname(target.path), stagingName, `${target.volume}.${id}`);

export function caseOf(operation: VolumeOperation): VolumeCase {
  if (fillsNewVolume(operation)) return 'newVolume';
  if (isInPlace(operation)) return 'inPlace';
  return operation.stopsPods ? 'stopsPods' : 'other';
}

export const participles: Readonly<Record<OperationType, string>> = {
  Backup: 'backed up',
  Restore: 'restored',
  Clone: 'cloned',
  Import: 'imported',
  Move: 'moved',
  Convert: 'converted',
  Adopt: 'switched to another copy',
  Discard: 'rid of a copy',
};

/** Such as "is being moved". */
export const describeOperation = ({ type }: VolumeOperation): string => `is being ${participles[type]}`;

/** The operation that keeps new pods off the volume now, if there is one. */
export function blockingOperationOf(volume: PersistentVolume): VolumeOperation | undefined {
  const operation = operationOf(volume);
  return operation && ruleOf(operation).holdsPods.includes(caseOf(operation)) ? operation : undefined;
}

/**
 * Returns the PersistentVolume with the node, path and generation of the operation's target. Writing this object
 * commits the operation.
 */
export function committed(volume: PersistentVolume, operation: VolumeOperation): PersistentVolume {
  if (operation.isSwitch) return pointedAtPrimary(volume);

  const { target, generation } = operation;
  const { spec } = localPathObject(target, volume.spec, volume.spec.local === undefined ? 'hostPath' : 'local');
  const annotations = { ...volume.metadata.annotations, [generationAnnotation]: String(generation) };
  const pointed = { ...volume, metadata: { ...volume.metadata, annotations }, spec };
  return withRecordAfter(volumeAfter(pointed, operation), operation);
}

/**
 * Returns the object against which the API validates an update of a PersistentVolume. A volume's node and path are immutable,
 * except in the update that commits an operation. For that update, this returns `stored` with the target's node and path.
 * A replicated volume may also follow its primary copy.
 */
export function relocated(stored: PersistentVolume, update: PersistentVolume): PersistentVolume {
  const operation = operationOf(stored);
  if (operation !== undefined && ruleOf(operation).commits && operationOf(update)?.step === nextStepOf(operation))
    return committed(stored, operation);

  const [before, now] = [localPathOf(stored), localPathOf(update)];
  return now?.node === before?.node && now?.path === before?.path ? stored : pointedAtPrimary(stored);
}
