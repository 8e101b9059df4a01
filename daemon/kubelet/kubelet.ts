import { mkdirSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Pod, Taint } from '../apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Logger } from '../lib/logger.ts';
import { startPeriodicCheck } from '../lib/periodic.ts';
import { kubernetesVersion } from '../lib/version.ts';
import { BackOff } from './back-off.ts';
import { QosTiers } from './container/qos-tiers.ts';
import { hasCgroup2, usesSystemdCgroups } from './containerd-config.ts';
import type { KubeletContext } from './context.ts';
import { connectRuntime } from './cri.ts';
import { createCsi } from './csi/csi.ts';
import { DeviceManager } from './devices/device-manager.ts';
import { createKubeletEvents } from './events.ts';
import { Housekeeping } from './housekeeping.ts';
import { createImageManager } from './images/image-manager.ts';
import { imagesDirectory, importLocalImages, localImages } from './images/local-images.ts';
import { createKubeletMetrics } from './kubelet-metrics.ts';
import { hostResources, systemInfo } from './node/host-facts.ts';
import { NodeHealth } from './node/node-health.ts';
import { NodeLease } from './node/node-lease.ts';
import { NodeRegistration } from './node/node-registration.ts';
import { PodLifecycleEvents } from './pods/lifecycle-events.ts';
import { PodWorkers } from './pods/pod-workers.ts';
import { ProbeManager } from './probes/probe-manager.ts';
import type { ContainerRuntime, Image } from './runtime.ts';
import { type ServingOptions, startKubeletServer } from './server/server.ts';
import { isMirror, isStatic } from './static-pods/manifest.ts';
import { StaticPods, type StaticPodsOptions } from './static-pods/static-pods.ts';
import { StatusManager } from './status/status-manager.ts';
import { createImageVolumes } from './volumes/image-volume.ts';
import { mountMemory } from './volumes/in-memory.ts';
import { recordingLocalPaths } from './volumes/local-path-reclaim.ts';
import { createObjectSources } from './volumes/object-sources.ts';
import { TokenManager } from './volumes/service-account-token.ts';
import { createVolumeManager, volumePlugins } from './volumes/volume-manager.ts';

const CRASH_BACK_OFF_MS = { initial: 10_000, max: 300_000 };
const DEFAULT_MAX_PODS = 110;
/** How long a kubelet that stops waits for its last events to be written. */
const FLUSH_MS = 1000;

export interface KubeletOptions {
  /** Acts as `system:node:<nodeName>`. */
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly nodeIp: string;
  /** Its address of the other family, in a dual-stack cluster. */
  readonly secondNodeIp?: string | undefined;
  /** The kubelet's own state is below `kubelet/` in it, and pods' logs in `logs/pods/`. */
  readonly dataDir: string;
  /** `unix:///path` of a CRI v1 runtime. */
  readonly runtimeEndpoint: string;
  /** Instead of connecting to `runtimeEndpoint`: for tests and scale runs. */
  readonly runtime?: ContainerRuntime;
  /** Absent: no HTTPS server. */
  readonly serving?: ServingOptions;
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  readonly logger: Logger;
  /** Default: `<dataDir>/logs/pods`. */
  readonly podLogsDir?: string;
  /** null: the node shall not have it. */
  readonly nodeLabels?: Readonly<Record<string, string | null>>;
  readonly taints?: readonly Taint[];
  readonly maxPods?: number;
  /** Kernel settings that pods may have besides the safe ones, such as `net.core.*`. */
  readonly allowedUnsafeSysctls?: readonly string[];
  /** Files of pods that run here whatever the API says. */
  readonly manifests?: Pick<StaticPodsOptions, 'directory' | 'decode' | 'complete'>;
  /** Import the images that ship with Balsa when they are missing (default: when the runtime is containerd). */
  readonly importImages?: boolean;
}

export interface Kubelet {
  /** Port of the HTTPS server. */
  readonly port: number;
  /** Stops looking after pods; they run on. */
  stop(): Promise<void>;
}

/**
 * Runs the kubelet: registers the node, keeps its status and lease, and brings the pods bound to it to life.
 * Resolves when the node is registered and the pods that the runtime already has are known. Rejects when the runtime does
 * not answer, or the server's port is taken.
 */
