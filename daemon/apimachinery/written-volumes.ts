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

/** Equal for two volumes of one namespace that have the same source. */
function sourceOf({ name: _name, ...source }: Volume): string {
  if (source.persistentVolumeClaim) return `claim ${source.persistentVolumeClaim.claimName}`;
  return source.hostPath ? `hostPath ${source.hostPath.path}` : JSON.stringify(source);
}

/** Whether two pods of one namespace write to the same files. Each pod gets an ephemeral volume of its own. */
export function writeToSameVolume(one: PodSpec | undefined, other: PodSpec | undefined): boolean {
  const sources = new Set(writtenVolumesOf(other).map(sourceOf));
  return writtenVolumesOf(one).some((volume) => volume.ephemeral === undefined && sources.has(sourceOf(volume)));
}
