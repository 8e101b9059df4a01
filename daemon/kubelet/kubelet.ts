import type { ComponentReport } from '../apimachinery/balsa/component-report.ts';
import type { FillingDisk } from '../apimachinery/balsa/low-space.ts';
import type { Pod, Taint } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer } from '../client/informer.ts';
import { measuredClient } from '../client/measured-client.ts';
import { defaultKubeletSettings, type KubeletSettings } from '../config/kubelet-settings.ts';
import { isRuntimeError } from '../host/runtime-error.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import type { Logger } from '../lib/logger.ts';
import type { OpenApiRelay } from '../volumes/entries/node/index.ts';
import type { StreamJobs } from '../volumes/operations/rules/job.ts';
import { awaitingComponents } from './components/awaiting-runtime.ts';
import type { OfflineOptions } from './components/offline.ts';
import { type KubeletEnv, type KubeletParts, kubeletComponents } from './components/table.ts';
import type { KubeletContext } from './context.ts';
import type { KubeletHost } from './host.ts';
import type { ImageDirectoryOptions } from './images/image-directory.ts';
import type { ImageRelay } from './images/sharing/relay-client.ts';
import { createKubeletMetrics } from './kubelet-metrics.ts';
import type { CloudOptions } from './node/cloud-provider.ts';
import type { BandwidthLimiter } from './pods/bandwidth.ts';
import type { AdministratorRoutes, ServingOptions } from './server/server.ts';
import type { Simulation } from './simulation.ts';
import type { StaticPodsOptions } from './static-pods/static-pods.ts';

export interface KubeletOptions {
  /** Acts as `system:node:<nodeName>`. */
  readonly client: ApiClient;
  /** Reads EndpointSlices and other Nodes, which a kubelet may not. Absent: pods stop without waiting for the proxies. */
  readonly proxyClient?: ApiClient | undefined;
  /** Reads the Nodes that hold the other copies of replicated volumes, also without `fast-failover`. */
  readonly nodesClient?: ApiClient | undefined;
  /** The proxy's client too, but also without fast-failover. Its informers show what the node last knew of the cluster. */
  readonly networkClient?: ApiClient | undefined;
  /** Reads the ConfigMaps, Secrets, claims, volumes and tokens of pods. Default: `client`. */
  readonly podObjects?: ((client: ApiClient) => Pick<ApiClient, 'get' | 'createSubresource'>) | undefined;
  /** See `KubeletContext`. */
  readonly isolate?: KubeletContext['isolate'];
  readonly mayHaveNetworkPolicies?: KubeletContext['mayHaveNetworkPolicies'];
  /** The ranges from which Balsa's pod network gives out addresses on this host. */
  readonly podCidrs?: () => readonly string[];
  readonly nodeName: string;
  readonly nodeIp: string;
  /** The node's address of the other family, in a dual-stack cluster. */
  readonly secondNodeIp?: string | undefined;
  readonly externalIps?: readonly string[];
  /** The kubelet's own state is below `kubelet/` in it, and pods' logs in `logs/pods/`. */
  readonly dataDir: string;
  readonly host: KubeletHost;
  /** Why no pod can start on this host. The node is NotReady while there is a reason. */
  readonly hostProblems?: () => Promise<readonly string[]>;
  /** Set with Balsa's own containerd. */
  readonly containerdRoot?: string | undefined;
  /** Whether pods of one namespace share the shims of Balsa's own containerd. */
  readonly sharesShims?: boolean;
  /** Whether this node is the cluster's only one, and may renew its Lease rarely. */
  readonly isLoneNode?: () => Promise<boolean>;
  /** Names a failing disk that pods need. The node then has DiskPressure, which keeps new pods away, but evicts none. */
  readonly diskProblem?: () => string | undefined;
  /** Absent: no HTTPS server. */
  readonly serving?: ServingOptions;
  readonly keptLogsRetentionMs?: () => number;
  readonly administratorRoutes?: AdministratorRoutes | undefined;
  readonly openApiRelay?: OpenApiRelay;
  /** Absent: no image comes from other nodes. */
  readonly imageRelay?: ImageRelay;
  readonly clusterDns: readonly string[];
  readonly clusterDomain: string;
  /** Default: the host's own. */
  readonly resolvConf?: string | undefined;
  readonly logger: Logger;
  /** Default: `<dataDir>/logs/pods`. */
  readonly podLogsDir?: string;
  /** Where the runtime keeps pods' network namespaces, unless that is /run/netns. */
  readonly privateNetnsDir?: string | undefined;
  /** null: the node shall not have it. */
  readonly nodeLabels?: Readonly<Record<string, string | null>>;
  /** Set only on a new Node. */
  readonly nodeAnnotations?: Readonly<Record<string, string>>;
  /** How this node's flags differ from the cluster's settings. It is kept in an annotation of the Node. */
  readonly settingOverrides?: () => string | undefined;
  /** The state of the node's components, for the condition ComponentsDegraded. Absent: the Node does not have it. */
  readonly componentReport?: (() => ComponentReport) | undefined;
  readonly taints?: readonly Taint[];
  readonly cloud?: CloudOptions;
  readonly maxPods?: number;
  /** Default: those of a node without options. */
  readonly settings?: KubeletSettings;
  /** Kernel settings that pods may have besides the safe ones, such as `net.core.*`. */
  readonly allowedUnsafeSysctls?: readonly string[];
  /** Frees the pod addresses that none of these sandboxes holds. */
  readonly releaseLeakedAddresses?: (sandboxIds: readonly string[]) => Promise<void>;
  /** Applies the bandwidth annotations of pods. */
  readonly bandwidthLimiter?: BandwidthLimiter;
  /** Files of pods that run here whatever the API says. */
  readonly manifests?: Pick<StaticPodsOptions, 'directory' | 'decode' | 'complete'>;
  /** Archives of images to import. */
  readonly imageDirectory?: ImageDirectoryOptions;
  /** Set while `client` answers from the node's checkpoint. */
  readonly offline?: OfflineOptions;
  readonly simulation?: Simulation;
  /** Called when a runtime answers that was down at the start. Absent: such a start fails. */
  readonly restart?: () => void;
  /** Gives up the start. */
  readonly signal?: AbortSignal;
}

