// Finds the claims of running pods that are low on space, and says so in the pods' conditions. It walks no directory.

import { dirname } from 'node:path';
import { type FillingDisk, shortageOf } from '../../apimachinery/balsa/low-space.ts';
import {
  claimNameOf,
  lowOnSpaceType,
  type SpaceShortage,
  spaceShortages,
} from '../../apimachinery/balsa/pod-health-conditions.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { type FileSystemUsage, fileSystemUsage, statsTimeoutMs } from '../../host/file-system-usage.ts';
import type { FileSystems } from '../../host/file-systems.ts';
import { trashSpace } from '../../host/trash-space.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../lib/logger.ts';
import { backingOf } from '../../volumes/entries/node/index.ts';
import { uidOf } from '../container/labels.ts';
import type { PodState } from '../pods/pod-state.ts';
import type { MountedVolume, VolumeUsage } from './plugin.ts';

/**
 * Whose space a volume uses. A plain directory has none of its own, and a disk that fills is one problem, however many
 * volumes are on it. The eviction manager watches the node's disks.
 */
export type Space =
  { readonly of: 'volume' } | { readonly of: 'node' } | { readonly of: 'disk'; readonly path: string };

export interface SpaceWatchOptions {
  readonly pods: () => readonly { readonly state: Pick<PodState, 'pod' | 'volumes' | 'lowOnSpace'>; wake(): void }[];
  /** The figures of the volumes that have no `measure`, from their CSI drivers. */
  readonly driverUsage: () => Promise<readonly VolumeUsage[]>;
  readonly spaceOf: (volume: MountedVolume) => Promise<Space>;
  readonly measure?: (path: string) => Promise<FileSystemUsage>;
  readonly logger: Logger;
}

const filesAt = (path: string) => isolatedFiles(path, { timeoutMs: statsTimeoutMs });
const deviceOf = async (path: string): Promise<number> => (await filesAt(path).stat(path)).dev;

export async function spaceOf({ path, source = path, measure }: MountedVolume, disks: FileSystems): Promise<Space> {
  const isLocalPath = measure === 'local-path';
  if (isLocalPath && (await backingOf(source)) !== 'Directory') return { of: 'volume' };
  const [device, ...ofNode] = await Promise.all([path, disks.node, disks.images ?? disks.node].map(deviceOf));
  if (ofNode.includes(device!)) return { of: 'node' };
  return isLocalPath ? { of: 'disk', path: dirname(source) } : { of: 'volume' };
}

function isWritten({ spec }: Pod, { name, persistentVolumeClaim }: Volume, mounted: MountedVolume): boolean {
  if (mounted.readOnly || mounted.block || persistentVolumeClaim?.readOnly) return false;
  return [...spec.containers, ...(spec.initContainers ?? [])].some(({ volumeMounts }) =>
    volumeMounts?.some((mount) => mount.name === name && !mount.readOnly),
  );
}

export class SpaceWatch {
  readonly #options: Required<SpaceWatchOptions>;
  #disks = new Map<string, SpaceShortage | undefined>();
  readonly #lastSpaces = new WeakMap<MountedVolume, Space>();

  constructor(options: SpaceWatchOptions) {
    this.#options = { measure: (path) => fileSystemUsage(path, filesAt(path)), ...options };
  }

  /** The disks that hold only volumes and are low on space, by their directory of volumes. */
  get fillingDisks(): FillingDisk[] {
    return [...this.#disks].flatMap(([path, shortage]) =>
      shortage ? [{ path, lacksInodes: shortage.endsWith('Inodes'), evictsPods: false }] : [],
    );
  }

  /** A volume or disk that cannot be measured now keeps its state. */
  async check(): Promise<void> {
    const { pods, driverUsage, spaceOf, measure, logger } = this.#options;
    const disks = new Set<string>();
    const unmeasured = (err: unknown): void => logger.debug({ err }, 'cannot measure the space of a volume');
    let ofDrivers: Promise<readonly VolumeUsage[]> | undefined;

    const usageOf = async (pod: Pod, name: string, mounted: MountedVolume) => {
      if (mounted.measure === undefined) {
        ofDrivers ??= driverUsage();
        return (await ofDrivers).find(({ podUid, volume }) => podUid === uidOf(pod) && volume === name);
      }
      const space = (await spaceOf(mounted).catch(unmeasured)) ?? this.#lastSpaces.get(mounted);
      if (space === undefined) return undefined;
      this.#lastSpaces.set(mounted, space);
      if (space.of === 'disk') disks.add(space.path);
      return space.of === 'volume' ? measure(mounted.path) : {};
    };

    const checks = pods().flatMap((worker) => {
      const { pod, volumes } = worker.state;
      return (pod.spec.volumes ?? []).flatMap((volume) => {
        const mounted = volumes?.get(volume.name);
        if (claimNameOf(pod, volume) === undefined || mounted === undefined || !isWritten(pod, volume, mounted))
          return [];
        return usageOf(pod, volume.name, mounted).then((usage) => {
          if (usage !== undefined && updateCondition(worker.state, volume.name, usage)) worker.wake();
        }, unmeasured);
      });
    });
    await Promise.all(checks);

    const before = this.#disks;
    const ofDisks = [...disks].sort().map(async (path) => {
      const usage = await measure(path).catch(unmeasured);
      if (usage === undefined) return [path, before.get(path)] as const;
      const availableBytes = usage.availableBytes + trashSpace().bytesIn([path]);
      return [path, shortageOf({ ...usage, availableBytes }, before.get(path))] as const;
    });
    this.#disks = new Map(await Promise.all(ofDisks));
  }
}

/** Returns whether the condition has changed. It has no figures, or the pod would be written at every check. */
function updateCondition(
  state: Pick<PodState, 'lowOnSpace'>,
  volume: string,
  usage: Partial<FileSystemUsage>,
): boolean {
  const type = lowOnSpaceType(volume);
  const before = findCondition(state.lowOnSpace, type)?.reason as SpaceShortage | undefined;
  const reason = shortageOf(usage, before);
  if (reason === before) return false;

  state.lowOnSpace = state.lowOnSpace.filter((condition) => condition.type !== type);
  if (reason === undefined) return true;
  const message = `volume ${volume} ${spaceShortages[reason]}`;
  const lastTransitionTime = formatTime(new Date());
  state.lowOnSpace = [...state.lowOnSpace, { type, status: 'True', reason, message, lastTransitionTime }];
  return true;
}
