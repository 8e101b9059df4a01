import type { Snapshot } from '../../proto/generated/balsa/control/v1/control.ts';
import type { SnapshotFile } from './snapshot-directory.ts';

/** A snapshot as the control API and `balsactl -o json` describe it. */
export const snapshotMessage = ({ path, size, takenAt, damage }: SnapshotFile): Snapshot => ({
  path,
  size: BigInt(size),
  takenUnixSeconds: BigInt(Math.floor(takenAt.getTime() / 1000)),
  ...(damage !== undefined && { damage }),
});
