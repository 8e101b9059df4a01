// containerd and Docker mount a directory of the container's own at each VOLUME of its image, and delete it with the
// container. Where that lies below a claim's mountPath, it would catch the very files that the claim is meant to keep:
// PostgreSQL 17 declares /var/lib/postgresql/data, and people mount their claim at /var/lib/postgresql.
// The runtimes leave a path alone at which the pod mounts something, so the claim is mounted there as well.
import { posix } from 'node:path';
import type { Container, Pod, VolumeMount } from '../../apimachinery/types/core-v1.ts';

const pathOf = ({ mountPath }: VolumeMount): string => posix.resolve('/', mountPath);

const writesToClaim = ({ spec }: Pod, { name, readOnly }: VolumeMount): boolean =>
  !readOnly &&
  (spec.volumes ?? []).some(
    (one) => one.name === name && one.persistentVolumeClaim && !one.persistentVolumeClaim.readOnly,
  );

export const hasWritableClaim = (pod: Pod, { volumeMounts = [] }: Container): boolean =>
  volumeMounts.some((mount) => writesToClaim(pod, mount));

/** Returns a mount for each of the image's `declared` paths that would hide a part of a claim. */
export function mountsOverDeclaredVolumes(pod: Pod, container: Container, declared: readonly string[]): VolumeMount[] {
  const innermostFirst = (container.volumeMounts ?? []).toSorted((a, b) => pathOf(b).length - pathOf(a).length);

  return [...new Set(declared.map((path) => posix.resolve('/', path)))].flatMap((mountPath) => {
    const holder = innermostFirst.find((mount) => `${mountPath}/`.startsWith(posix.join(pathOf(mount), '/')));
    if (holder === undefined || pathOf(holder) === mountPath || !writesToClaim(pod, holder)) return [];

    const below = posix.relative(pathOf(holder), mountPath);
    return holder.subPathExpr
      ? { ...holder, mountPath, subPathExpr: `${holder.subPathExpr}/${below}` }
      : { ...holder, mountPath, subPath: posix.join(holder.subPath ?? '', below) };
  });
}
