import { join } from 'node:path';
import { type PodSandbox, PodSandboxState } from '../../../proto/generated/cri/runtime/v1/api.ts';
import { systemClock } from '../../lib/clock.ts';
import { Mutex } from '../../lib/mutex.ts';
import { every } from '../../lib/periodic.ts';
import type { Cgroups } from '../container/cgroups.ts';
import { withMountRestrictions } from '../container/mount-restrictions.ts';
import type { KubeletContext } from '../context.ts';
import { ContainerdStore } from '../images/containerd-store.ts';
import { DurableLayers } from '../images/durable-layers.ts';
import { type ImageStore, openImageStore } from '../images/image-store.ts';
import { importedIds, importRecordFile } from '../images/imported-images.ts';
import { layerDirectoriesIn } from '../images/layer-directories.ts';
import {
  imagesDirectory,
  importLocalImages,
  loadLocalImages,
  localImages,
  pauseImage,
  restoringPauseImage,
} from '../images/local-images.ts';
import { sparingUsersImages } from '../images/shared-images.ts';
import type { KubeletMetrics } from '../kubelet-metrics.ts';
import { killingProbeChildren } from '../probes/kill-children.ts';
import { damageCheckIntervalMs, RuntimeDamage } from '../runtime/containerd/damaged-runtime.ts';
import { exitCodesDirectory, removeOldExitCodes, withSavedExitCodes } from '../runtime/containerd/shims/exit-codes.ts';
import { shimsOfContainerd, withSharedShims } from '../runtime/containerd/shims/shim-groups.ts';
import { ShimWatch } from '../runtime/containerd/shims/shim-watch.ts';
import { dockerRuntime } from '../runtime/docker/docker-runtime.ts';
import type { CgroupDriver, ContainerRuntime } from '../runtime/runtime.ts';
import { checkRuntime } from '../runtime/runtime-check.ts';
import { isContainerd2, traitsOf } from '../runtime/runtime-traits.ts';
import { keepingAddresses } from './offline.ts';
import type { KubeletComponentContext, KubeletNeeds } from './table.ts';

