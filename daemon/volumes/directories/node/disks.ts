// Whether the disk is there on which a new local-path volume is to be made.
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { isMountPoint, mountPointOf } from '../../../host/mount-table.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { replaceFileAsync } from '../../../lib/replace-file.ts';
import { type LocalPath, ownersPathOf, parseDirectoryName } from '../rules/volume.ts';
import { exists, recordedDirectories } from './directories.ts';
import { identitiesDirectory, identitiesName } from './identity.ts';

/** Old and new volumes of a class lie in two directories, on one disk. */
const placeOf = (path: string): string => ownersPathOf(dirname(path));

const hasHeldVolumes = async (path: string): Promise<boolean> =>
  (await exists(identitiesDirectory(path), path)) || exists(join(placeOf(path), identitiesName), path);

/** A file for each place of volumes, with the mount point of the disk that it was last seen on. */
const diskRecord = (dataDir: string, path: string): string =>
  join(dataDir, 'kubelet/local-path-disks', createHash('sha256').update(placeOf(path)).digest('hex').slice(0, 32));

export async function recordDisk(dataDir: string, { path }: LocalPath): Promise<void> {
  const mountPoint = await mountPointOf(await isolatedFiles(path).realpath(dirname(path)));
  await replaceFileAsync(diskRecord(dataDir, path), mountPoint, 0o644, { directoryMode: 0o755 });
}

/** Returns a message if the disk on which this node last saw this directory of volumes is not mounted. */
export async function whyNotMounted(dataDir: string, { path }: LocalPath): Promise<string | undefined> {
  if (await hasHeldVolumes(path)) return undefined;
  const mountPoint = await readFile(diskRecord(dataDir, path), 'utf8').catch(ifMissing('/'));
  const isMounted = mountPoint === '/' || (await isMountPoint(mountPoint, isolatedFiles(path)));
  return isMounted ? undefined : `is not created while nothing is mounted on ${mountPoint}`;
}

/** Why a new volume would not get onto the disk of its class; undefined if nothing says so. */
export async function whyDiskIsAbsent(
  dataDir: string,
  local: LocalPath,
  isInApi: (volume: string) => Promise<boolean>,
): Promise<string | undefined> {
  const { path } = local;
  if (await hasHeldVolumes(path)) return undefined;
  const unmounted = await whyNotMounted(dataDir, local);
  if (unmounted !== undefined) return unmounted;
  const neighbours = (await recordedDirectories(dataDir)).filter((other) => placeOf(other) === placeOf(path));
  for (const other of neighbours) if (await exists(other, path)) return undefined;
  for (const other of neighbours)
    if (await isInApi(parseDirectoryName(other)?.volume ?? ''))
      return `is not created while the other volumes of ${placeOf(path)} are missing`;
  return undefined;
}
