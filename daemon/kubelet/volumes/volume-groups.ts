import type { PersistentVolume, Pod } from '../../apimachinery/types/core-v1.ts';
import type { MountedVolume } from './plugin.ts';

const gidAnnotation = 'pv.beta.kubernetes.io/gid';

/** The group that owns a volume's files, as its annotation says. Like upstream, a value that is no group ID is passed over. */
export function groupOf(persistent: PersistentVolume | undefined): number | undefined {
  const text = persistent?.metadata.annotations?.[gidAnnotation] ?? '';
  // Runtimes cut a group ID to 32 bits, so 2^32 would be root's.
  return /^\d{1,10}$/.test(text) && Number(text) < 2 ** 32 - 1 ? Number(text) : undefined;
}

/** The pod with the groups of its volumes among its `supplementalGroups`. */
export function withVolumeGroups(pod: Pod, volumes: ReadonlyMap<string, MountedVolume>): Pod {
  const groups = [...volumes.values()].flatMap(({ group }) => group ?? []);
  if (groups.length === 0) return pod;
  const { securityContext } = pod.spec;
  const supplementalGroups = [...new Set([...(securityContext?.supplementalGroups ?? []), ...groups])];
  return { ...pod, spec: { ...pod.spec, securityContext: { ...securityContext, supplementalGroups } } };
}
