import { mkdir, opendir } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { hasStarted } from '../../apimachinery/claim-users.ts';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { hasEntries, namesIn } from '../../host/files.ts';
import { isMountPoint, unmountBelow } from '../../host/mount-table.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { removePodTree } from '../pod-files/remove.ts';
import { memoryVolumeBytes } from './memory-volume.ts';
import { mount } from './mount.ts';
import { applyFsGroup, ownFiles } from './ownership.ts';
import type { MountedVolume, VolumePlugin, VolumeRequest } from './plugin.ts';

/** Directories made ready by this process; what containers do to them afterwards is theirs. */
const prepared = new Set<string>();

/** Bytes of a page for the medium `HugePages` or `HugePages-<size>`. The pod must request pages of that size. */
export function hugePageSize({ spec }: Pod, medium: string): number {
  const requested = new Set(
    [spec, ...spec.containers, ...(spec.initContainers ?? [])]
      .flatMap(({ resources }) => Object.keys({ ...resources?.limits, ...resources?.requests }))
      .filter((name) => name.startsWith('hugepages-'))
      .map((name) => unitsOf(name.slice('hugepages-'.length))),
  );
  if (medium === 'HugePages' && requested.size > 1)
    throw new Error(`medium: ${medium} can't be used if container requests multiple huge page sizes`);
  const [size = 0] = medium === 'HugePages' ? requested : [unitsOf(medium.slice('HugePages-'.length))];
  if (requested.has(size)) return size;
  throw new Error(`medium ${medium}: hugePages storage requested, but there is no resource request for huge pages`);
}

async function mountMedium({ pod, volume, directory, facts }: VolumeRequest, medium: string): Promise<void> {
  if (medium === 'Memory')
    return mount('tmpfs', [`size=${memoryVolumeBytes(pod, volume, facts.nodeAllocatable)}`], 'tmpfs', directory);
  // A mount would hide the files that a pod has on disk there.
  if (await hasEntries({ opendir }, directory)) return;
  if (!/^HugePages(-|$)/.test(medium)) throw new Error(`unknown storage medium ${JSON.stringify(medium)}`);
  await mount('hugetlbfs', [`pagesize=${hugePageSize(pod, medium)}`], 'nodev', directory);
}

/** Asks the parent, because a share that hangs may be mounted on the directory. */
const exists = async (directory: string): Promise<boolean> =>
  (await namesIn(dirname(directory))).includes(basename(directory));

/** Whether an earlier kubelet has made it ready for containers that have run since. */
async function isInUse({ pod, directory, isRunning }: VolumeRequest, medium: string): Promise<boolean> {
  if (!isRunning && !hasStarted(pod)) return false;
  return medium === '' ? exists(directory) : isMountPoint(directory);
}

export const emptyDir: VolumePlugin = {
  name: 'kubernetes.io/empty-dir',
  handles: (volume) => volume.emptyDir !== undefined,
  async setUp(request) {
    const { pod, volume, directory } = request;
    const { medium = '', mode = medium === 'Memory' ? 0o1777 : 0o777 } = volume.emptyDir ?? {};
    const mounted: MountedVolume = {
      path: directory,
      readOnly: false,
      relabel: true,
      measure: medium === '' ? 'node-disk' : 'file-system',
    };
    if (prepared.has(directory)) return mounted;
    if (await isInUse(request, medium)) return mounted;
    // A directory that exists may have a container's files in it, or a share that a container has mounted.
    const files = (await exists(directory)) ? isolatedFiles(directory) : ownFiles;
    if (files === ownFiles) await mkdir(directory, { recursive: true });
    if (medium !== '' && !(await isMountPoint(directory))) await mountMedium(request, medium);
    await files.chmod(directory, mode);
    const { gid } = await files.stat(directory);
    if (gid !== pod.spec?.securityContext?.fsGroup) await applyFsGroup(pod, directory, false, { files });
    prepared.add(directory);
    return mounted;
  },
  async tearDown(directory) {
    prepared.delete(directory);
    // Unmounts the volume's own file system, and whatever a container has mounted in it with Bidirectional propagation.
    await unmountBelow(directory);
    await removePodTree(directory);
  },
};
