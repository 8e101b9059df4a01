import { status } from '@grpc/grpc-js';
import { isMissing, type LocalPath, localPathOf } from '../../daemon/apimachinery/local-path.ts';
import type { PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { formatColumns } from '../output/columns.ts';
import { list } from './objects.ts';

export interface MissingVolume extends LocalPath {
  readonly claim: string;
  readonly message: string;
}

/** The local-path volumes that their nodes do not find; none for a user who may not list volumes. */
export async function missingVolumes(client: ControlClient): Promise<MissingVolume[]> {
  const volumes = await list<PersistentVolume>(client, { resource: 'persistentvolumes' }).catch((error) => {
    if (error.code === status.PERMISSION_DENIED) return [];
    throw error;
  });
  return volumes.filter(isMissing).map((volume) => ({
    ...localPathOf(volume)!,
    claim: `${volume.spec.claimRef?.namespace}/${volume.spec.claimRef?.name}`,
    message: volume.status?.message ?? '',
  }));
}

export function printMissingVolumes(volumes: readonly MissingVolume[]): string {
  const rows = volumes.map(({ volume, claim, message }) => [volume, claim, message]);
  return rows.length === 0
    ? ''
    : `\nVolumes: ${rows.length} missing\n${formatColumns(['volume', 'claim', 'message'], rows)}`;
}
