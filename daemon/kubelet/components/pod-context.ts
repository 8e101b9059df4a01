import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { LocalPathGuard, LocalPathUsage, PodFreezes, ReplicationOnDemand } from '../../volumes/entries/node/index.ts';
import { BackOff } from '../back-off.ts';
import type { ConfigSource } from '../container/environment.ts';
import type { KubeletContext } from '../context.ts';
import type { Csi } from '../csi/csi.ts';
import { createCsi } from '../csi/csi.ts';
import { fromCustomary } from '../customary-root.ts';
import { cdiProblem } from '../devices/cdi-support.ts';
import { ClaimManager } from '../devices/claim-manager.ts';
import { DeviceManager } from '../devices/device-manager.ts';
import { DraDrivers } from '../devices/dra-drivers.ts';
import { PreparedClaims } from '../devices/prepared-claims.ts';
import type { KubeletEvents } from '../events.ts';
import type { ContainerdStore } from '../images/containerd-store.ts';
import { createImageManager, type ImageManager } from '../images/image-manager.ts';
import { ImportedImages, importRecordFile } from '../images/imported-images.ts';
import { createNodeCredentials } from '../images/node-credentials.ts';
import { PullRecords } from '../images/pull-records.ts';
import { keptLogsDirectory } from '../logs/kept-logs.ts';
import { makeLogDirectories } from '../logs/pod-logs.ts';
import { allocate, type NodeAllocation } from '../node/allocatable.ts';
import { readMachine } from '../node/host-facts.ts';
import { NodeHealth } from '../node/node-health.ts';
import { PodRanges } from '../node/pod-ranges.ts';
import type { KubeletPaths } from '../paths.ts';
import { EndpointRemoval } from '../pods/endpoint-removal.ts';
import { PodWorkers } from '../pods/pod-workers.ts';
import { createRemovalQueue } from '../pods/removal-queue.ts';
import { createSandboxQueue } from '../pods/sandbox-queue.ts';
import { ProbeManager } from '../probes/probe-manager.ts';
import { createPrivateRegistry } from '../registries/private-registry.ts';
import { publicSocketName } from '../runtime/containerd/paths.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { cachedFeatures } from '../runtime/runtime-features.ts';
import { isStatic } from '../static-pods/static-mark.ts';
import { StatusManager } from '../status/status-manager.ts';
import { PodCertificates } from '../volumes/certificates/pod-certificates.ts';
import { TrustBundles } from '../volumes/certificates/trust-bundles.ts';
import { createImageVolumes } from '../volumes/image-volume.ts';
import type { OwnNode } from '../volumes/mount-checks.ts';
import { createObjectSources } from '../volumes/object-sources.ts';
import type { VolumePlugin, VolumeSources } from '../volumes/plugin.ts';
import { createRuntimeImageVolumes } from '../volumes/runtime-image-volume.ts';
import { TokenManager } from '../volumes/service-account-token.ts';
import { requireNoOtherWriter } from '../volumes/shared-storage.ts';
import { createVolumeManager, volumePlugins } from '../volumes/volume-manager.ts';
import { WatchedObjects } from '../watched-objects.ts';
import { shareImages } from './image-sharing.ts';
import { nodeResources } from './node-resources.ts';
import { preferringLocalImages } from './offline.ts';
import type { KubeletComponentContext, KubeletNeeds } from './table.ts';

const crashBackoffMs = { initial: 10_000, max: 300_000 };
const defaultMaxPods = 110;

/** The services that manage pods, created but not yet started. */
export interface PodParts {
  readonly context: KubeletContext;
  readonly workers: PodWorkers;
  readonly health: NodeHealth;
  readonly storage: Csi;
  readonly resources: NodeAllocation;
  readonly draDrivers: DraDrivers;
  readonly informers: SharedInformers;
  readonly podInformer: Informer<Pod>;
  readonly objects: WatchedObjects;
}

const imageVolumesFor = (
  store: ContainerdStore | undefined,
  runtimeName: string,
  options: { readonly images: ImageManager; readonly runtime: ContainerRuntime },
): VolumePlugin =>
  store === undefined
    ? createRuntimeImageVolumes({ ...options, runtimeName })
    : createImageVolumes({ ...options, store });

