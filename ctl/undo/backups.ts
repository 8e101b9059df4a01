// The last backup of a deleted claim's volume. A claim that names it as its data source has those files before its first pod starts.
import { credentials, status } from '@grpc/grpc-js';
import type { PersistentVolumeClaim } from '../../daemon/apimachinery/types/core-v1.ts';
import { backupNamedBy, backupSource, sourceBackupAnnotation } from '../../daemon/local-path/rules/operation.ts';
import { groupRestoreCommand, groupSizeOf, lastOfCompleteGroup } from '../../daemon/restic/backup-groups.ts';
import {
  BackupsClient,
  type ListBackupsResponse,
  type VolumeBackup,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { call } from '../client/call.ts';
import { hasCode, messageOf } from '../client/errors.ts';
import { ageOf, newestOwn, shortIdOf } from '../volumes/backups.ts';
import type { UndoBackups } from './api.ts';

export function undoBackups(control: ControlClient): UndoBackups {
  // The channel has its own credentials, and closes with `control`.
  const client = new BackupsClient('', credentials.createSsl(), { channelOverride: control.getChannel() });
  /** The claims of a namespace share a listing that is in flight. */
  const listings = new Map<string, Promise<VolumeBackup[]>>();
  const list = async (namespace: string, claim: string): Promise<VolumeBackup[]> =>
    (await call<ListBackupsResponse>((done) => client.list({ namespace, claim, ifConfigured: true }, done))).backups;
  return {
    list(namespace, claim) {
      const listing = listings.get(namespace) ?? list(namespace, '').finally(() => listings.delete(namespace));
      listings.set(namespace, listing);
      return listing
        .catch((error) => (hasCode(error, status.PERMISSION_DENIED) ? list(namespace, claim) : Promise.reject(error)))
        .catch((error: unknown) => {
          // compat(0.2.0)
          if (hasCode(error, status.UNIMPLEMENTED, status.PERMISSION_DENIED)) return [];
          throw new Error(
            `cannot list the backups: ${messageOf(error)}. To go on with empty volumes: balsactl undo with --no-backup`,
          );
        });
    },
    async grant({ namespace, id }) {
      await call((done) => client.grant({ namespace, backup: id }, done));
    },
  };
}

const isForeign = (origin: string): boolean => origin === 'earlier namespace' || origin === 'other cluster';

/** The shortest ID that the provisioner takes. */
const minIdLength = 8;

/**
 * The volume's newest backup, or else the one that it was filled from. An administrator also sees the backups of earlier namespaces
 * of that name, and the claim's user may have written any volume and any ID into it.
 */
export async function lastBackupOf(backups: UndoBackups | undefined, claim: PersistentVolumeClaim) {
  const { namespace = '', name = '' } = claim.metadata;
  const all = (await backups?.list(namespace, name)) ?? [];
  const source = backupNamedBy(claim) ?? '';
  const { volumeName } = claim.spec;
  const hadVolume = claim.status?.phase === 'Bound' || volumeName === `pvc-${claim.metadata.uid}`;
  const ofVolume = all.filter(({ volume, origin }) => volume === volumeName && (hadVolume || !isForeign(origin)));
  const newest = newestOwn(ofVolume);
  if (newest !== undefined) return lastOfCompleteGroup(all, newest);
  return all.find(({ id }) => source.length >= minIdLength && id.startsWith(source));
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
  `backup ${shortIdOf(backup)}, which is ${ageOf(backup)} old (${[backup.consistency, backup.doubt].filter(Boolean).join('; ')})`;

/** Undo fills only deleted claims from backups, so a pod's other claims may have later files. */
export function groupNotesOn(backup: VolumeBackup): string[] {
  if (groupSizeOf(backup) === 1) return [];
  return [
    `it was backed up together with other claims. If one of those still has later files, a database can be damaged. To restore them together: ${groupRestoreCommand(backup)}`,
  ];
}
