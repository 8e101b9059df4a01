// Growth goes from the bottom up: the primary's file, the peer's file, the DRBD device, and last the file system.
// disk/growth.ts takes the first step and the last, as for any file-backed volume.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { imageBytesFor } from '../../directories/rules/image-size.ts';
import { bytesOf, growRequestAnnotation, mayGrow, sizeNotApplied, sizeOf } from '../../directories/rules/size.ts';
import { isSecondCopyOverdue } from '../rules/departure.ts';
import { reportOf } from '../rules/report.ts';
import { isLeftBehind } from '../rules/transitions.ts';
import type { Findings } from './node-context.ts';

const orderedBytes = ({ metadata }: PersistentVolume): number => bytesOf(metadata.annotations?.[growRequestAnnotation]);

export const needsGrowth = (volume: PersistentVolume): boolean =>
  mayGrow(volume) && (orderedBytes(volume) > sizeOf(volume) || volume.status?.reason === sizeNotApplied);

/** The length of the peer's file, or 0. The limit keeps a peer from filling this node's disk by its report. */
export function peerImageBytes({ volume, peer }: Pick<Findings, 'volume' | 'peer'>): number {
  // A volume that was full when it was copied has up to 15% and 2 MiB more than its size.
  const limit = imageBytesFor(Math.max(sizeOf(volume), orderedBytes(volume)) * 1.15 + 4 * 2 ** 20);
  return Math.min((peer && reportOf(volume, peer).imageBytes) ?? 0, limit);
}

/** Whether the primary's device is smaller than its file, and can grow without a resync. */
export async function canGrowDevice(findings: Findings): Promise<boolean> {
  const { volume, record, peer, copy, disk, status } = findings;
  if (disk === undefined || status === undefined || (await copy.device.sizeBytes()) >= disk.imageBytes) return false;
  const hasPeerGrown = peerImageBytes(findings) >= disk.imageBytes;
  if (status.state.connection === 'StandAlone') {
    // A smaller copy can never connect again, and its disk may lack the space to grow. So the growth waits for a copy
    // that is only away, until the leader replaces it or gives up on it.
    const mayLeaveBehind = peer?.state !== 'Outdated' || hasPeerGrown || isSecondCopyOverdue(volume, record);
    return isLeftBehind(peer) && mayLeaveBehind;
  }

  const isIdle = status.state.connection === 'Connected' && status.verifiedPercent === undefined;
  return isIdle && hasPeerGrown;
}