const keptLogsOf = ({ keptLogsRetentionMs }: KubeletComponentContext['options'], { root }: KubeletPaths) =>
  keptLogsRetentionMs && {
    directory: keptLogsDirectory(root),
    get retentionMs() {
      return keptLogsRetentionMs();
    },
  };

const pathsOf = (options: KubeletComponentContext['options']): KubeletPaths => ({
  root: join(options.dataDir, 'kubelet'),
  podLogs: options.podLogsDir ?? join(options.dataDir, 'logs/pods'),
  privateNetns: options.privateNetnsDir,
  runtimeSocket: publicSocketName(options.host.runtimeSocket),
});

type Runtime = KubeletNeeds<'runtime'>['runtime'];

interface ImageSources {
  readonly sources: ConfigSource;
  readonly events: KubeletEvents;
  readonly onImport: () => void;
}

interface ImageParts extends Pick<KubeletContext, 'images' | 'importedImages' | 'nodeImages'> {
  readonly imageVolumes: VolumePlugin;
}

function createImageParts(
  { cri: runtime, version: { runtimeName }, containerdStore, imageStore, layers }: Runtime,
  { sources, events, onImport }: ImageSources,
  { options, settings }: KubeletComponentContext,
): ImageParts {
  const pullRecords = new PullRecords(join(pathsOf(options).root, 'image-pulls'), runtime);
  const importedImages = new ImportedImages({
    pullRecords,
    runtime,
    store: imageStore,
    layers,
    file: importRecordFile(options.dataDir),
    onImport,
  });
  const privateRegistry = createPrivateRegistry(settings.privateRegistry, options.dataDir, options.logger);
  const nodeCredentials = createNodeCredentials(settings.credentials, options.logger, privateRegistry.loginsFor);
  const manager = createImageManager(
    runtime,
    sources,
    events,
    pullRecords,
    nodeCredentials,
    (name) => importedImages.idOf(name),
    runtimeName,
    privateRegistry.advice,
  );
  const { images, nodeImages } = shareImages(options.offline === undefined ? manager : preferringLocalImages(manager), {
    runtime,
    containerdStore,
    importedImages,
    pullRecords,
    nodeCredentials,
    privateRegistry,
    events,
    settings,
    config: sources,
    relay: options.imageRelay,
    paths: pathsOf(options),
    logger: options.logger,
  });
  return {
    images,
    importedImages,
    nodeImages,
    imageVolumes: imageVolumesFor(containerdStore, runtimeName, { images, runtime }),
  };
}

interface PluginSources extends Pick<KubeletContext, 'paths' | 'watched' | 'events' | 'runtimeFeatures'> {
  readonly onDraDriver: () => void;
}

/** The parts that talk to device plugins, DRA drivers and CSI drivers. */
function createPluginParts(
  { paths, watched, events, runtimeFeatures, onDraDriver }: PluginSources,
  { options: { client, nodeName, host, logger }, later }: KubeletComponentContext,
): { readonly devices: DeviceManager; readonly draDrivers: DraDrivers; readonly storage: Csi } {
  const node = later('node');
  const devices = new DeviceManager({
    directory: join(paths.root, 'device-plugins'),
    logger,
    onChange: () => void node().registration.refresh(),
  });
  const draDrivers = new DraDrivers({ client, nodeName, paths, logger, clock: systemClock, onRegister: onDraDriver });
  const storage = createCsi({
    otherPlugins: { DRAPlugin: draDrivers, DevicePlugin: devices.pluginHandler((path) => fromCustomary(paths, path)) },
    hasSeLinux: async () => (await runtimeFeatures()).seLinux,
    shareMounts: host.shareMounts,
    client,
    watched,
    nodeName,
    paths,
    events,
    logger,
    reportNode: () => node().registration.refresh(),
  });
  return { devices, draDrivers, storage };
}

