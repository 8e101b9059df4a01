import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { isMissing, type LocalPath, localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { describeOperation, operationOf, outcomesOf } from '../../daemon/volumes/operations/rules/operation.ts';
import { apiOf } from '../client/api-client.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { formatBytes, formatColumns } from '../output/columns.ts';

export interface MissingVolume extends LocalPath {
  readonly claim: string;
  readonly message: string;
  /** A user has ordered its restore already. */
  readonly isRecovering: boolean;
}

/** The volume's node writes it. */
const maxMessageLength = 4096;

/** A sentence on the volume's last restore, if that has failed. */
export function failedRestoreOf(volume: PersistentVolume): string | undefined {
  const { error } = outcomesOf(volume).find(({ type }) => type === 'Restore' || type === 'Adopt') ?? {};
  return error && `The last restore failed: ${error}`;
}

function messageOf(volume: PersistentVolume): string {
  const operation = operationOf(volume);
  if (operation === undefined || operation.type === 'Backup' || operation.step === 'Undo')
    return [volume.status?.message?.slice(0, maxMessageLength) ?? '', failedRestoreOf(volume) ?? []].flat().join('. ');
  const { progress, waitingFor, target } = operation;
  const done = progress?.totalBytes
    ? `, ${formatBytes(progress.doneBytes)} of ${formatBytes(progress.totalBytes)}`
    : '';
  return `the volume ${describeOperation(operation)} on node ${target.node}${done}${waitingFor ? ` (waiting: ${waitingFor})` : ''}`;
}

const isLost = (volume: PersistentVolume): boolean => isMissing(volume) || operationOf(volume)?.isRecovery === true;

/** The local-path volumes that their nodes do not find, or that are being recovered; none for a user who may not list volumes. */
export async function missingVolumes(client: ControlClient): Promise<MissingVolume[]> {
  const volumes = (await unlessForbidden(apiOf(client).items(resources.persistentvolumes))) ?? [];
  return volumes.filter(isLost).map((volume) => ({
    ...localPathOf(volume)!,
    claim: `${volume.spec.claimRef?.namespace}/${volume.spec.claimRef?.name}`,
    message: messageOf(volume),
    isRecovering: operationOf(volume)?.isRecovery === true,
  }));
}

export function printMissingVolumes(volumes: readonly MissingVolume[]): string {
  const rows = volumes.map(({ volume, claim, message }) => [volume, claim, message]);
  return rows.length === 0
    ? ''
    : `\nVolumes: ${rows.length} missing\n${formatColumns(['volume', 'claim', 'message'], rows)}`;
}