export interface Runtime {
  readonly cri: ContainerRuntime;
  readonly version: Awaited<ReturnType<ContainerRuntime['version']>>;
  readonly metrics: KubeletMetrics;
  readonly socket: string;
  readonly imageDirectories: KubeletContext['imageDirectories'];
  readonly cgroups: Cgroups;
  /** Undefined for a runtime other than containerd, as is `layers`. */
  readonly containerdStore: ContainerdStore | undefined;
  readonly layers: DurableLayers | undefined;
  readonly imageStore: ImageStore | undefined;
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

type Options = KubeletComponentContext['options'];

const isReady = ({ state }: PodSandbox): boolean => state === PodSandboxState.SANDBOX_READY;

async function openContainerdStore(runtime: ContainerRuntime, socket: string, signal: AbortSignal) {
  const [fileSystem] = await runtime.imageFsInfo();
  return new ContainerdStore(socket, fileSystem?.fsId?.mountpoint ?? '', signal);
}

async function recoverLayers(
  runtime: ContainerRuntime,
  store: ContainerdStore,
  { dataDir, logger }: Options,
  signal: AbortSignal,
): Promise<DurableLayers> {
  const layers = new DurableLayers({
    store,
    runtime,
    file: join(dataDir, 'kubelet/image-layers.json'),
    importedIds: () => importedIds(importRecordFile(dataDir)),
    logger,
  });
  // Nobody can import the pause image again, so it is checked after every boot.
  const vital = (await runtime.listPodSandboxes()).some(isReady) ? undefined : pauseImage;
  // One bad image must not keep the node down.
  await layers.recover(vital).catch((err: unknown) => {
    signal.throwIfAborted();
    logger.error({ err }, 'cannot check or repair the image layers: remove an image whose containers fail');
  });
  return layers;
}

/** Only when no pod runs, as after a boot: the runtime does not list a sandbox that it is still setting up. */
async function recoverAddresses(runtime: ContainerRuntime, { releaseLeakedAddresses }: Options): Promise<void> {
  if (releaseLeakedAddresses === undefined) return;
  const sandboxes = await runtime.listPodSandboxes();
  if (!sandboxes.some(isReady)) await releaseLeakedAddresses(sandboxes.map(({ id }) => id));
}

const withDurablePulls = (cri: ContainerRuntime, layers: DurableLayers | undefined): ContainerRuntime =>
  layers === undefined ? cri : { ...cri, pullImage: (...args) => layers.whileUnpacking(() => cri.pullImage(...args)) };

/** Connects to the container runtime, repairs what a power cut has left, and imports the images that ship with Balsa if they are missing. */
export async function openRuntime(
  { events }: KubeletNeeds<'events'>,
  { options, signal, settings, metrics, onStop }: KubeletComponentContext,
): Promise<Runtime> {
  const { host, offline, logger } = options;
  const cri = host.connectRuntime(metrics.runtimeCalled);
  onStop(() => cri.close());
  await checkRuntime(cri);
  const version = await cri.version();
  const { runtimeSocket: socket } = host;
  const isContainerd = version.runtimeName === 'containerd';
  const driver = await cgroupDriverOf(cri, settings.cgroupDriver);
  const cgroups = { ...measuredCgroups(host.cgroups(driver), metrics), podPidsLimit: settings.podPidsLimit };
  const traits = traitsOf(version.runtimeName);
  const store = traits.imageImport === 'ctr' ? await openContainerdStore(cri, socket, signal) : undefined;
  onStop(() => store?.close());
  const layers = store && (await recoverLayers(cri, store, options, signal));
  await recoverAddresses(cri, options);
  const imageStore = await openImageStore(traits, {
    runtime: cri,
    runtimeSocket: socket,
    dockerSocket: host.dockerSocket ?? '',
    scratchDirectory: join(options.dataDir, 'kubelet/image-imports'),
  });
  let adapted = withDurablePulls(cri, layers);
  if (isContainerd) adapted = withMountRestrictions(adapted, socket);
  const root = options.containerdRoot;
  const damage = root && store ? new RuntimeDamage(store, root, logger) : undefined;
  if (damage !== undefined) {
    adapted = damage.watching(adapted);
    const checks = every(damageCheckIntervalMs, { logger, isAligned: true }, () => damage.check());
    onStop(() => void checks.stop());
  }
  if (imageStore !== undefined) {
    const shipped = { runtime: cri, socket, layers, images: localImages(imagesDirectory()), logger };
    const importShipped = (): Promise<void> =>
      isContainerd ? importLocalImages(shipped) : loadLocalImages(shipped, imageStore);
    await importShipped().catch(async (cause: unknown) => {
      const names = shipped.images.flatMap(({ ids }) => Object.keys(ids));
      throw damage ? await damage.explainImportFailure(cause, names) : cause;
    });
    const oneAtATime = new Mutex();
    // By name alone: with containerd's image store, Docker has other ids.
    const restoreImages = (): Promise<void> => oneAtATime.run(() => loadLocalImages(shipped, imageStore, () => true));
    if (version.runtimeName === 'docker') adapted = dockerRuntime(adapted, { cgroups, restoreImages, logger });
    // CRI-O without skopeo has a pause image of its own.
    else if (await cri.imageStatus(pauseImage)) adapted = restoringPauseImage(adapted, importShipped);
  }
  if (traits.sharesImages) adapted = sparingUsersImages(adapted, join(options.dataDir, 'kubelet/pulled-images.json'));
  if (offline !== undefined) adapted = keepingAddresses(adapted, offline);
  if (root && options.sharesShims && isContainerd2(version))
    adapted = withSharedShims(adapted, shimsOfContainerd(socket), systemClock, logger);
  if (root) {
    const exitCodes = exitCodesDirectory(options.dataDir);
    await removeOldExitCodes(cri, exitCodes).catch((err: unknown) =>
      logger.warn({ err }, 'cannot remove old exit codes'),
    );
    adapted = killingProbeChildren(withSavedExitCodes(adapted, exitCodes), { socket, cgroups, logger });
    const shims = new ShimWatch({ runtime: adapted, socket, cgroups, events, logger });
    onStop(() => shims.stop());
    adapted = shims.runtime;
  }
  return {
    cri: adapted,
    layers,
    imageStore,
    imageDirectories: layerDirectoriesIn(store, cri),
    version,
    metrics,
    socket,
    containerdStore: store,
    cgroups,
  };
}
