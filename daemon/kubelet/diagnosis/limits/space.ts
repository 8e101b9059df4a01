// The file systems that a container writes to, and whether one is out of space or inodes.
import { dirname } from 'node:path';
import type { Diagnosis } from '../../../apimachinery/balsa/pod-diagnosis.ts';
import type { Container, Pod, Volume } from '../../../apimachinery/types/core-v1.ts';
import { type FileSystemUsage, fileSystemUsage } from '../../../host/file-system-usage.ts';
import { mountOf, mountPoints } from '../../../host/mount-table.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { ifHung, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { MountedVolume } from '../../volumes/plugin.ts';

/** The container's restart waits this long for a share that hangs. */
const statfsTimeoutMs = 2000;
const maxVolumes = 32;
/** A large write fails while a little is still free. */
const maxRestBytes = 16 << 20;

/** A place that a pod writes to. */
export interface Place {
  /** `memory` is an emptyDir with that medium. `node-disk` has the other emptyDirs, and the containers' own files. */
  readonly kind: 'memory' | 'shm' | 'node-disk' | 'volume';
  /** Such as `volume cache`. */
  readonly title: string;
  readonly field: string;
  /** On the host. */
  readonly path: string;
  /** False if only other containers of the pod write there. */
  readonly isWritten: boolean;
}

export type MeasuredPlace = Place & FileSystemUsage;

export const isInMemory = ({ kind }: Place): boolean => kind === 'memory' || kind === 'shm';

export const sizeText = (bytes: number): string =>
  bytes < 1 << 20 ? `${Math.round(bytes / 1024)}Ki` : `${Math.round(bytes / 2 ** 20)}Mi`;

function kindOf({ emptyDir }: Volume): Place['kind'] {
  if (emptyDir?.medium === 'Memory') return 'memory';
  return emptyDir !== undefined && !emptyDir.medium ? 'node-disk' : 'volume';
}

export function volumePlaces(
  { spec }: Pod,
  container: Container,
  mounted: ReadonlyMap<string, MountedVolume> | undefined,
): Place[] {
  const places = (spec.volumes ?? []).flatMap((volume, index): Place[] => {
    const { name, ...sources } = volume;
    const found = mounted?.get(name);
    if (found === undefined || found.readOnly || found.block || found.image) return [];
    // A socket, a device or /sys is no place for data, and may look full.
    if (volume.hostPath && /^\/(dev|proc|sys)(\/|$)/.test(volume.hostPath.path)) return [];
    const kind = kindOf(volume);
    const isWritten = container.volumeMounts?.some((mount) => mount.name === name && !mount.readOnly) === true;
    if (!isWritten && kind !== 'memory') return [];

    const field = `spec.volumes[${index}].${Object.keys(sources)[0]}`;
    // A container may have mounted a share on its emptyDir.
    const path = kind === 'node-disk' ? dirname(found.path) : found.path;
    return [{ kind, title: `volume ${name}`, field, path, isWritten }];
  });
  return places.slice(0, maxVolumes);
}

/** Where the runtime has mounted the /dev/shm that a sandbox's containers share. With hostIPC there is no such mount. */
export async function findSharedMemory(sandboxId: string): Promise<string | undefined> {
  const mounts = await mountPoints();
  return mounts.find(({ type, path }) => type === 'tmpfs' && path.endsWith('/shm') && path.includes(sandboxId))?.path;
}

export function sharedMemoryPlace(path: string, { volumeMounts = [] }: Container): Place {
  const isReplaced = volumeMounts.some(({ mountPath }) => /^\/dev(\/shm)?\/?$/.test(mountPath));
  return { kind: 'shm', title: '/dev/shm', field: 'volumeMounts', path, isWritten: !isReplaced };
}

/** The places that have figures. One that hangs, or has gone, is left out. */
export async function measure(places: readonly Place[], isExposed: boolean): Promise<MeasuredPlace[]> {
  const measured = places.map(async (place) => {
    const mayHang = place.kind === 'volume' || (place.kind === 'memory' && isExposed);
    const files = mayHang ? isolatedFiles(place.path, { timeoutMs: statfsTimeoutMs }) : undefined;
    const usage = await fileSystemUsage(place.path, files).catch(ifHung(undefined)).catch(ifUnusable);
    if (usage === undefined) return [];
    // A read-only image, such as the root of an immutable host, has no free block.
    const mount = place.kind === 'volume' && shortageOf(usage) ? await mountOf(place.path) : undefined;
    return mount?.options.split(',').includes('ro') ? [] : [{ ...place, ...usage }];
  });
  return (await Promise.all(measured)).flat();
}

/** A share that has lost its server fails with one of these. The volume's own checks report that. */
function ifUnusable(error: NodeJS.ErrnoException): undefined {
  if (['EIO', 'ESTALE', 'ENOTCONN', 'EHOSTDOWN', 'EACCES'].includes(error.code ?? '')) return undefined;
  return ifMissing(undefined)(error);
}

/** A file system that does not count blocks or inodes reports 0 of 0. */
function shortageOf({ capacityBytes, availableBytes, inodes, inodesFree }: FileSystemUsage): string | undefined {
  if (availableBytes < Math.min(capacityBytes / 100, maxRestBytes)) return 'is full';
  return inodes > 0 && inodesFree === 0 ? 'has no inodes left for new files' : undefined;
}

/** Only the pod's own file systems get figures. The others may hold the files of other namespaces. */
function diagnosisOfFull(place: MeasuredPlace, shortage: string): Diagnosis {
  const { kind, title, field, capacityBytes } = place;
  switch (kind) {
    case 'memory':
      return {
        reason: 'VolumeFull',
        field,
        finding: `${title}, an emptyDir of ${sizeText(capacityBytes)} in memory, ${shortage}`,
        remedy: 'raise its sizeLimit and the memory limit, or write less; its files stay until the pod is deleted',
      };
    case 'shm':
      return {
        reason: 'SharedMemoryFull',
        field,
        finding: `/dev/shm, which has ${sizeText(capacityBytes)}, ${shortage}`,
        remedy: 'mount an emptyDir with the medium Memory at /dev/shm',
      };
    case 'node-disk':
      return {
        reason: 'NodeDiskFull',
        field,
        finding: `the node's disk, which holds ${title}, ${shortage}`,
        remedy: "free or enlarge the node's disk",
      };
    case 'volume':
      return {
        reason: 'VolumeFull',
        field,
        finding: `the file system of ${title} ${shortage}`,
        remedy: 'delete files in the volume, or enlarge the volume or the disk that holds it',
      };
  }
}

export function diagnoseSpace(places: readonly MeasuredPlace[]): Diagnosis | undefined {
  for (const place of places) {
    const shortage = place.isWritten ? shortageOf(place) : undefined;
    if (shortage !== undefined) return diagnosisOfFull(place, shortage);
  }
  return undefined;
}
