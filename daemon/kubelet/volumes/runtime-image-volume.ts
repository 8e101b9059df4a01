import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removeTree } from '../../host/files.ts';
import { ifMissing } from '../../lib/errors.ts';
import { replaceFileAsync } from '../../lib/replace-file.ts';
import type { ImageManager } from '../images/image-manager.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { traitsOf } from '../runtime/runtime-traits.ts';
import type { VolumePlugin } from './plugin.ts';

export interface RuntimeImageVolumeOptions {
  readonly images: ImageManager;
  readonly runtime: Pick<ContainerRuntime, 'imageStatus'>;
  readonly runtimeName: string;
}

/** Image volumes on runtimes other than containerd: the kubelet pulls the image, and the runtime mounts it. */
export function createRuntimeImageVolumes({ images, runtime, runtimeName }: RuntimeImageVolumeOptions): VolumePlugin {
  return {
    name: 'kubernetes.io/image',
    handles: (volume) => volume.image !== undefined,
    async setUp({ pod, volume, directory, signal }) {
      if (traitsOf(runtimeName).imageVolumes !== 'runtime')
        throw new Error(`the container runtime ${runtimeName} has no image volumes: use containerd or CRI-O`);
      const { reference = '', pullPolicy } = volume.image ?? {};
      // The pod keeps the image that it got first, whatever its tag means later.
      const file = join(directory, 'image');
      let image = await readFile(file, 'utf8').catch(ifMissing(''));
      if (image === '' || (await runtime.imageStatus(image)) === undefined) {
        const wanted = { name: '', image: reference, ...(pullPolicy && { imagePullPolicy: pullPolicy }) };
        image = (await images.ensure(pod, wanted, { signal })).ref;
        await replaceFileAsync(file, image, 0o644, { directoryMode: 0o750 });
      }
      return { path: directory, readOnly: true, image: { image, userSpecifiedImage: reference } };
    },
    tearDown: removeTree,
  };
}
