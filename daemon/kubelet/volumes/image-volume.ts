import { mkdir } from 'node:fs/promises';
import { runProgram } from '../../lib/run-program.ts';
import { removeTree } from '../files.ts';
import type { ImageManager } from '../images/image-manager.ts';
import { isMountPoint } from '../mount-table.ts';
import type { ContainerRuntime } from '../runtime.ts';
import type { VolumePlugin } from './plugin.ts';

export interface ImageVolumeOptions {
  readonly images: ImageManager;
  readonly runtime: Pick<ContainerRuntime, 'imageLayers'>;
  /** Path of containerd's socket. */
  readonly socket: string;
}

/**
 * The files of an image, read-only. containerd mounts images itself only since 2.1, so it is asked for a
 * snapshot of the image's layers here, named after the volume's directory, and that is mounted.
 */
export function createImageVolumes({ images, runtime, socket }: ImageVolumeOptions): VolumePlugin {
  const ctr = async (...args: string[]): Promise<string> =>
    (await runProgram('ctr', ['--namespace', 'k8s.io', '--address', socket, ...args])).stdout;
  const snapshots = (...args: string[]): Promise<string> => ctr('snapshots', ...args);
  const view = (directory: string, layers: string, imageId: string): Promise<string> =>
    snapshots('view', directory, layers).catch(async (error: Error) => {
      if (!/does not exist|not found/.test(error.message)) throw error;
      // The image came under another --snapshotter, and containerd unpacks it again only for a container.
      const digest = / (sha256:\w+) /.exec(await ctr('images', 'ls', `name==${JSON.stringify(imageId)}`))?.[1];
      if (digest === undefined) throw error;
      await snapshots('unpack', digest);
      return snapshots('view', directory, layers);
    });
  const removeSnapshot = (directory: string) =>
    snapshots('rm', directory).catch((error: Error) => {
      if (!error.message.includes('does not exist')) throw error;
    });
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
      await removeSnapshot(directory);
      await view(directory, layers, ref);
      // Without it containerd takes the snapshot for garbage; with it the layers outlive the image.
      await snapshots('label', directory, `containerd.io/gc.root=${new Date().toISOString()}`);
      const [, ...args] = (await snapshots('mounts', directory, directory)).trim().split(' ');
      await runProgram('mount', args);
      return mounted;
    },
    async tearDown(directory) {
      if (await isMountPoint(directory)) await runProgram('umount', [directory]);
      await removeSnapshot(directory);
      await removeTree(directory);
    },
  };
}
