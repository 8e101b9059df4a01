// The last files of a deleted claim's volume, in the trash or in a backup. A claim that names them as its data source has
// them before its first pod starts.

import type { PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { selectedNode } from '../../daemon/apimachinery/volume-match.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { pollUntil } from '../../daemon/lib/retry.ts';
import {
  consistentAlternativeTo,
  groupRestoreCommand,
  groupSizeOf,
  lastOfCompleteGroup,
} from '../../daemon/volumes/backups/restic/backup-groups.ts';
import {
  backupNamedBy,
  backupSource,
  sourceBackupAnnotation,
} from '../../daemon/volumes/operations/rules/operation.ts';
import type { VolumeBackup } from '../../proto/generated/balsa/control/v1/backups.ts';
import { BackupsService } from '../../proto/generated/balsa/control/v1/backups.ts';
import { VolumeOperation, VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { apiOf } from '../client/api-client.ts';
import { clientBeside } from '../client/connection.ts';
import { isForbidden, isNotFound } from '../client/errors.ts';
import type { ControlClient, VolumesClient } from '../client/services.ts';
import { ageOf, newestOwn, shortIdOf } from '../volumes/backups.ts';
import { describeStep, readOperation } from '../volumes/follow.ts';
import { followRestore, moveToTrashNode } from '../volumes/restore-outcome.ts';
import { callRestore, isDeleted } from '../volumes/restore-requests.ts';
import { trashOf } from '../volumes/trash.ts';
import type { UndoBackups } from './api.ts';

type Listing<T> = (namespace: string, claim: string) => Promise<T>;

/** The claims of a namespace share a listing that is in flight. A user who may not list them all gets the claim's own. */
function shared<T>(list: Listing<T>): Listing<T> {
  const listings = new Map<string, Promise<T>>();
  return (namespace, claim) => {
    const listing = listings.get(namespace) ?? list(namespace, '').finally(() => listings.delete(namespace));
    listings.set(namespace, listing);
    return listing.catch((error: unknown) => (isForbidden(error) ? list(namespace, claim) : Promise.reject(error)));
  };
}

const fillWait = { intervalMs: 100, timeoutMs: 120_000 };

async function untilFilled(control: ControlClient, volumes: VolumesClient, { namespace, claim }: VolumeBackup) {
  const findObstacle = async (): Promise<string | undefined> => {
    const { spec } = await apiOf(control).get(resources.persistentvolumeclaims, { namespace, name: claim });
    if (!spec.volumeName) return 'the claim has no volume yet';
    // A new volume's restore ends only by succeeding, or with its claim.
    return readOperation(volumes, VolumeOperation.create({ namespace, claim })).then(
      (operation) =>
        operation.type !== 'Restore' || operation.step === 'CleanUp' ? undefined : describeStep(operation),
      (error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)),
    );
  };
  const obstacle = await pollUntil(findObstacle, { ...fillWait, isDone: (found) => found === undefined });
  if (obstacle !== undefined)
    throw new Error(`its files have not come back yet (${obstacle}): see balsactl why pvc/${claim} -n ${namespace}`);
}

export function undoBackups(control: ControlClient): UndoBackups {
  const client = clientBeside(control, BackupsService);
  const volumes = clientBeside(control, VolumesService);
  const list = shared(
    async (namespace, claim) => (await client.list({ namespace, claim, ifConfigured: true })).backups,
  );
  return {
    trash: shared((namespace, claim) => trashOf(client, namespace, claim)),
    untilFilled: (entry) => untilFilled(control, volumes, entry),
    async restoreInPlace({ namespace, claim, id }, isDryRun) {
      const request = { namespace, groupOf: claim, backup: id };
      const review = await callRestore(client, { ...request, dryRun: true });
      const { members } = review;
      if (!isDryRun) await moveToTrashNode(volumes, review);
      const claimUids = members.map(({ claimUid }) => claimUid);
      const ordered = isDryRun ? [] : (await callRestore(client, { ...request, claimUids })).members;
      for (const member of ordered.filter((member) => !isDeleted(member))) {
        const { hasFailed, text } = await followRestore(volumes, member);
        if (hasFailed) throw new Error(text);
      }
      return members.filter((member) => !isDeleted(member)).map(({ backup }) => backup!.claim);
    },
    list(namespace, claim) {
      return list(namespace, claim).catch((error: unknown) => {
        if (isForbidden(error)) return [];
        throw new Error(
          `cannot list the backups: ${errorMessage(error)}. To go on with empty volumes: balsactl undo with --no-backup`,
        );
      });
    },
    async grant({ namespace, id }) {
      await client.grant({ namespace, backup: id });
    },
  };
}

const isForeign = (origin: string): boolean => origin !== '' && origin !== 'deleted claim';

/** An administrator also sees the files of earlier namespaces of that name, and the claim's user may have named any volume. */
function isOfClaim({ metadata, spec, status }: PersistentVolumeClaim, { volume, origin }: VolumeBackup): boolean {
  const hadVolume = status?.phase === 'Bound' || spec.volumeName === `pvc-${metadata.uid}`;
  return volume === spec.volumeName && (hadVolume || !isForeign(origin));
}

/** The files that the claim had at its deletion. Throws if they may be in a trash that is out of reach. */
export async function trashedFilesOf(backups: UndoBackups | undefined, claim: PersistentVolumeClaim) {
  const { namespace = '', name = '', annotations } = claim.metadata;
  const { entries = [], unavailable = [] } = (await backups?.trash(namespace, name)) ?? {};
  const node = annotations?.[selectedNode];
  const own = entries
    .filter((entry) => entry.trashCause === 'Deleted' && !entry.doubt && isOfClaim(claim, entry))
    .filter((entry) => entry.origin !== 'unverified' || entry.node === node);
  const hidden = unavailable.find((one) =>
    one.volume === '' ? one.node === node : one.volume === claim.spec.volumeName,
  );
  if (own.length === 0 && hidden !== undefined)
    throw new Error(
      `the files of the claim ${name} cannot come back now: ${hidden.reason}. Repeat this command later. If the node is lost, remove it first`,
    );
  return own.find((entry) => entry.node === node) ?? own[0];
}

/** The shortest ID that the provisioner takes. */
const minIdLength = 8;

/**
 * The volume's newest backup, or else the one that it was filled from. `needsChoice`: a database may be damaged in the
 * newest, and an earlier one is consistent.
 */
export async function lastBackupOf(
  backups: UndoBackups | undefined,
  claim: PersistentVolumeClaim,
): Promise<{ backup: VolumeBackup | undefined; needsChoice?: boolean }> {
  const { namespace = '', name = '' } = claim.metadata;
  const all = (await backups?.list(namespace, name)) ?? [];
  const source = backupNamedBy(claim) ?? '';
  const newest = newestOwn(all.filter((backup) => isOfClaim(claim, backup)));
  if (newest === undefined)
    return { backup: all.find(({ id }) => source.length >= minIdLength && id.startsWith(source)) };

  const backup = lastOfCompleteGroup(all, newest);
  return { backup, needsChoice: consistentAlternativeTo(all, backup) !== undefined };
}

/** Without `backup`, a claim that was filled from one asks for an empty volume. */
export function setSourceBackup(claim: PersistentVolumeClaim, backup: VolumeBackup | undefined): void {
  const { metadata, spec } = claim;
  delete metadata.annotations?.[sourceBackupAnnotation];
  if (backup === undefined) {
    if (backupNamedBy(claim) === undefined) return;
    delete spec.dataSourceRef;
    delete spec.dataSource;
  } else if (spec.dataSourceRef ?? spec.dataSource) {
    // A data source cannot change: the claim's manifest would be refused, and a tool that forces it would delete the claim.
    metadata.annotations = { ...metadata.annotations, [sourceBackupAnnotation]: backup.id };
  } else {
    spec.dataSourceRef = { ...backupSource, name: backup.id };
    spec.dataSource = { ...backupSource, name: backup.id };
  }
}

export const describeBackup = (backup: VolumeBackup): string =>
  backup.trashCause
    ? `the entry ${backup.id} of the trash, as they were at the deletion`
    : `backup ${shortIdOf(backup)}, which is ${ageOf(backup)} old (${[backup.consistency, backup.doubt].filter(Boolean).join('; ')})`;

/** Undo fills only deleted claims from backups, so a pod's other claims may have later files. */
export function groupNotesOn(backup: VolumeBackup): string[] {
  if (groupSizeOf(backup) === 1) return [];
  return [
    `it was backed up together with other claims. If one of those still has later files, a database can be damaged. To restore them together: ${groupRestoreCommand(backup)}`,
  ];
}
