import { imagesDirectory, importLocalImages, localImages } from '../images/local-images.ts';
import type { KubeletMetrics } from '../kubelet-metrics.ts';
import { createKubeletMetrics } from '../kubelet-metrics.ts';
import type { ContainerRuntime } from '../runtime.ts';
import { keepingAddresses } from './offline.ts';
import type { KubeletComponentContext } from './table.ts';

export interface Runtime {
  readonly cri: ContainerRuntime;
  readonly version: Awaited<ReturnType<ContainerRuntime['version']>>;
  readonly metrics: KubeletMetrics;
  readonly socket: string;
  readonly isContainerd: boolean;
}

/** Connects to the container runtime, and imports the images that ship with Balsa if they are missing. */
export async function openRuntime(
  _: unknown,
  { options: { host, offline, logger }, onStop }: KubeletComponentContext,
): Promise<Runtime> {
  const metrics = createKubeletMetrics();
  const cri = host.connectRuntime(metrics.runtimeCalled);
  onStop(() => cri.close());
  const version = await cri.version();
  const { runtimeSocket: socket } = host;
  const isContainerd = version.runtimeName === 'containerd';
  if (isContainerd) await importLocalImages({ runtime: cri, socket, images: localImages(imagesDirectory()), logger });
  return { cri: offline === undefined ? cri : keepingAddresses(cri, offline), version, metrics, socket, isContainerd };
}