/** The fields of the context that need only the kubelet's options and the runtime. */
function independentFields(
  { cri, version, socket, metrics, cgroups, imageDirectories }: Runtime,
  { options, settings }: KubeletComponentContext,
) {
  const { client, logger } = options;
  return {
    client,
    logger,
    settings,
    runtime: cri,
    runtimeName: version.runtimeName,
    runtimeSocket: socket,
    metrics,
    cgroups,
    imageDirectories,
    cdiProblem: () => cdiProblem(cri, socket),
    localPathUsage: new LocalPathUsage({ dataDir: resolve(options.dataDir), logger }),
    crashes: new BackOff(crashBackoffMs.initial, crashBackoffMs.max, Date.now),
    sandboxQueue: createSandboxQueue(systemClock),
    removalQueue: createRemovalQueue(systemClock),
    clusterDns: { servers: options.clusterDns, domain: options.clusterDomain, resolvConf: options.resolvConf },
    bindSubPath: options.host.bindSubPath,
    allowedSysctls: options.allowedUnsafeSysctls ?? [],
    bandwidthLimiter: options.bandwidthLimiter,
    simulation: options.simulation,
    // A static pod runs also when there is no API to read policies from.
    isolate: async (pod, ips) => (isStatic(pod) ? undefined : options.isolate?.(pod, ips)),
    mayHaveNetworkPolicies: options.mayHaveNetworkPolicies ?? (() => true),
  } satisfies Partial<KubeletContext>;
}

function createEndpointRemoval(
  runtime: ContainerRuntime,
  services: KubeletContext['services'],
  { options: { proxyClient, simulation, logger }, signal, onStop }: KubeletComponentContext,
): EndpointRemoval | undefined {
  if (proxyClient === undefined || simulation !== undefined) return undefined;
  const informers = createSharedInformers(proxyClient, logger);
  onStop(() => informers.stop());
  return new EndpointRemoval({ informers, services, runtime, signal, logger });
}

interface CertificateParts {
  readonly sources: Pick<VolumeSources, 'trustBundle' | 'podCertificate'>;
  readonly forget: (uid: string) => void;
}

function createCertificateParts(
  onChange: (uid: string) => void,
  { options: { client, nodeName, logger }, onStop }: KubeletComponentContext,
): CertificateParts {
  const bundles = new TrustBundles({ client, logger, onChange });
  const certificates = new PodCertificates({ client, nodeName, logger, clock: systemClock, onChange });
  onStop(() => bundles.stop());
  onStop(() => certificates.stop());
  return {
    sources: { trustBundle: bundles.read.bind(bundles), podCertificate: certificates.read.bind(certificates) },
    forget(uid) {
      bundles.forget(uid);
      certificates.forget(uid);
    },
  };
}

function makeDirectories(paths: KubeletPaths, logger: Logger): void {
  // The directory must exist early, because its file system is measured before the first pod.
  mkdirSync(paths.root, { recursive: true });
  makeLogDirectories(paths, logger);
}

