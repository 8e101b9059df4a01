import { mkdir, rmdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { namesIn } from '../../host/files.ts';
import { isBelow, isMountPoint, isSourceDeleted, mountsBelow, unmountBelow } from '../../host/mount-table.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';
import { hasType, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { isBindOption } from '../../volumes/directories/rules/mount-options.ts';
import { localPathOf } from '../../volumes/directories/rules/volume.ts';
import { exists, makeWritable } from '../../volumes/entries/node/index.ts';
import { podsDirectory } from '../paths.ts';
import { checkHostPath } from './host-path.ts';
import { mount, mountOptionsOf } from './mount.ts';
import { applyFsGroup } from './ownership.ts';
import type { MountedVolume, VolumePlugin, VolumeRequest } from './plugin.ts';

/** Empty directories below the mount of a device: where it is mounted while it gets its `fsGroup`, and the record that it has. */
const deviceEntries = { mount: 'mount', record: 'owned' };

const makeOwnDirectory = (path: string) => mkdir(path, { recursive: true, mode: 0o750 });

async function bindDirectory({ persistent, directory, warn, signal }: VolumeRequest, source: string): Promise<void> {
  const options = mountOptionsOf(persistent);
  const ignored = options.filter((option) => !isBindOption(option));
  if (ignored.length > 0)
    warn(
      'UnsupportedMountOption',
      `The mount options ${ignored.join(',')} of volume "${persistent?.metadata.name}" have no effect on a directory: set them where its file system is mounted`,
    );
  await makeOwnDirectory(directory);
  // Options would not hold for the mounts inside it.
  const bind = options.length === 0 ? 'rbind' : 'bind';
  await mount('', [bind, ...options.filter(isBindOption)], source, directory, signal);
}

/** Mounts the file system on a device. It never formats one: a disk that cannot be read may still hold data. */
async function mountDevice({ persistent, signal }: VolumeRequest, device: string, target: string): Promise<void> {
  await makeOwnDirectory(target);
  await mount(persistent?.spec.local?.fsType ?? '', mountOptionsOf(persistent), device, target, signal).catch(
    (cause) => {
      throw new Error(`${errorMessage(cause)}If ${device} is new, create a file system on it with mkfs`, { cause });
    },
  );
}

/** Only the first of the pods that share a volume changes its group: a backup job must not take the files from a running database. */
async function takesFsGroup({ pod, volume, persistent, directory, paths, warn }: VolumeRequest): Promise<boolean> {
  const { fsGroup } = pod.spec.securityContext ?? {};
  const { claimName, readOnly } = volume.persistentVolumeClaim ?? {};
  // A pod may name one claim in two volumes.
  const isWritten =
    !readOnly ||
    pod.spec.volumes?.some(({ persistentVolumeClaim: one }) => one?.claimName === claimName && !one?.readOnly);
  if (fsGroup === undefined || !isWritten || mountOptionsOf(persistent).includes('ro')) return false;
  const suffix = `/${basename(dirname(directory))}/${basename(directory)}`;
  const other = (await mountsBelow(podsDirectory(paths))).find((point) => point.endsWith(suffix));
  if (other === undefined) return true;
  const { gid } = await isolatedFiles(other).stat(other);
  if (gid !== fsGroup)
    warn(
      'AlreadyMountedVolume',
      `fsGroup ${fsGroup} is not applied to volume "${basename(directory)}", because another pod uses it with the group ${gid}`,
    );
  return false;
}

/** A local-path directory gets its group while it is empty, so by default its files keep the modes that the workload gave them. */
async function giveToFsGroup(request: VolumeRequest, path: string): Promise<void> {
  const { pod, persistent } = request;
  const fsGroupChangePolicy = persistent && localPathOf(persistent) ? 'OnRootMismatch' : 'Always';
  const securityContext = { fsGroupChangePolicy, ...pod.spec.securityContext };
  await applyFsGroup({ ...pod, spec: { ...pod.spec, securityContext } }, path, false, request);
}

/**
 * Applies `fsGroup` once per pod; an empty marker directory records that it was done. Later the modes are the workload's:
 * PostgreSQL does not start on a directory that its group may write.
 */
async function once(request: VolumeRequest, record: string, apply: () => Promise<void>): Promise<void> {
  if ((await namesIn(dirname(record))).includes(basename(record))) return;
  if (await takesFsGroup(request)) await apply();
  await makeOwnDirectory(record);
}

async function setUpDevice(request: VolumeRequest, device: string): Promise<void> {
  const { directory } = request;
  await once(request, join(directory, deviceEntries.record), async () => {
    const path = join(directory, deviceEntries.mount);
    await mountDevice(request, device, path);
    await giveToFsGroup(request, path).finally(() => unmountBelow(path));
  });
  await mountDevice(request, device, directory);
}

/** Returns the path for containers. The mount comes last, so a volume that is mounted is ready. */
async function setUpFileSystem(request: VolumeRequest, source: string, canMount: boolean): Promise<string> {
  const { persistent, directory, paths } = request;
  if ((await isMountPoint(directory)) && !(await isSourceDeleted(directory))) return directory;
  // Running containers keep their own mounts.
  await unmountBelow(directory);
  const { hostPath } = persistent?.spec ?? {};
  const files = isolatedFiles(source);
  const provisioned = persistent && localPathOf(persistent);
  if (provisioned !== undefined) await makeWritable(provisioned);
  if (hostPath !== undefined) {
    // Only LocalPathGuard makes a local-path directory.
    const type = provisioned === undefined ? (hostPath.type ?? '') : 'Directory';
    await checkHostPath(source, type);
    if (type === '') await files.mkdir(source, { recursive: true });
  } else if ((await exists(source)) && hasType(await files.stat(source), 'S_IFBLK')) {
    await setUpDevice(request, source);
    return directory;
  } else {
    await checkHostPath(source, 'Directory');
    await once(request, directory, () => giveToFsGroup(request, source));
  }
  // A directory that holds the kubelet's own would double the node's mounts with each pod.
  const isUsedInPlace =
    hostPath !== undefined || isBelow(await files.realpath(paths.root), await files.realpath(source));
  if (!canMount || (isUsedInPlace && mountOptionsOf(persistent).length === 0)) return source;
  await bindDirectory(request, source);
  return directory;
}

async function setUp(request: VolumeRequest, canMount: boolean): Promise<MountedVolume> {
  const { volume, persistent } = request;
  const { hostPath, local, volumeMode } = persistent?.spec ?? {};
  const source = hostPath?.path ?? local?.path ?? '';
  const readOnly = volume.persistentVolumeClaim?.readOnly ?? false;
  if (volumeMode === 'Block') {
    await checkHostPath(source, 'BlockDevice');
    return { path: source, readOnly, block: true };
  }
  const isLocalPath = (persistent && localPathOf(persistent)) !== undefined;
  const relabel = hostPath === undefined ? !mountOptionsOf(persistent).includes('ro') : isLocalPath;
  const measure = isLocalPath ? 'local-path' : 'file-system';
  return { path: await setUpFileSystem(request, source, canMount), source, readOnly, relabel, measure };
}

/** A `hostPath` volume that is used in place has its type checked only before the pod's first start, as upstream. */
async function existing({ volume, persistent }: VolumeRequest): Promise<MountedVolume | undefined> {
  const { hostPath, volumeMode } = persistent?.spec ?? {};
  if (hostPath === undefined || volumeMode === 'Block' || mountOptionsOf(persistent).length > 0) return undefined;
  return { path: hostPath.path, readOnly: volume.persistentVolumeClaim?.readOnly ?? false };
}

/** The data outlives the pod. `rmdir` cannot delete any, even if the mount table was read while it changed. */
async function tearDown(directory: string): Promise<void> {
  await unmountBelow(directory);
  await rmdir(directory).catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOTEMPTY') throw error;
    for (const name of [...Object.values(deviceEntries), ''])
      await rmdir(join(directory, name)).catch(ifMissing(undefined));
  });
}

/**
 * Claims bound to directories and disks of this node: `hostPath` and `local` volumes. A `local` one is mounted in the pod's directory,
 * where backup agents look for it.
 */
export const localVolume: VolumePlugin = {
  name: 'kubernetes.io/local-volume',
  handles: (_, persistent) => persistent?.spec?.hostPath !== undefined || persistent?.spec?.local !== undefined,
  setUp: (request) => setUp(request, true),
  existing,
  tearDown,
};

/** For a host that mounts nothing: directories are used where they are. */
export const unmountedLocalVolume: VolumePlugin = { ...localVolume, setUp: (request) => setUp(request, false) };
