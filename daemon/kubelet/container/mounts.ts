import { randomBytes } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { isAbsolute, join } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { Device, Mount, MountPropagation, type UserNamespace } from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { Container, Pod, VolumeMount } from '../../apimachinery/types/core-v1.ts';
import { createIn } from '../../host/files.ts';
import { podDirectory } from '../../host/pod-directory.ts';
import { isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { diagnosed } from '../diagnosis/diagnosed-error.ts';
import type { KubeletHost } from '../host.ts';
import { containerDirectory, hostsFilePath, type KubeletPaths, subPathsDirectory } from '../paths.ts';
import { writeMountedFile } from '../pod-files/mounted-file.ts';
import { handlerHas, type RuntimeFeatures } from '../runtime/runtime-features.ts';
import type { MountedVolume } from '../volumes/plugin.ts';
import { mountsOverDeclaredVolumes } from './declared-volumes.ts';
import { expand } from './expansion.ts';
import { hostsFile } from './hosts-file.ts';
import { uidOf } from './labels.ts';
import { restrictionsIn } from './mount-restrictions.ts';

const propagations: Readonly<Record<string, MountPropagation>> = {
  None: MountPropagation.PROPAGATION_PRIVATE,
  HostToContainer: MountPropagation.PROPAGATION_HOST_TO_CONTAINER,
  Bidirectional: MountPropagation.PROPAGATION_BIDIRECTIONAL,
};

/** PATH_MAX of Linux. */
const maxPathLength = 4096;

export interface MountOptions {
  readonly pod: Pod;
  readonly container: Container;
  /** The paths that the image declares as a VOLUME. */
  readonly declaredVolumes?: readonly string[] | undefined;
  readonly paths: KubeletPaths;
  readonly volumes: ReadonlyMap<string, MountedVolume>;
  readonly environment: ReadonlyMap<string, string>;
  readonly podIps: readonly string[];
  readonly clusterDomain: string;
  /** Content of the node's own /etc/hosts. */
  readonly nodeHosts: string;
  readonly bindSubPath: KubeletHost['bindSubPath'];
  readonly features: RuntimeFeatures;
  /** The handler of the pod's RuntimeClass, or empty. */
  readonly handler: string;
  readonly userNamespace: UserNamespace | undefined;
}

/** In a user namespace a mount is idmapped: its files have the same owners in the container as on the host. */
const idMappings = ({ userNamespace }: MountOptions): Partial<Mount> =>
  userNamespace === undefined ? {} : { uidMappings: userNamespace.uids, gidMappings: userNamespace.gids };

/** A file that the kubelet writes for the container. */
const ownFile = (containerPath: string, hostPath: string, options: MountOptions): Mount =>
  Mount.fromPartial({ containerPath, hostPath, selinuxRelabel: options.features.seLinux, ...idMappings(options) });

function isRecursiveReadOnly({ name, recursiveReadOnly = 'Disabled' }: VolumeMount, options: MountOptions): boolean {
  if (recursiveReadOnly === 'Disabled') return false;
  const isSupported = handlerHas(options.features, options.handler, 'recursiveReadOnlyMounts');
  if (isSupported || recursiveReadOnly === 'IfPossible') return isSupported;
  throw new Error(
    `failed to resolve recursive read-only mode: volume ${JSON.stringify(name)} requested recursive read-only mode, but it is not supported by the runtime`,
  );
}

/** Such as ": permission denied", without the paths of the host that the error names. */
function systemReason(error: unknown): string {
  const { code } = error as NodeJS.ErrnoException;
  const known = [...getSystemErrorMap().values()].find(([name]) => name === code);
  return known === undefined ? '' : `: ${known[1]}`;
}

async function volumeMount(mount: VolumeMount, index: number, options: MountOptions): Promise<Mount> {
  const volume = options.volumes.get(mount.name);
  if (volume === undefined)
    throw new Error(
      `cannot find volume ${JSON.stringify(mount.name)} to mount into container ${JSON.stringify(options.container.name)}`,
    );
  const { subPath = '', subPathExpr = '' } = mount;
  let below = subPath;
  if (subPathExpr !== '') {
    below = expand(subPathExpr, (name) => {
      const value = options.environment.get(name);
      // An empty one would give the container more of the volume than was meant.
      if (value) return value;
      throw diagnosed(new Error(`missing value for ${name} in subPathExpr ${JSON.stringify(subPathExpr)}`), {
        reason: 'InvalidSubPath',
        field: `volumeMounts[${index}].subPathExpr`,
        finding: `the variable ${name} is empty or not set`,
        remedy: "set it in the container's env",
      });
    });
  }
  // The API checks only the text before expansion, and the runtime resolves the subPath of an image.
  if (below.length > maxPathLength || isAbsolute(below) || below.split('/').includes('..'))
    throw diagnosed(
      new Error(`the subPath of volumeMount ${JSON.stringify(mount.name)} must be a relative path without '..'`),
      {
        reason: 'InvalidSubPath',
        field: `volumeMounts[${index}].${subPathExpr ? 'subPathExpr' : 'subPath'}`,
        finding: `${subPathExpr || subPath} is not a path within volume ${mount.name}`,
        remedy: 'set it to a relative path that is in the volume',
      },
    );
  const containerPath = isAbsolute(mount.mountPath) ? mount.mountPath : join('/', mount.mountPath);
  if (volume.image !== undefined)
    return Mount.fromPartial({ containerPath, readonly: true, image: volume.image, imageSubPath: below });
  await volume.verify?.();
  let hostPath = volume.path;
  if (below !== '') {
    try {
      const { paths, pod, container } = options;
      const target = join(subPathsDirectory(paths, uidOf(pod)), mount.name, container.name, String(index));
      hostPath = await options.bindSubPath(volume.path, below, target);
    } catch (error) {
      const failure = new Error(
        `failed to prepare subPath for volumeMount ${JSON.stringify(mount.name)} of container ${JSON.stringify(options.container.name)}${systemReason(error)}`,
        {
          cause: error,
        },
      );
      throw diagnosed(failure, {
        reason: 'InvalidSubPath',
        field: `volumeMounts[${index}].${subPathExpr ? 'subPathExpr' : 'subPath'}`,
        finding: `${subPathExpr || subPath} cannot be opened or made within volume ${mount.name}${systemReason(error)}`,
        remedy: 'set it to a relative path that is in the volume',
      });
    }
  }
  return Mount.fromPartial({
    containerPath,
    hostPath,
    readonly: volume.readOnly || (mount.readOnly ?? false),
    propagation: propagations[mount.mountPropagation ?? 'None'] ?? MountPropagation.PROPAGATION_PRIVATE,
    mountOptions: restrictionsIn(volume.mountOptions),
    recursiveReadOnly: isRecursiveReadOnly(mount, options),
    selinuxRelabel: options.features.seLinux && volume.relabel === true,
    ...(volume.isOverlay ? {} : idMappings(options)),
  });
}

/** The volumes that a container uses as block devices. */
export async function containerDevices({ container, volumes }: MountOptions): Promise<Device[]> {
  return Promise.all(
    (container.volumeDevices ?? []).map(async ({ name, devicePath }) => {
      const volume = volumes.get(name);
      if (volume?.block !== true)
        throw new Error(
          `cannot find volume ${JSON.stringify(name)} to pass into container ${JSON.stringify(container.name)}`,
        );
      await volume.verify?.();
      return Device.fromPartial({
        containerPath: devicePath,
        hostPath: await isolatedFiles(volume.path).realpath(volume.path),
        permissions: volume.readOnly ? 'r' : 'mrw',
      });
    }),
  );
}

/** Returns everything that is mounted into a container: its volumes, /etc/hosts, and the file for its termination message. */
export async function containerMounts(options: MountOptions): Promise<Mount[]> {
  const { pod, container, paths, podIps } = options;
  const mounts: Mount[] = [];
  const added = mountsOverDeclaredVolumes(pod, container, options.declaredVolumes ?? []);
  for (const [index, mount] of [...(container.volumeMounts ?? []), ...added].entries())
    mounts.push(await volumeMount(mount, index, options));
  const uid = uidOf(pod);
  if (podIps.length > 0 && !mounts.some((mount) => mount.containerPath === '/etc/hosts')) {
    const file = hostsFilePath(paths, uid);
    const text = hostsFile(pod, podIps, options.clusterDomain, options.nodeHosts);
    await createIn(podDirectory(paths, uid), () => writeMountedFile(file, text, 0o644));
    mounts.push(ownFile('/etc/hosts', file, options));
  }
  const messagePath = container.terminationMessagePath ?? '';
  if (messagePath !== '') {
    const directory = containerDirectory(paths, uid, container.name);
    await mkdir(directory, { recursive: true, mode: 0o750 });
    const file = join(directory, randomBytes(4).toString('hex'));
    await writeMountedFile(file, '', 0o666); // Whoever the container runs as may write it.
    mounts.push(ownFile(messagePath, file, options));
  }
  return mounts;
}