export function createPodParts(
  needs: KubeletNeeds<'runtime' | 'events'>,
  component: KubeletComponentContext,
): PodParts {
  const { events } = needs;
  const { cri: runtime, metrics, socket, cgroups } = needs.runtime;
  const { options, settings, runtimeError, later, onStop, signal } = component;
  const { client, nodeName, host, logger } = options;
  const podObjects = options.podObjects?.(client) ?? client;
  const [node, podSources] = [later('node'), later('pod-sources')];
  const paths = pathsOf(options);
  makeDirectories(paths, logger);
  const tokens = new TokenManager(podObjects);
  const onChange = (reference: string): void => {
    workers.renewUsersOf(reference);
    replication?.onChange(reference);
  };
  const objects = new WatchedObjects({ client, logger, onChange });
  onStop(() => objects.stop());
  const [watched, sources] = [objects.reader(client), createObjectSources(podObjects, objects, tokens)];
  const certificates = createCertificateParts((uid) => workers.renewVolumesOf(uid), component);
  const informers = createSharedInformers(client, logger, { signal });
  const podInformer = informers.informer(pods, { fieldSelector: `spec.nodeName=${nodeName}` });
  const serviceInformer = informers.informer(services);
  const machine = options.simulation?.machine ?? readMachine(options.dataDir);
  const resources = allocate(machine, options.maxPods ?? defaultMaxPods, settings);
  const health = new NodeHealth(runtime, socket, () => podSources().lifecycle.age(), runtimeError);
  const hostIps = [options.nodeIp, options.secondNodeIp ?? []].flat();
  const freezes = new PodFreezes();
  const probes = new ProbeManager({ runtime, events, freezes, hostIps, logger, onChange: (uid) => workers.wake(uid) });
  const runtimeFeatures = cachedFeatures(() => runtime.features());
  const wakeAll = (): void => workers.wakeAll();
  const pluginSources = { paths, watched, events, runtimeFeatures, onDraDriver: wakeAll };
  const { devices, draDrivers, storage } = createPluginParts(pluginSources, component);
  const imageSources = { sources: sources.config, events, onImport: wakeAll };
  const { imageVolumes, ...imageParts } = createImageParts(needs.runtime, imageSources, component);
  const ownNode: OwnNode = { name: nodeName, read: (fresh) => context.nodeObject(fresh) };
  const storageOptions = { ...options, watched, reportFreeSpace: () => node().reportFreeSpace() };
  const replication = options.simulation
    ? undefined
    : new ReplicationOnDemand(() => ({ ...storageOptions, guard: localPaths, workers, freezes }));
  onStop(() => replication?.stop());
  const localPaths: LocalPathGuard = new LocalPathGuard({ ...storageOptions, replication });
  const preparedClaims = new PreparedClaims(join(paths.root, 'prepared-claims.json'), logger);
  const context: KubeletContext = {
    ...independentFields(needs.runtime, component),
    watched,
    events,
    paths,
    keptLogs: keptLogsOf(options, paths),
    config: sources.config,
    devices,
    claims: new ClaimManager(podObjects, draDrivers, preparedClaims),
    volumes: createVolumeManager(
      paths,
      { ...sources.volumes, ...certificates.sources },
      events,
      ownNode,
      [...volumePlugins, host.localVolume, imageVolumes, storage.volumes],
      metrics.volumes,
      {
        localPaths,
        confirmWriter: options.simulation ? undefined : (pod, written) => requireNoOtherWriter(options, pod, written),
      },
    ),
    localPaths,
    freezes,
    ...imageParts,
    probes,
    status: new StatusManager(client, logger, (pod) => (isStatic(pod) ? podSources().staticPods?.mirrorOf(pod) : pod)),
    hostIps,
    node: nodeResources(resources, cgroups, settings),
    runtimeFeatures,
    services: () => serviceInformer.lister.list(),
    endpointRemoval: createEndpointRemoval(runtime, () => context.services(), component),
    allocatable: () => ({ ...resources.allocatable, ...devices.count('healthy') }),
    async nodeObject(now) {
      const { registration } = node();
      const fresh = now ? await client.get(nodes, { name: nodeName }).catch(() => undefined) : undefined;
      return registration.withOwnLabels(fresh ?? registration.node);
    },
    podRanges: new PodRanges(options.podCidrs ?? (() => []), wakeAll),
    networkProblem: () => health.networkProblem ?? context.podRanges.problem,
    pressures: () => health.pressures,
    isShuttingDown: () => health.isShuttingDown,
    isOutOfService: () => health.isOutOfService,
    expireVolumeSources: sources.expire,
    releaseVolumeSources: sources.release,
    forgetTokens: (uid) => tokens.forget(uid),
    forgetCertificates: certificates.forget,
  };
  const workers = new PodWorkers(context);
  health.onNetworkReady = wakeAll;
  onStop(() => context.status.stop());
  // The workers begin nothing new while the other parts stop, even if one of those is slow.
  signal.addEventListener('abort', () => void workers.stop());
  onStop(() => workers.stop());
  onStop(() => probes.stop());
  onStop(() => context.localPathUsage.stop());
  return { context, workers, health, storage, draDrivers, resources, informers, podInformer, objects };
}
