import type { Cgroups } from '../container/cgroups.ts';
import { copyLocalImages, imagesDirectory, importLocalImages, localImages } from '../images/local-images.ts';
import type { KubeletMetrics } from '../kubelet-metrics.ts';
import type { CgroupDriver, ContainerRuntime } from '../runtime.ts';
import { traitsOf } from '../runtime-traits.ts';
import { keepingAddresses } from './offline.ts';
import type { KubeletComponentContext } from './table.ts';

export interface Runtime {
  readonly cri: ContainerRuntime;
  readonly version: Awaited<ReturnType<ContainerRuntime['version']>>;
  readonly metrics: KubeletMetrics;
  readonly socket: string;
  readonly isContainerd: boolean;
  readonly cgroups: Cgroups;
}

async function cgroupDriverOf(cri: ContainerRuntime, option: CgroupDriver | 'auto'): Promise<CgroupDriver | undefined> {
  const reported = await cri.cgroupDriver();
  if (option === 'auto') return reported;
  if (reported === undefined || reported === option) return option;
  throw new Error(`--cgroup-driver is ${option}, but the container runtime uses ${reported}: leave the option out`);
}

const measuredCgroups = (cgroups: Cgroups, { cgroupDuration }: KubeletMetrics): Cgroups => ({
  ...cgroups,
  set: (...args) => cgroups.set(...args).finally(cgroupDuration.startTimer({ operation_type: 'update' })),
  removePod: (uid) => cgroups.removePod(uid).finally(cgroupDuration.startTimer({ operation_type: 'destroy' })),
});

/** Connects to the container runtime, and imports the images that ship with Balsa if they are missing. */
export async function openRuntime(
  _: unknown,
  { options: { host, offline, logger }, settings, metrics, onStop }: KubeletComponentContext,
): Promise<Runtime> {
  const cri = host.connectRuntime(metrics.runtimeCalled);
  onStop(() => cri.close());
  const version = await cri.version();
  const { runtimeSocket: socket } = host;
  const isContainerd = version.runtimeName === 'containerd';
  const driver = await cgroupDriverOf(cri, settings.cgroupDriver);
  const cgroups = { ...measuredCgroups(host.cgroups(driver), metrics), podPidsLimit: settings.podPidsLimit };
  const { imageImport } = traitsOf(version.runtimeName);
  if (imageImport !== undefined) {
    const shipped = { runtime: cri, socket, images: localImages(imagesDirectory()), logger };
    await (imageImport === 'ctr' ? importLocalImages(shipped) : copyLocalImages(shipped, imageImport));
  }
  return {
    cri: offline === undefined ? cri : keepingAddresses(cri, offline),
    version,
    metrics,
    socket,
    isContainerd,
    cgroups,
  };
}
