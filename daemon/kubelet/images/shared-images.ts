import { existsSync, readFileSync } from 'node:fs';
import { replaceFile } from '../../lib/replace-file.ts';
import { overrideRuntime } from '../runtime/override-runtime.ts';
import type { ContainerRuntime, Image } from '../runtime/runtime.ts';
import { fullImageName } from './reference.ts';

/** The names under which the kubelet pulled each image, by its id. */
type PulledImages = Map<string, readonly string[]>;

function readPulled(file: string): PulledImages {
  try {
    return new Map(existsSync(file) ? Object.entries(JSON.parse(readFileSync(file, 'utf8')).images) : []);
  } catch {
    return new Map(); // A damaged record claims no image, and the next pull replaces it.
  }
}

function isPulled(pulled: PulledImages, { id, repoTags }: Image): boolean {
  const names = pulled.get(id);
  return names !== undefined && repoTags.every((tag) => names.includes(tag));
}

/**
 * For a runtime whose images the host's users share. It lists every image as pinned, and so keeps it from garbage collection, unless
 * the kubelet has brought both the image and all its names. `file` records those.
 */
export function sparingUsersImages(runtime: ContainerRuntime, file: string): ContainerRuntime {
  return overrideRuntime(runtime, {
    async listImages() {
      const images = await runtime.listImages();
      const pulled = readPulled(file);
      return images.map((image) => ({ ...image, pinned: image.pinned || !isPulled(pulled, image) }));
    },
    async pullImage(written, ...rest) {
      const name = fullImageName(written) ?? written;
      const earlier = await runtime.listImages();
      const ref = await runtime.pullImage(written, ...rest);
      const present = await runtime.listImages();
      const id = (await runtime.imageStatus(ref))?.id;
      const pulled = readPulled(file);
      const related = earlier.filter((image) => image.id === id || image.repoTags.includes(name));
      if (id === undefined || !related.every((image) => isPulled(pulled, image))) return ref;
      pulled.set(id, [...new Set([...(pulled.get(id) ?? []), name])]);
      const images = Object.fromEntries([...pulled].filter(([known]) => present.some((image) => image.id === known)));
      replaceFile(file, JSON.stringify({ format: 1, images }), 0o600);
      return ref;
    },
  });
}
