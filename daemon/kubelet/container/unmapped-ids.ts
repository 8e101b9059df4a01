import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { formatIds, hasIds, type IdMaps, isInUserNamespace, ownIdMaps } from '../../lib/id-maps.ts';

/**
 * Returns what to append to the error of a pod that asks for an ID which the node's user namespace lacks. The kernel says only
 * "invalid argument". `uid`: the user that a container is to run as, which may be its image's.
 */
export function unmappedIdAdvice({ spec }: Pod, uid?: number, maps: IdMaps = ownIdMaps()): string {
  if (!isInUserNamespace(maps)) return '';
  const { fsGroup, supplementalGroups = [] } = spec.securityContext ?? {};
  const contexts = [spec, ...(spec.initContainers ?? []), ...spec.containers].map((one) => one.securityContext);
  const wanted = {
    uid: [...contexts.map((context) => context?.runAsUser), uid],
    gid: [...contexts.map((context) => context?.runAsGroup), fsGroup, ...supplementalGroups],
  };
  for (const kind of ['uid', 'gid'] as const) {
    const id = wanted[kind].find((one) => one !== undefined && !hasIds(maps[kind], one));
    if (id !== undefined)
      return `; this node runs in a user namespace without the ${kind} ${id}: choose one of ${formatIds(maps[kind])} in the securityContext, or map more IDs into the node's container`;
  }
  return '';
}