export async function startKubelet(options: KubeletOptions): Promise<Kubelet> {
  const { client, nodeName, nodeIp, logger } = options;
  const metrics = createKubeletMetrics();
  const runtime = options.runtime ?? connectRuntime(options.runtimeEndpoint, metrics.runtimeCalled);
  const version = await runtime.version();
  const paths = {
    root: join(options.dataDir, 'kubelet'),
    podLogs: options.podLogsDir ?? join(options.dataDir, 'logs/pods'),
  };
  const socket = options.runtimeEndpoint.replace(/^unix:\/\//, '');
  // Its file system is measured before there is a pod.
  mkdirSync(paths.root, { recursive: true });
  if (options.importImages ?? (options.runtime === undefined && version.runtimeName === 'containerd'))
    await importLocalImages({
      runtime,
      socket,
      images: localImages(imagesDirectory()),
      logger,
    });

  const recorder = createEventRecorder(client, { component: 'kubelet', host: nodeName, logger });
  const events = createKubeletEvents(recorder, nodeName);
  const tokens = new TokenManager(client);
  const sources = createObjectSources(client, tokens);
  const informers = createSharedInformers(client, logger);
  const podInformer = informers.informer(pods, { fieldSelector: `spec.nodeName=${nodeName}` });
  const serviceInformer = informers.informer(services);
  const resources = hostResources(options.dataDir, options.maxPods ?? DEFAULT_MAX_PODS);
  const health = new NodeHealth(runtime, () => lifecycle.age());
  const hostIps = [nodeIp, options.secondNodeIp ?? []].flat();
  const probes = new ProbeManager({ runtime, events, hostIps, onChange: (uid) => workers.wake(uid) });
  const storage = createCsi({ client, nodeName, paths, events, logger, reportNode: () => registration.refresh() });
  const imageManager = createImageManager(runtime, sources, events, join(paths.root, 'image-pulls'));
  const devices = new DeviceManager({
    directory: join(paths.root, 'device-plugins'),
    logger,
    onChange: () => void registration.refresh(),
  });
  const cgroups = { systemd: usesSystemdCgroups(), cgroup2: hasCgroup2(), hollow: options.runtime !== undefined };
  const tiers = new QosTiers(cpus().length, cgroups);
  const context: KubeletContext = {
    client,
    runtime,
    runtimeName: version.runtimeName,
    events,
    logger,
    metrics,
    paths,
    config: sources,
    devices,
    volumes: createVolumeManager(paths, recordingLocalPaths(sources, options.dataDir), [
      ...volumePlugins,
      createImageVolumes({ images: imageManager, runtime, socket }),
      storage.volumes,
    ]),
    images: imageManager,
    probes,
    status: new StatusManager(client, logger, (pod) => (isStatic(pod) ? staticPods?.mirrorOf(pod) : pod)),
    crashes: new BackOff(CRASH_BACK_OFF_MS.initial, CRASH_BACK_OFF_MS.max, Date.now),
    clusterDns: { servers: options.clusterDns, domain: options.clusterDomain },
    hostIps,
    node: { memoryBytes: resources.memoryBytes, cgroup2: hasCgroup2() },
    cgroups,
    allowedSysctls: options.allowedUnsafeSysctls ?? [],
    services: () => serviceInformer.lister.list(),
    allocatable: () => ({ ...resources.allocatable, ...devices.count('healthy') }),
    nodeObject: async (now) =>
      now ? client.get(nodes, { name: nodeName }).catch(() => registration.node) : registration.node,
    networkProblem: () => health.networkProblem,
    pressures: () => health.pressures,
    forgetTokens: (uid) => tokens.forget(uid),
  };
  const workers = new PodWorkers(context);

  let synced = false;
  const lifecycle = new PodLifecycleEvents({ runtime, logger, metrics }, (pod) => {
    if (workers.get(pod.uid) !== undefined) workers.wake(pod.uid);
    else if (synced && pod.states.size > 0 && !staticPods?.mayOwn(pod.uid)) workers.adoptOrphan(pod);
  });

  const server =
    options.serving === undefined
      ? undefined
      : await startKubeletServer({ context, workers, serving: options.serving, nodeName, logger });
  const port = server?.port ?? 10250;
  let images: readonly Image[] = [];
  const registration = new NodeRegistration({
    client,
    nodeName,
    labels: options.nodeLabels ?? {},
    taints: options.taints ?? [],
    events,
    logger,
    onNew: () => {
      if (options.runtime === undefined) storage.renew();
    },
    facts: async () => {
      const problem = await health.check();
      // A runtime that is down has not lost its images.
      if (health.runtimeAnswers) images = await runtime.listImages().catch(() => images);
      return {
        addresses: [
          ...hostIps.map((address) => ({ type: 'InternalIP', address })),
          { type: 'Hostname', address: nodeName },
        ],
        port,
        info: systemInfo(`${version.runtimeName}://${version.runtimeVersion}`, kubernetesVersion),
        resources: {
          ...resources,
          capacity: { ...resources.capacity, ...devices.count('all') },
          allocatable: context.allocatable(),
        },
        images,
        pressures: health.pressures,
        volumesInUse: await storage.volumes.inUse(),
        problem,
      };
    },
  });
  const lease = new NodeLease(client, nodeName, () => registration.node?.metadata.uid, logger);
  health.onNetworkReady = () => workers.wakeAll();

  const staticPods =
    options.manifests === undefined
      ? undefined
      : new StaticPods({
          ...options.manifests,
          nodeName,
          client,
          workers,
          status: context.status,
          informer: podInformer,
          node: () => registration.node,
          logger,
        });

  await tiers.update();
  await lifecycle.start();
  // They need no API, and may have to run for there to be one.
  await staticPods?.start();
  await registration.start();
  // Where the runtime is not a real one, no driver can mount anything, and no device is there to be had.
  if (options.runtime === undefined) {
    await storage.start();
    await mountMemory(paths).catch((err: unknown) => logger.error({ err }, 'secrets of pods will be on disk'));
    // Such as a path too long for a socket: a node without device plug-ins is a node all the same.
    await devices.start().catch((err: unknown) => logger.error({ err }, 'device plug-ins cannot register'));
  }
  lease.start();
  podInformer.addHandler({
    onAdd: (pod: Pod) => {
      if (!isMirror(pod)) workers.update(pod);
    },
    onUpdate: (pod: Pod, old: Pod) => {
      if (isMirror(pod)) return;
      // Deleted and made again between two looks: another pod of the same name.
      if (old.metadata?.uid !== pod.metadata?.uid) workers.remove(old);
      workers.update(pod);
    },
    onDelete: (pod: Pod) => workers.remove(pod),
  });
  await informers.start();
  staticPods?.mirror();
  synced = true;
  // What the runtime has and the API no longer knows was deleted while no kubelet ran.
  const adoptOrphans = (): void => {
    for (const pod of lifecycle.pods.values()) if (!staticPods?.mayOwn(pod.uid)) workers.adoptOrphan(pod);
  };
  adoptOrphans();
  const housekeeping = new Housekeeping({
    context,
    workers,
    lifecycle,
    health,
    tiers,
    nodeName,
    containerdSocket: options.runtime === undefined && version.runtimeName === 'containerd' ? socket : undefined,
    dataDir: options.dataDir,
    refreshNode: () => void registration.refresh(),
    adoptOrphans,
    releaseVolumes: () => storage.volumes.releaseUnused(),
  });
  housekeeping.start();
  const clock = startPeriodicCheck(Number.POSITIVE_INFINITY, async () => {
    workers.renewVolumes();
    return true;
  });
  logger.info({ node: nodeName, port, pods: workers.all.length }, 'kubelet is running');

  return {
    port,
    async stop() {
      await server?.stop();
      await storage.stop();
      devices.stop();
      await clock.stop();
      await housekeeping.stop();
      await staticPods?.stop();
      await lifecycle.stop();
      await informers.stop();
      probes.stop();
      await workers.stop();
      context.status.stop();
      await registration.stop();
      await lease.stop();
      await Promise.race([recorder.flush(), sleep(FLUSH_MS, undefined, { ref: false })]);
      if (options.runtime === undefined) runtime.close();
    },
  };
}
