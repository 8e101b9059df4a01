import { mkdir } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isBelow } from '../../host/mount-table.ts';

/** In most images /var/run links to /run, which puts the service account's token inside a volume at /run/secrets. */
const inImage = (mountPath: string): string => resolve('/', mountPath).replace(/^\/var\/run(?=\/|$)/, '/run');
const asWritten = (mountPath: string): string => resolve('/', mountPath);

/** The paths in a volume at which the pod's containers mount something else. */
function nestedMountPoints({ spec }: Pod, volume: string, locate: (mountPath: string) => string): string[] {
  const containers = [...(spec.initContainers ?? []), ...spec.containers, ...(spec.ephemeralContainers ?? [])];
  return containers.flatMap(({ volumeMounts = [] }) => {
    const mounts = volumeMounts
      .map((mount) => ({ ...mount, path: locate(mount.mountPath) }))
      .sort((a, b) => b.path.length - a.path.length);
    return mounts.flatMap(({ path }) => {
      const parent = mounts.find((other) => other.path !== path && isBelow(path, other.path));
      return parent?.name === volume && !parent.subPath && !parent.subPathExpr ? [relative(parent.path, path)] : [];
    });
  });
}

/** The runtime cannot make a mount point in a volume that it has mounted read-only. */
export async function makeNestedMountPoints(pod: Pod, volume: string, directory: string): Promise<void> {
  for (const path of new Set([asWritten, inImage].flatMap((locate) => nestedMountPoints(pod, volume, locate))))
    await mkdir(join(directory, path), { recursive: true, mode: 0o755 }).catch((error: NodeJS.ErrnoException) => {
      // One of the volume's own files is the mount point.
      if (error.code !== 'EEXIST') throw error;
    });
}
