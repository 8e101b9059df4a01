// CSI mounts have upstream's layout, except that block volumes use the same paths as others.
import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { replaceFileAsync } from '../../lib/replace-file.ts';
import { type KubeletPaths, podsDirectory, volumesDirectory } from '../paths.ts';

/** The file beside each CSI mount, with which a later kubelet can unmount it. The names are upstream's. */
export interface VolumeData {
  readonly driverName: string;
  readonly volumeHandle: string;
  /** `Persistent` or `Ephemeral`; absent where a volume is staged. */
  readonly volumeLifecycleMode?: string;
  readonly specVolID?: string;
  readonly nodeName?: string;
  readonly attachmentID?: string;
  /** Balsa's own. `begun` from before NodePublishVolume until the files have the pod's `fsGroup`. Absent until the driver is asked. */
  readonly publication?: 'begun' | 'done' | undefined;
}

/** Data of a volume and the directory that its file is in. */
export interface KeptVolume {
  readonly directory: string;
  readonly data: VolumeData;
}

export interface VolumeRecords {
  readonly whole: readonly KeptVolume[];
  /** The directories of those that name no volume. */
  readonly damaged: readonly string[];
}

const fileName = 'vol_data.json';
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export const pluginName = 'kubernetes.io/csi';
export const pluginsDirectory = (paths: KubeletPaths): string => join(paths.root, 'plugins');
export const registryDirectory = (paths: KubeletPaths): string => join(paths.root, 'plugins_registry');

/** Where a volume is mounted once for all pods of the node. */
export const stagingPath = (paths: KubeletPaths, driver: string, handle: string): string =>
  join(pluginsDirectory(paths), pluginName, driver, sha256(handle), 'globalmount');

/** Returns the volume handle of a pod's inline CSI volume. */
export const inlineHandle = (podUid: string, volume: string): string => `csi-${sha256(`${podUid}${volume}`)}`;

async function entries(directory: string): Promise<string[]> {
  try {
    return (await readdir(directory)).map((name) => join(directory, name));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return [];
    throw error;
  }
}

class DamagedRecordError extends Error {}

/** For `catch`: a damaged record returns `fallback`; any other error is thrown again. */
export const ifDamaged =
  <T>(fallback: T) =>
  (error: unknown): T => {
    if (error instanceof DamagedRecordError) return fallback;
    throw error;
  };

export async function readVolumeData(directory: string): Promise<VolumeData | undefined> {
  const file = join(directory, fileName);
  try {
    const data = JSON.parse(await readFile(file, 'utf8')) as VolumeData | null;
    if (typeof data?.driverName === 'string' && typeof data.volumeHandle === 'string') return data;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new DamagedRecordError(`${file} is damaged: unmount the volume beside it, then remove the file`);
}

/** Also removes the draft that a crash may have left, which would keep the directory from being removed. */
export async function removeVolumeData(directory: string): Promise<void> {
  for (const name of [`${fileName}.new`, fileName]) await rm(join(directory, name), { force: true });
}

export async function writeVolumeData(directory: string, data: VolumeData): Promise<void> {
  await replaceFileAsync(join(directory, fileName), JSON.stringify(data), 0o644, { directoryMode: 0o750 });
}

/** Writes a record again if it is damaged. */
export async function repairVolumeData(directory: string, data: VolumeData): Promise<void> {
  if ((await readVolumeData(directory).catch(ifDamaged(null))) === null) await writeVolumeData(directory, data);
}

async function keptIn(directories: readonly string[]): Promise<VolumeRecords> {
  const all = await Promise.all(
    directories.map(async (directory) => ({ directory, data: await readVolumeData(directory).catch(ifDamaged(null)) })),
  );
  return {
    whole: all.flatMap(({ directory, data }) => (data ? [{ directory, data }] : [])),
    damaged: all.filter(({ data }) => data === null).map(({ directory }) => directory),
  };
}

/** Volumes that are mounted for a pod, or shall be, or were. */
export async function podVolumes(paths: KubeletPaths): Promise<VolumeRecords> {
  const pods = await entries(podsDirectory(paths));
  const kind = pluginName.replaceAll('/', '~');
  const found = await Promise.all(pods.map((pod) => entries(join(volumesDirectory(paths, basename(pod)), kind))));
  return keptIn(found.flat());
}

/** Volumes that are mounted, or were to be, for all pods of the node. */
export async function stagedVolumes(paths: KubeletPaths): Promise<VolumeRecords> {
  const drivers = await entries(join(pluginsDirectory(paths), pluginName));
  return keptIn((await Promise.all(drivers.map(entries))).flat());
}

/** Whether a pod has a staged volume. Where its record is damaged, the directory still has the PersistentVolume's name. */
export const isUsed = ({ driverName, volumeHandle, specVolID }: VolumeData, ofPods: VolumeRecords): boolean =>
  ofPods.whole.some(({ data }) => data.driverName === driverName && data.volumeHandle === volumeHandle) ||
  // A staged volume whose record has no name could be any.
  ofPods.damaged.some((directory) => specVolID === undefined || specVolID === basename(directory));
