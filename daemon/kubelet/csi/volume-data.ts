import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { replaceFileAsync } from '../../lib/replace-file.ts';
import { type KubeletPaths, podsDirectory, volumesDirectory } from '../paths.ts';

/** What is written beside each mount of a driver's volume, so that whoever comes later can undo it. The names are upstream's. */
export interface VolumeData {
  readonly driverName: string;
  readonly volumeHandle: string;
  /** `Persistent` or `Ephemeral`; absent where a volume is staged. */
  readonly volumeLifecycleMode?: string;
  readonly specVolID?: string;
  readonly nodeName?: string;
  readonly attachmentID?: string;
  /**
   * Balsa's own. `begun` from before NodePublishVolume until the files have the pod's `fsGroup`. Absent until the driver is asked,
   * and in the files of release 0.1.0.
   */
  readonly publication?: 'begun' | 'done' | undefined;
}

/** Data of a volume and the directory that its file is in. */
export interface KeptVolume {
  readonly directory: string;
  readonly data: VolumeData;
}

const fileName = 'vol_data.json';
const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

export const pluginName = 'kubernetes.io/csi';
export const pluginsDirectory = (paths: KubeletPaths): string => join(paths.root, 'plugins');
export const registryDirectory = (paths: KubeletPaths): string => join(paths.root, 'plugins_registry');

/** Where a volume is mounted once for all pods of the node. */
export const stagingPath = (paths: KubeletPaths, driver: string, handle: string): string =>
  join(pluginsDirectory(paths), pluginName, driver, sha256(handle), 'globalmount');

/** What a driver knows a pod's inline volume by. */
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

export async function readVolumeData(directory: string): Promise<VolumeData | undefined> {
  try {
    return JSON.parse(await readFile(join(directory, fileName), 'utf8')) as VolumeData;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    if (error instanceof SyntaxError)
      throw new Error(`${join(directory, fileName)} is damaged: unmount the volume beside it, then remove the file`, {
        cause: error,
      });
    throw error;
  }
}

/** Also removes the draft that a crash may have left, which would keep the directory from being removed. */
export async function removeVolumeData(directory: string): Promise<void> {
  for (const name of [`${fileName}.new`, fileName]) await rm(join(directory, name), { force: true });
}

export async function writeVolumeData(directory: string, data: VolumeData): Promise<void> {
  await replaceFileAsync(join(directory, fileName), JSON.stringify(data), 0o644, { directoryMode: 0o750 });
}

async function keptIn(directories: readonly string[]): Promise<KeptVolume[]> {
  const all = await Promise.all(
    directories.map(async (directory) => ({ directory, data: await readVolumeData(directory) })),
  );
  return all.filter((one): one is KeptVolume => one.data !== undefined);
}

/** Volumes that are mounted for a pod, or shall be, or were. */
export async function podVolumes(paths: KubeletPaths): Promise<KeptVolume[]> {
  const pods = await entries(podsDirectory(paths));
  const kind = pluginName.replaceAll('/', '~');
  const found = await Promise.all(pods.map((pod) => entries(join(volumesDirectory(paths, basename(pod)), kind))));
  return keptIn(found.flat());
}

/** Volumes that are mounted, or were to be, for all pods of the node. */
export async function stagedVolumes(paths: KubeletPaths): Promise<KeptVolume[]> {
  const drivers = await entries(join(pluginsDirectory(paths), pluginName));
  return keptIn((await Promise.all(drivers.map(entries))).flat());
}
