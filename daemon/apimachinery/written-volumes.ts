import type { PodSpec, Volume } from './types/core-v1.ts';

/** The kubelet makes these anew for each pod, on the node's own disk or in memory. */
const sourcesOfOnePod = ['configMap', 'secret', 'downwardAPI', 'projected', 'image', 'emptyDir', 'gitRepo'] as const;

function isWritable({ containers, initContainers = [] }: PodSpec, volume: Volume): boolean {
  const { name, ...sources } = volume;
  if (Object.values(sources).some((source) => source && 'readOnly' in source && source.readOnly === true)) return false;
  return [...containers, ...initContainers].some(
    ({ volumeMounts = [], volumeDevices = [] }) =>
      volumeMounts.some((mount) => mount.name === name && mount.readOnly !== true) ||
      volumeDevices.some((device) => device.name === name),
  );
}

/** The claims, host paths, shares and disks that a container of the pod can write to. */
export function writtenVolumesOf(spec: PodSpec | undefined): Volume[] {
  if (spec?.volumes === undefined) return [];
  return spec.volumes.filter((volume) => !sourcesOfOnePod.some((source) => volume[source]) && isWritable(spec, volume));
}

/** The kernel's own file systems, the runtime's sockets and the clock's zone. Pods mount them without `readOnly` by habit. */
const pathsWithoutData =
  /^\/(dev|proc|sys|lib\/modules|usr\/share\/zoneinfo|etc\/(localtime|timezone|machine-id)|(var\/)?run\/(dbus|udev|containerd|systemd))(\/|$)|\.sock(et)?$/;

export function holdsData({ hostPath, ephemeral }: Volume): boolean {
  if (hostPath === undefined) return ephemeral === undefined;
  if (hostPath.type === 'Socket' || hostPath.type === 'CharDevice') return false;
  return hostPath.type === 'BlockDevice' || !pathsWithoutData.test(hostPath.path);
}

/** Whether the pod writes files that outlive it, and that a second copy of it would write too. */
export const hasData = (spec: PodSpec | undefined): boolean => writtenVolumesOf(spec).some(holdsData);

/** Equal for two volumes of one namespace that have the same source. */
function sourceOf({ name: _name, ...source }: Volume): string {
  if (source.persistentVolumeClaim) return `claim ${source.persistentVolumeClaim.claimName}`;
  return source.hostPath ? `hostPath ${source.hostPath.path}` : JSON.stringify(source);
}

/** Whether two pods of one namespace write to the same files. */
export function writeToSameVolume(one: PodSpec | undefined, other: PodSpec | undefined): boolean {
  const sources = new Set(writtenVolumesOf(other).map(sourceOf));
  return writtenVolumesOf(one).some((volume) => holdsData(volume) && sources.has(sourceOf(volume)));
}
