// Two DRBD 8.4 devices with protocol C and the fencing policy resource-and-stonith, after the kernel's drbd_state.c and
// drbd_receiver.c. Each function changes the pair in place.
import { type DeviceState, type DiskState, hasPeer } from '../../../daemon/volumes/replication/rules/device-state.ts';

export type Side = 0 | 1;
export const sides: readonly Side[] = [0, 1];
export const otherSide = (side: Side): Side => (side === 0 ? 1 : 0);

type Device = { -readonly [field in keyof DeviceState]: DeviceState[field] } & { discardsOwnData: boolean };

/** What survives a power cut. */
export interface Disk {
  /** The truth, which neither DRBD nor Balsa can see. */
  hasEveryWrite: boolean;
  attachesAs: DiskState;
  /** It has begun a new generation of data since the last resync. */
  hasNewUuid: boolean;
  isCrashedPrimary: boolean;
}

export interface Pair {
  devices: [Device | undefined, Device | undefined];
  disks: [Disk, Disk];
  /** False once the connection is lost, which each device notices in its own time. */
  isLinked: boolean;
}

export const emptyDisk = (): Disk => ({
  hasEveryWrite: false,
  attachesAs: 'Inconsistent',
  hasNewUuid: false,
  isCrashedPrimary: false,
});

const isKnownBehind = (disk: Device['peerDisk']): boolean => disk === 'Inconsistent' || disk === 'Outdated';

function change(pair: Pair, side: Side, fields: Partial<Device>): void {
  const device = Object.assign(pair.devices[side]!, fields);
  if (pair.isLinked) Object.assign(pair.devices[otherSide(side)]!, { peerRole: device.role, peerDisk: device.disk });
  if (device.disk === 'Diskless') return;
  pair.disks[side].attachesAs =
    device.disk === 'UpToDate' && !isKnownBehind(device.peerDisk) ? 'Consistent' : device.disk;
}

export function attach(pair: Pair, side: Side): void {
  const disk = pair.disks[side].attachesAs;
  pair.devices[side] ??= {
    role: 'Secondary',
    disk,
    connection: 'StandAlone',
    peerRole: 'Unknown',
    peerDisk: disk === 'UpToDate' ? 'Outdated' : 'Unknown',
    isSuspended: false,
    discardsOwnData: false,
  };
}

export function connect(pair: Pair, side: Side, discardsOwnData: boolean): void {
  if (pair.devices[side]?.connection === 'StandAlone')
    change(pair, side, { connection: 'Connecting', discardsOwnData });
}

/** A primary suspends its writes, unless it knows that the peer was behind anyway. */
export function losePeer(pair: Pair, side: Side, connection: 'StandAlone' | 'Connecting'): void {
  const device = pair.devices[side]!;
  const peerDisk = isKnownBehind(device.peerDisk) ? device.peerDisk : 'Unknown';
  const isSuspended = device.isSuspended || (hasPeer(device) && device.role === 'Primary' && peerDisk === 'Unknown');
  pair.isLinked = false;
  change(pair, side, { connection, peerRole: 'Unknown', peerDisk, isSuspended, discardsOwnData: false });
}

export function promote(pair: Pair, side: Side, isForced: boolean): void {
  const device = pair.devices[side]!;
  if (hasPeer(device)) {
    const hasData = device.disk === 'UpToDate' || device.peerDisk === 'UpToDate';
    if (pair.isLinked && device.peerRole === 'Secondary' && hasData) change(pair, side, { role: 'Primary' });
    return;
  }
  const isAllowed = isForced
    ? device.disk !== 'Diskless'
    : device.disk === 'UpToDate' && isKnownBehind(device.peerDisk);
  if (!isAllowed) return;
  change(pair, side, { role: 'Primary', disk: 'UpToDate', peerDisk: 'Outdated' });
  pair.disks[side].hasNewUuid = true;
}

/** The unmount before it would hang on a suspended device. */
export function demote(pair: Pair, side: Side): void {
  if (!pair.devices[side]!.isSuspended) change(pair, side, { role: 'Secondary' });
}

export function resumeWrites(pair: Pair, side: Side): void {
  change(pair, side, { isSuspended: false });
  if (pair.devices[side]!.disk !== 'Diskless') pair.disks[side].hasNewUuid = true;
}

