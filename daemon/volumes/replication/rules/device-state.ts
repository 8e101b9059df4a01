// What a node's kernel says of a DRBD device, reduced to the states that the arbiter tells apart.

/** `Consistent`: attached, but not yet compared with the peer. `Diskless` includes a failed disk. */
export type DiskState = 'Diskless' | 'Inconsistent' | 'Outdated' | 'Consistent' | 'UpToDate';

export interface DeviceState {
  readonly role: 'Primary' | 'Secondary';
  readonly disk: DiskState;
  /**
   * `StandAlone` makes no connection by itself, and `Connecting` does. `Syncing` covers a resync in either direction, from
   * the exchange of bitmaps on. An online verification counts as `Connected`.
   */
  readonly connection: 'StandAlone' | 'Connecting' | 'Syncing' | 'Connected';
  readonly peerRole: 'Primary' | 'Secondary' | 'Unknown';
  readonly peerDisk: DiskState | 'Unknown';
  /** The primary has lost its peer, and completes no write. */
  readonly isSuspended: boolean;
}

export const hasPeer = ({ connection }: DeviceState): boolean => connection === 'Connected' || connection === 'Syncing';
