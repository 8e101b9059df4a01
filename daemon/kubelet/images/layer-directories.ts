import { existsSync } from 'node:fs';
import { BoundedCache, cacheBytes, jsonBytes } from '../../lib/bounded-cache.ts';
import type { KubeletContext } from '../context.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import type { ContainerdStore } from './containerd-store.ts';

/** Finds the directories of an image's layers. The replicas of a workload fail together, so containerd is asked once for each image. */
export function layerDirectoriesIn(
  store: ContainerdStore | undefined,
  runtime: ContainerRuntime,
): KubeletContext['imageDirectories'] {
  const known = new BoundedCache<readonly string[]>(cacheBytes.small);
  return async (image, containerId, signal) => {
    if (!store?.hasLayerDirectories) return [];
    const cached = known.get(image);
    // An image that is removed and pulled again gets new directories.
    if (cached?.[0] !== undefined && existsSync(cached[0])) return cached;
    let directories: string[] = [];
    if (containerId !== undefined) directories = await store.directoriesOfContainer(containerId, signal);
    else {
      const layer = await runtime.imageLayers(image);
      if (layer) directories = await store.layerDirectories(layer);
    }
    known.set(image, directories, jsonBytes(directories));
    return directories;
  };
}
