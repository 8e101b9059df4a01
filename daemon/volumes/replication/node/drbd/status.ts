// Reads the state of DRBD's devices from the kernel.
import { existsSync, readFileSync } from 'node:fs';
import { argv } from '../../../../lib/argv.ts';
import type { DeviceState, DiskState } from '../../rules/device-state.ts';
import { drbdsetup } from './programs.ts';

export interface DeviceStatus {
  readonly state: DeviceState;
  /** From 0 to 100, during a resync. */
  readonly syncedPercent: number | undefined;
  /** From 0 to 100, while the copies are compared. */
  readonly verifiedPercent: number | undefined;
  /** What the next resync would send, or what a comparison has found to differ. */
  readonly outOfSyncBytes: number;
  /** The volume's requests that have not completed, and how many requests the disk and the peer are busy with. */
  readonly requests: { readonly open: number; readonly onDiskOrPeer: number };
  /** What the disk has read and written since it was attached. */
  readonly transferredBytes: number;
}

export const resourceName = (copyId: string): string => `balsa-${copyId}`;

export const isModuleLoaded = (): boolean => existsSync('/proc/drbd');

const connections: readonly (readonly [RegExp, DeviceState['connection']])[] = [
  [/^(StandAlone|Unconfigured)$/, 'StandAlone'],
  [/^(Connected|Verify[ST])$/, 'Connected'],
  [/Sync|BitMap|Ahead|Behind/, 'Syncing'],
];
const attachedDisks: readonly DiskState[] = ['Inconsistent', 'Outdated', 'Consistent', 'UpToDate'];
const diskState = (text: string | undefined): DiskState => attachedDisks.find((disk) => disk === text) ?? 'Diskless';

/** Finds a device in the text of /proc/drbd. */
export function parseStatus(text: string, minor: number): DeviceStatus | undefined {
  const entry = text.split(/^ *(?=\d+: cs:)/m).find((one) => one.startsWith(`${minor}: `));
  if (entry === undefined) return undefined;

  const field = (name: string): string[] => new RegExp(` ${name}: *(\\S+)`).exec(entry)?.[1]?.split('/') ?? [];
  const [kernelConnection = ''] = field('cs');
  const [role, peerRole] = field('ro');
  const [disk, peerDisk = 'DUnknown'] = field('ds');
  const connection = connections.find(([pattern]) => pattern.test(kernelConnection))?.[1] ?? 'Connecting';
  const number = (name: string): number => Number.parseFloat(field(name)[0] ?? '0');
  return {
    state: {
      role: role === 'Primary' ? role : 'Secondary',
      disk: diskState(disk),
      connection,
      peerRole: peerRole === 'Primary' || peerRole === 'Secondary' ? peerRole : 'Unknown',
      peerDisk: peerDisk === 'DUnknown' ? 'Unknown' : diskState(peerDisk),
      isSuspended: / ds:\S+ . s/.test(entry),
    },
    syncedPercent: connection === 'Syncing' ? number("sync'ed") : undefined,
    verifiedPercent: kernelConnection.startsWith('Verify') ? number('verified') : undefined,
    outOfSyncBytes: number('oos') * 1024,
    requests: { open: number('ap'), onDiskOrPeer: number('lo') + number('pe') },
    transferredBytes: (number('dr') + number('dw')) * 1024,
  };
}

/** Starts no program, and waits for no disk. */
export const readStatus = (minor: number): DeviceStatus | undefined =>
  isModuleLoaded() ? parseStatus(readFileSync('/proc/drbd', 'utf8'), minor) : undefined;

/** Balsa's resources in the kernel: the minor for each copy's ID. A resource that is half made has no minor. */
export async function listCopies(signal?: AbortSignal): Promise<Map<string, number | undefined>> {
  // drbdsetup would load the module.
  if (!isModuleLoaded()) return new Map();
  const text = await drbdsetup(argv`events2 --now all`, signal);
  const lines = text.matchAll(/^exists (?:resource|device) name:balsa-([0-9a-f]{8}) (?:volume:0 minor:(\d+))?/gm);
  return new Map([...lines].map(([, id = '', minor]) => [id, minor === undefined ? undefined : Number(minor)]));
}