export interface Kubelet {
  /** Port of the HTTPS server. */
  readonly port: number;
  /** The pods that are bound to this node. */
  readonly pods: Informer<Pod>;
  /** Absent while the container runtime is awaited. */
  readonly volumeJobs?: StreamJobs;
  /** Why the container runtime cannot be used, or a shutdown would not be graceful. */
  problem(): string | undefined;
  /** A row for `balsactl status` for each part that has a problem, and each archive that cannot be imported. */
  troubledParts(): ComponentStatus[];
  /** Absent while the container runtime is awaited. */
  readonly fillingDisks?: () => readonly FillingDisk[];
  /** Moves the node's traffic to other nodes, before the host shuts down. Absent while the runtime is awaited. */
  readonly handOver?: () => Promise<void>;
  /** Delays a shutdown of the host while a replicated volume cannot switch to its other copy yet. */
  readonly waitForOtherCopies?: (onWaiting: (status: string) => void) => Promise<void>;
  /** Ends the users of replicated volumes and removes their devices, before the host shuts down. */
  readonly leaveReplicatedVolumes?: () => Promise<void>;
  /** Stops looking after pods; they run on. */
  stop(): Promise<void>;
}

/**
 * Runs the kubelet: registers the node, keeps its status and lease, and brings the pods bound to it to life.
 * Resolves when the node is registered and the pods that the runtime already has are known. Rejects when the server's port
 * is taken. Without its runtime it only reports the node as NotReady, until `restart`.
 */
export async function startKubelet(options: KubeletOptions): Promise<Kubelet> {
  const { nodeName, logger } = options;
  const metrics = createKubeletMetrics();
  const client = measuredClient(options.client, metrics.apiCalled);
  const env = { options: { ...options, client }, metrics, settings: options.settings ?? defaultKubeletSettings() };
  const start = async (runtimeError?: unknown): Promise<ComponentManager<KubeletParts, KubeletEnv>> => {
    const table = runtimeError === undefined ? kubeletComponents : awaitingComponents;
    const manager = new ComponentManager<KubeletParts, KubeletEnv>(table, {
      env: { ...env, runtimeError },
      logger,
      logField: 'part',
      onUncaught: 'escalate',
    });
    await manager.start(options.signal);
    return manager;
  };
  let isWaiting = false;
  const parts = await start().catch((err: unknown) => {
    if (!isRuntimeError(err) || options.restart === undefined) throw err;
    logger.warn({ err }, 'the container runtime does not answer: the node is NotReady until it does');
    isWaiting = true;
    return start(err);
  });
  const { port } = parts.get('node');
  const { workers, health, podInformer: pods } = parts.get('pods');
  const stop = (): Promise<void> => parts.stop();
  const runtimeProblem = (): string => health.hostProblems.join('; ') || health.runtimeProblem;
  if (isWaiting) return { port, pods, problem: runtimeProblem, troubledParts: () => [], stop };
  const shutdown = parts.get('shutdown');
  const housekeeping = parts.get('housekeeping');
  const replication = () => parts.get('pods').context.localPaths.replication;
  logger.info({ node: nodeName, port, pods: workers.all.length }, 'kubelet is running');
  return {
    port,
    pods,
    handOver: () => parts.get('shutdown-handover').run(),
    waitForOtherCopies: async (onWaiting) => replication()?.waitForOtherCopies(onWaiting),
    leaveReplicatedVolumes: async () => replication()?.leaveForShutdown(),
    fillingDisks: () => housekeeping.fillingDisks,
    volumeJobs: parts.get('volume-jobs'),
    problem: () => (health.runtimeAnswers ? health.hostProblems.join('; ') || shutdown?.problem : runtimeProblem()),
    troubledParts: () => [
      ...parts.status().filter(({ state, message }) => state !== 'running' || message !== ''),
      ...(parts.get('image-directory')?.failures('images/') ?? []),
    ],
    stop,
  };
}
