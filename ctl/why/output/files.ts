import { posix } from 'node:path';
import type { Volume, VolumeMount } from '../../../daemon/apimachinery/types/core-v1.ts';
import { changeTemplate } from '../checks/pod-owner.ts';
import { checkPredecessor } from '../checks/predecessor.ts';
import type { OutputLine, Rule } from './rule.ts';

const readOnlySources = ['configMap', 'secret', 'projected', 'downwardAPI'] as const;
const readOnlySource = (volume: Volume): string | undefined => readOnlySources.find((type) => volume[type]);

function contains({ mountPath }: VolumeMount, path: string): boolean {
  const directory = posix.join(mountPath, '/');
  // The image's working directory is not known, so a relative path is matched by its first part.
  return path.startsWith('/') ? `${path}/`.startsWith(directory) : directory.endsWith(`/${path.split('/')[0]}/`);
}

/** The innermost mount of a path in the line. */
function mountOf({ pod, container, line }: OutputLine): { mount: VolumeMount; volume: Volume } | undefined {
  const paths = line
    .split(/[\s:,="'`‘’()[\]\\]+/)
    .filter((word) => word.includes('/'))
    .map(posix.normalize);
  const mount = container.volumeMounts
    ?.toSorted((a, b) => b.mountPath.length - a.mountPath.length)
    .find((one) => paths.some((path) => contains(one, path)));
  const volume = pod.spec.volumes?.find(({ name }) => name === mount?.name);
  return mount && volume && { mount, volume };
}

const readOnly: Rule = (output, walk) => {
  const { pod, container, line } = output;
  if (!/read-only file ?system/i.test(line)) return undefined;
  const found = mountOf(output);
  if (found === undefined) {
    if (!container.securityContext?.readOnlyRootFilesystem) return undefined;
    const next = 'mount an emptyDir where the program writes';
    return { reason: 'it has readOnlyRootFilesystem', ...changeTemplate(pod, walk, next) };
  }
  const { mount, volume } = found;
  const type = readOnlySource(volume);
  if (type !== undefined) {
    const next = `mount volume ${volume.name} at another path, or let an init container copy its files to an emptyDir at ${mount.mountPath}`;
    return {
      reason: `${mount.mountPath} is a ${type} volume, which is always read-only`,
      ...changeTemplate(pod, walk, next),
    };
  }
  if (!mount.readOnly && !volume.persistentVolumeClaim?.readOnly) return undefined;
  const next = `remove readOnly wherever volume ${volume.name} or its mount has it`;
  return { reason: `${mount.mountPath} is mounted readOnly`, ...changeTemplate(pod, walk, next) };
};

const denied: Rule = (output, walk) => {
  const { pod, container, line } = output;
  const isDenied = /permission denied|AccessDeniedException|not writ[e]?able/i.test(line) && !line.startsWith('exec');
  const { mount, volume } = mountOf(output) ?? {};
  const user = container.securityContext?.runAsUser ?? pod.spec.securityContext?.runAsUser;
  const who = user === undefined ? "the image's user" : `user ${user} (runAsUser)`;
  const step = (reason: string, next: string) => ({ reason, ...changeTemplate(pod, walk, next) });
  if (/not permitted/i.test(line) && /^\/dev\/|Device$/.test(`${volume?.hostPath?.path} ${volume?.hostPath?.type}`))
    return step('a hostPath gives no access to a device', 'use a device plugin, or set securityContext.privileged');
  if (isDenied && user && mount === undefined && /\s['"‘]?\/\w/.test(line))
    return step(`${who} lacks access to a path of the image`, "mount an emptyDir there, or keep the image's own user");
  if (!isDenied || mount === undefined || volume === undefined) return undefined;
  const next = readOnlySource(volume)
    ? "set the pod's securityContext.fsGroup, or the volume's defaultMode to 0444"
    : `chown the volume's files to ${who}, on the node or in an init container that runs as root; securityContext.fsGroup also gives access, except on hostPath and NFS`;
  const noGroup = pod.spec.securityContext?.fsGroup === undefined ? ', and the pod has no fsGroup' : '';
  return step(`${who} lacks access in volume ${volume.name} at ${mount.mountPath}${noGroup}`, next);
};

const locked: Rule = ({ pod, line }, walk) =>
  /\block(ed|s|file)?\b|\banother (process|instance)|already (in use|running)/i.test(line) &&
  pod.spec.volumes?.some((volume) => volume.persistentVolumeClaim ?? volume.hostPath)
    ? checkPredecessor(pod, 'volume', walk)
    : undefined;

export const fileRules: readonly Rule[] = [readOnly, denied, locked];
