import { mkdir } from 'node:fs/promises';
import { removeTree } from '../../host/files.ts';
import { isMountPoint } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { runProgram } from '../../lib/run-program.ts';
import type { ContainerdStore } from '../images/containerd-store.ts';
import type { ImageManager } from '../images/image-manager.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { mountSnapshot } from './mount-snapshot.ts';
import type { VolumePlugin } from './plugin.ts';

export interface ImageVolumeOptions {
  readonly images: ImageManager;
  readonly runtime: Pick<ContainerRuntime, 'imageLayers'>;
  readonly store: Pick<ContainerdStore, 'viewImage' | 'removeSnapshot'>;
}

/**
 * The files of an image, read-only. containerd mounts images itself only since 2.1, so it is asked for a
 * snapshot of the image's layers here, named after the volume's directory, and that is mounted.
 */
export function createImageVolumes({ images, runtime, store }: ImageVolumeOptions): VolumePlugin {
  return {
    name: 'kubernetes.io/image',
    handles: (volume) => volume.image !== undefined,
    async setUp({ pod, volume, directory, signal }) {
      const mounted = { path: directory, readOnly: true, isOverlay: true };
      if (await isMountPoint(directory)) return mounted;
      const { reference = '', pullPolicy } = volume.image ?? {};
      const { ref } = await images.ensure(
        pod,
        {
          name: '',
          image: reference,
          ...(pullPolicy && { imagePullPolicy: pullPolicy }),
        },
        { signal },
      );
      const layers = await runtime.imageLayers(ref);
      if (layers === undefined) throw new Error('the container runtime does not say which layers an image has');
      await mkdir(directory, { recursive: true, mode: 0o750 });
      await store.removeSnapshot(directory);
      for (const mount of await store.viewImage(directory, ref, layers)) await mountSnapshot(mount, directory);
      return mounted;
    },
    async tearDown(directory) {
      if (await isMountPoint(directory)) await runProgram('umount', argv`${directory}`);
      await store.removeSnapshot(directory);
      await removeTree(directory);
    },
  };
}
