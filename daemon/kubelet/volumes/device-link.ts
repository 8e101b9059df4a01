import { mkdir, readlink, rm, symlink } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { isBelow } from '../../host/mount-table.ts';
import { ifMissing } from '../../lib/errors.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { uidOf } from '../container/labels.ts';
import { volumeDevicesDirectory } from '../paths.ts';
import type { VolumeRequest } from './plugin.ts';

/** Links a block volume at `volumeDevices/<plugin>/<volume>` in the pod's directory, where backup agents look for it. */
export async function linkDevice({ pod, paths, directory }: VolumeRequest, device: string): Promise<void> {
  const parent = join(volumeDevicesDirectory(paths, uidOf(pod)), basename(dirname(directory)));
  const link = join(parent, basename(directory));
  // A relative link holds wherever an agent has mounted the pods' directory.
  const target = isBelow(device, directory) ? relative(parent, device) : await isolatedFiles(device).realpath(device);
  if ((await readlink(link).catch(ifMissing(''))) === target) return;
  await mkdir(parent, { recursive: true, mode: 0o750 });
  await rm(link, { force: true });
  await symlink(target, link);
}