export function removeDevice(pair: Pair, side: Side): void {
  if (pair.devices[side]?.role === 'Primary') pair.disks[side].isCrashedPrimary = true;
  pair.devices[side] = undefined;
  pair.isLinked = false;
}

/** The failed disk's metadata does not learn of it. The disk works again at the next attach. */
export function failDisk(pair: Pair, side: Side): void {
  change(pair, side, { disk: 'Diskless' });
  if (!pair.isLinked) return;
  for (const device of pair.devices) device!.connection = 'Connected';
}

/** Compares the generations, as DRBD's handshake does. */
function sourceOfResync({ devices, disks }: Pair): Side | 'none' | 'refused' {
  const where = (test: (side: Side) => boolean) => sides.filter(test);
  if (devices.some((device) => device!.disk === 'Diskless')) return 'none';

  const consistent = where((side) => devices[side]!.disk !== 'Inconsistent');
  if (consistent.length < 2) return consistent[0] ?? 'none';

  const newer = where((side) => disks[side].hasNewUuid);
  if (newer.length < 2) return newer[0] ?? where((side) => disks[side].isCrashedPrimary).at(-1) ?? 'none';

  const keeping = where((side) => !devices[side]!.discardsOwnData);
  return keeping.length === 1 ? keeping[0]! : 'refused';
}

/** A primary without a disk accepts only the generation that it has served. */
function refusesOtherGeneration({ devices, disks }: Pair, side: Side): boolean {
  const { role, disk } = devices[side]!;
  return role === 'Primary' && disk === 'Diskless' && disks.some(({ hasNewUuid }) => hasNewUuid);
}

/** Two connecting devices meet. If only one is among `completing`, the connection breaks before the other knows. */
export function handshake(pair: Pair, completing: readonly Side[]): void {
  const before = pair.devices.map((device) => ({ ...device! }));
  const source = sourceOfResync(pair);
  const target = typeof source === 'number' ? otherSide(source) : undefined;
  const isRefused =
    source === 'refused' ||
    before.every(({ role }) => role === 'Primary') ||
    (target !== undefined && before[target]!.role === 'Primary') ||
    sides.some((side) => refusesOtherGeneration(pair, side));

  const diskAfter = (side: Side): DiskState => {
    if (side === target) return 'Inconsistent';
    return before[side]!.disk === 'Consistent' ? 'UpToDate' : before[side]!.disk;
  };
  for (const side of completing) {
    if (isRefused) losePeer(pair, side, 'StandAlone');
    else
      change(pair, side, {
        connection: target === undefined ? 'Connected' : 'Syncing',
        disk: diskAfter(side),
        peerRole: before[otherSide(side)]!.role,
        peerDisk: diskAfter(otherSide(side)),
        isSuspended: false,
        discardsOwnData: false,
      });
  }
  pair.isLinked = !isRefused && completing.length === 2;
  if (pair.isLinked && target !== undefined) pair.disks[target].hasEveryWrite = false;
}

/** The target is the first to know that a resync has ended. */
export function finishResync(pair: Pair, target: Side, doesSourceLearn: boolean): void {
  const source = otherSide(target);
  pair.disks[target].hasEveryWrite = pair.disks[source].hasEveryWrite;
  pair.isLinked = doesSourceLearn;
  for (const side of doesSourceLearn ? [target, source] : [target]) {
    change(pair, side, { connection: 'Connected', disk: 'UpToDate' });
    Object.assign(pair.disks[side], { hasNewUuid: false, isCrashedPrimary: false });
  }
}

/** The disks that a write reaches before this side acknowledges it. None if it acknowledges nothing now. */
export function disksWrittenBy({ devices, isLinked }: Pair, side: Side): Side[] {
  const device = devices[side];
  if (device?.role !== 'Primary' || device.isSuspended) return [];
  const waitsForPeer = hasPeer(device) && device.peerDisk === 'UpToDate';
  if (waitsForPeer && !isLinked) return [];
  return (waitsForPeer ? sides : [side]).filter((one) => devices[one]!.disk === 'UpToDate');
}

export function acknowledgeWrite(pair: Pair, side: Side): void {
  const [first, second] = disksWrittenBy(pair, side);
  if (first === undefined || second !== undefined) return;
  pair.disks[first].hasNewUuid = true;
  pair.disks[otherSide(first)].hasEveryWrite = false;
}
