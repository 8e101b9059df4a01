import { mkdir } from 'node:fs/promises';
import { localPathOf } from '../../apimachinery/local-path.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hasType, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { isMountPoint, unmountBelow } from '../mount-table.ts';
import { checkHostPath } from './host-path.ts';
import { exists, makeDirectory } from './local-path-directories.ts';
import { mount, mountOptionsOf } from './mount.ts';
import { applyFsGroup } from './ownership.ts';
import type { VolumePlugin, VolumeRequest } from './plugin.ts';

/** The options that a bind mount can have. The kernel ignores all others: they belong to the file system as a whole. */
const bindOption = /^(ro|rw|defaults|bind|(no)?(suid|dev|exec|atime|diratime|relatime|strictatime|symfollow))$/;

/** Returns the path for containers: the directory itself, unless it has to be bound with options. */
async function bindDirectory({ persistent, directory, warn }: VolumeRequest, path: string): Promise<string> {
  const options = mountOptionsOf(persistent);
  if (options.length === 0) return path;
  const target = `${directory}/mount`;
  if (await isMountPoint(target)) return target;
  const ignored = options.filter((option) => !bindOption.test(option));
  if (ignored.length > 0)
    warn(
      'UnsupportedMountOption',
      `The mount options ${ignored.join(',')} of volume "${persistent?.metadata.name}" have no effect on a directory: set them where its file system is mounted`,
    );
  await mkdir(target, { recursive: true, mode: 0o750 });
  await mount('', ['bind', ...options.filter((option) => bindOption.test(option))], path, target);
  return target;
}

/** Mounts the file system on a device. It never formats one: a disk that cannot be read may still hold data. */
async function mountDevice({ persistent, directory }: VolumeRequest, device: string): Promise<string> {
  const target = `${directory}/mount`;
  if (await isMountPoint(target)) return target;
  await mkdir(target, { recursive: true, mode: 0o750 });
  await mount(persistent?.spec.local?.fsType ?? '', mountOptionsOf(persistent), device, target).catch((cause) => {
    throw new Error(`${errorMessage(cause)}If ${device} is new, create a file system on it with mkfs`, { cause });
  });
  return target;
}

/**
 * Once for each pod, which an empty directory of the pod's records. Later the modes are the workload's: PostgreSQL does not
 * start on a directory that its group may write.
 */
async function applyFsGroupOnce(
  { pod, directory, signal, warn }: VolumeRequest,
  path: string,
  readOnly: boolean,
): Promise<void> {
  const record = path === `${directory}/mount` ? `${directory}/owned` : directory;
  if (await exists(record)) return;
  await applyFsGroup(pod, path, readOnly, { signal, warn });
  await mkdir(record, { recursive: true, mode: 0o750 });
}

/** Claims bound to directories and disks of this node: `hostPath` and `local` volumes. */
export const localVolume: VolumePlugin = {
  name: 'kubernetes.io/local-volume',
  handles: (_, persistent) => persistent?.spec?.hostPath !== undefined || persistent?.spec?.local !== undefined,
  async setUp(request) {
    const { volume, persistent } = request;
    const { hostPath, local, volumeMode } = persistent?.spec ?? {};
    const source = hostPath?.path ?? local?.path ?? '';
    const readOnly = volume.persistentVolumeClaim?.readOnly ?? false;
    if (volumeMode === 'Block') {
      await checkHostPath(source, 'BlockDevice');
      return { path: source, readOnly, block: true };
    }
    const provisioned = persistent && localPathOf(persistent);
    if (provisioned !== undefined) await makeDirectory(provisioned);
    if (hostPath !== undefined) {
      await checkHostPath(source, hostPath.type ?? '');
      if ((hostPath.type ?? '') === '') await isolatedFiles(source).mkdir(source, { recursive: true });
      const path = await bindDirectory(request, source);
      return { path, readOnly, relabel: provisioned !== undefined, measure: 'file-system' };
    }
    const isDevice = (await exists(source)) && hasType(await isolatedFiles(source).stat(source), 'S_IFBLK');
    if (!isDevice) await checkHostPath(source, 'Directory');
    const isWritable = !mountOptionsOf(persistent).includes('ro');
    // Before the bind mount, whose target would pass for the record.
    if (!isDevice && isWritable) await applyFsGroupOnce(request, source, readOnly);
    const path = await (isDevice ? mountDevice : bindDirectory)(request, source);
    if (isDevice && isWritable) await applyFsGroupOnce(request, path, readOnly);
    return { path, readOnly, relabel: isWritable, measure: 'file-system' };
  },
  // The data outlives the pod.
  tearDown: (directory) => unmountBelow(directory),
};
