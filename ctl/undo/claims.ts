// Finds a deleted claim's volume, so that the claim comes back with its data if that still exists.

import { copyJson } from '../../daemon/apimachinery/json-value.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../daemon/apimachinery/types/resources.ts';
import { boundByController } from '../../daemon/apimachinery/volume-match.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { backupNamedBy } from '../../daemon/volumes/operations/rules/operation.ts';
import { isTrashId } from '../../daemon/volumes/trash/rules/trash.ts';
import { isForbidden } from '../client/errors.ts';
import { type ApiObject, groupKind, readIfAllowed, type Subject, subjectOf, type UndoApi, write } from './api.ts';
import { describeBackup, groupNotesOn, lastBackupOf, setSourceBackup, trashedFilesOf } from './backups.ts';
import type { Candidate } from './plan-object.ts';
import type { Step, Steps } from './step.ts';

function whyUnusable(
  volume: PersistentVolume | undefined | 'forbidden',
  { metadata, status: claimStatus }: PersistentVolumeClaim,
): string | undefined {
  if (volume === undefined) return 'is deleted';
  if (volume === 'forbidden')
    return 'is not readable with your rights (if it was retained, have an administrator run this undo instead)';
  const { claimRef, persistentVolumeReclaimPolicy } = volume.spec;
  if (claimRef !== undefined && (claimRef.namespace !== metadata.namespace || claimRef.name !== metadata.name))
    return `belongs to the claim ${claimRef.namespace}/${claimRef.name}`;
  // A user can name any volume in a claim, such as one that an earlier namespace of the same name has left.
  const wasUnbound = ['Pending', 'Lost'].includes(claimStatus?.phase ?? '');
  if (wasUnbound && claimRef?.uid && claimRef.uid !== metadata.uid) return 'belongs to another claim of that name';
  const isReclaimed =
    Boolean(claimRef?.uid) && persistentVolumeReclaimPolicy === 'Delete' && volume.status?.phase !== 'Failed';
  return isReclaimed || volume.metadata.deletionTimestamp !== undefined ? 'is being deleted' : undefined;
}

/** Without the UID, `claimRef` reserves the volume for the next claim of that name. */
async function reserve(api: UndoApi, subject: Subject, volume: PersistentVolume): Promise<Steps> {
  const { uid, resourceVersion: _, ...claimRef } = volume.spec.claimRef ?? {};
  const notes = [`gets ${subject.name} again, with the data that is on it now`];
  if (!uid) return { steps: [], notes };
  const wanted = { ...volume, spec: { ...volume.spec, claimRef } };
  try {
    await write(api, subject, wanted, true);
  } catch (error) {
    if (isForbidden(error))
      return {
        steps: [],
        notes: [`stays Pending until an administrator removes spec.claimRef.uid from ${subject.name}`],
      };
    if (!hasStatus(error, grpcStatus.aborted)) throw error;
  }
  return { steps: [{ subject, old: wanted, present: volume, wanted, isReservation: true }], notes };
}

function asksFor({ spec: { dataSource } }: PersistentVolumeClaim): string {
  const isClone = dataSource?.kind === 'PersistentVolumeClaim';
  return isClone ? `asks for a new clone of the claim ${dataSource.name}` : 'asks for a new volume';
}

const withoutFiles = (object: ApiObject, lacksFiles: string) => ({
  object,
  lacksFiles,
  steps: [],
  notes: [`stays deleted: ${lacksFiles}`],
});

/** Returns the claim to create, and the steps before that. `last` is its last state, which knows its volume. */
export async function planClaim(
  api: UndoApi,
  old: ApiObject,
  last: ApiObject,
): Promise<Steps & Pick<Step, 'backup' | 'lacksFiles'> & { readonly object: ApiObject }> {
  const { volumeName } = (last as PersistentVolumeClaim).spec;
  if (!volumeName) return { object: old, steps: [], notes: [] };
  const object = copyJson(old) as PersistentVolumeClaim;
  object.spec.volumeName = volumeName;
  const isNamedByUser = last.metadata.annotations?.[boundByController] === undefined;
  if (!isNamedByUser) object.metadata.annotations = { ...object.metadata.annotations, [boundByController]: 'yes' };
  const subject = await subjectOf(api, persistentvolumes, '', volumeName);
  const volume = (await readIfAllowed(api, subject)) as PersistentVolume | undefined | 'forbidden';
  const problem = whyUnusable(volume, last as PersistentVolumeClaim);
  if (problem === undefined) return { object, ...(await reserve(api, subject, volume as PersistentVolume)) };
  if (!isNamedByUser) delete object.spec.volumeName;
  const deleted = last as PersistentVolumeClaim;
  const trashed = await trashedFilesOf(api.backups, deleted);
  const { backup, needsChoice } = trashed ? { backup: trashed } : await lastBackupOf(api.backups, deleted);
  const { namespace, name } = deleted.metadata;
  if (needsChoice && !isNamedByUser)
    return withoutFiles(
      object,
      `a database may be damaged in its latest backup, and an earlier one is consistent. Choose one first: balsactl volume restore ${name} -n ${namespace} --into ${name}`,
    );

  setSourceBackup(object, isNamedByUser ? undefined : backup);
  if (backup !== undefined && !isNamedByUser) {
    const note = `${subject.name} ${problem}. The claim gets the files of ${describeBackup(backup)}; with balsactl undo --no-backup it ${asksFor(object)}`;
    return { object, backup, steps: [], notes: [note, ...groupNotesOn(backup)] };
  }
  const other = backup
    ? `. To have the files of ${describeBackup(backup)}: balsactl volume restore ${backup.claim} -n ${backup.namespace} --into <name>`
    : '';
  const outcome = isNamedByUser ? 'stays Pending until that volume is available' : asksFor(object);
  if (api.backups !== undefined && !isNamedByUser)
    return withoutFiles(
      object,
      `${subject.name} ${problem}, and neither the trash nor a backup has its files. With --no-backup, the claim ${outcome}`,
    );
  return {
    object,
    steps: [],
    notes: [`its data does not come back: ${subject.name} ${problem}. The claim ${outcome}${other}`],
  };
}

/** A StatefulSet or a GitOps tool creates a deleted claim again at once, with an empty volume. That claim gets the old files. */
export async function planRefill(api: UndoApi, { subject, earlier, present }: Candidate): Promise<Steps | undefined> {
  const last = earlier.deletion?.last;
  if (present === undefined || last === undefined || groupKind(last) !== 'PersistentVolumeClaim') return undefined;
  // An earlier undo has filled the claim, and what is left in the trash is another copy of the same files.
  if (isTrashId(backupNamedBy(present as PersistentVolumeClaim))) return undefined;
  const backup = await trashedFilesOf(api.backups, last as PersistentVolumeClaim);
  if (backup === undefined) return undefined;

  const claims = await api.backups!.restoreInPlace(backup, true);
  const note = `was created again. Its pods stop, the present files of ${claims.join(', ')} go into the trash, and it gets those of ${describeBackup(backup)}`;
  return {
    steps: [{ subject, old: present, present, wanted: present, backup, isRefill: true }],
    notes: [`${subject.name}: ${note}`],
  };
}
