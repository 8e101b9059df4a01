import type { Node, Pod, Service } from '../apimachinery/types/core-v1.ts';
import type { ApiClient, ObjectReader } from '../client/api-client.ts';
import type { KubeletSettings } from '../config/kubelet-settings.ts';
import type { Logger } from '../lib/logger.ts';
import type { LocalPathGuard, LocalPathUsage, PodFreezes } from '../volumes/entries/node/index.ts';
import type { BackOff } from './back-off.ts';
import type { Cgroups } from './container/cgroups.ts';
import type { ClusterDns } from './container/dns.ts';
import type { ConfigSource } from './container/environment.ts';
import type { NodeResources } from './container/resources.ts';
import type { ClaimManager } from './devices/claim-manager.ts';
import type { DeviceManager } from './devices/device-manager.ts';
import type { KubeletEvents } from './events.ts';
import type { KubeletHost } from './host.ts';
import type { ImageManager } from './images/image-manager.ts';
import type { ImportedImages } from './images/imported-images.ts';
import type { NodeImages } from './images/sharing/image-source.ts';
import type { KubeletMetrics } from './kubelet-metrics.ts';
import type { Pressures } from './node/node-status.ts';
import type { PodRanges } from './node/pod-ranges.ts';
import type { KubeletPaths } from './paths.ts';
import type { BandwidthLimiter } from './pods/bandwidth.ts';
import type { EndpointRemoval } from './pods/endpoint-removal.ts';
import type { RemovalQueue } from './pods/removal-queue.ts';
import type { SandboxQueue } from './pods/sandbox-queue.ts';
import type { ProbeManager } from './probes/probe-manager.ts';
import type { ContainerRuntime } from './runtime/runtime.ts';
import type { RuntimeFeatures } from './runtime/runtime-features.ts';
import type { Simulation } from './simulation.ts';
import type { StatusManager } from './status/status-manager.ts';
import type { VolumeManager } from './volumes/volume-manager.ts';

/** The dependencies of pod workers: the services of one kubelet, and the facts of its node. */
export interface KubeletContext {
  readonly client: ApiClient;
  /** The reader for objects that are read periodically. See `WatchedObjects`. */
  readonly watched: ObjectReader;
  readonly runtime: ContainerRuntime;
  /** Such as `containerd`. */
  readonly runtimeName: string;
  readonly runtimeSocket: string;
  readonly events: KubeletEvents;
  readonly logger: Logger;
  readonly metrics: KubeletMetrics;
  readonly paths: KubeletPaths;
  /** Where the logs of failed containers outlive their pods, and for how long. Absent on a simulated node. */
  readonly keptLogs?: { readonly directory: string; readonly retentionMs: number } | undefined;
  readonly settings: KubeletSettings;
  readonly config: ConfigSource;
  readonly devices: DeviceManager;
  readonly claims: ClaimManager;
  /** Why the runtime would ignore CDI devices, if it would. */
  readonly cdiProblem: () => Promise<string | undefined>;
  readonly volumes: VolumeManager;
  readonly localPaths: LocalPathGuard;
  readonly localPathUsage: LocalPathUsage;
  readonly freezes: PodFreezes;
  readonly images: ImageManager;
  /** The directories of an image's layers, the top first; none if the runtime does not show them. `containerId`: one made of it. */
  imageDirectories(image: string, containerId: string | undefined, signal: AbortSignal): Promise<readonly string[]>;
  readonly importedImages: ImportedImages;
  readonly nodeImages: NodeImages;
  readonly probes: ProbeManager;
  readonly status: StatusManager;
  readonly crashes: BackOff;
  readonly clusterDns: ClusterDns;
  readonly hostIps: readonly string[];
  readonly podRanges: PodRanges;
  readonly node: NodeResources;
  readonly cgroups: Cgroups;
  readonly bindSubPath: KubeletHost['bindSubPath'];
  /** Kernel settings that pods may have besides the safe ones. */
  readonly allowedSysctls: readonly string[];
  readonly bandwidthLimiter: BandwidthLimiter | undefined;
  /** Returns the features that the runtime last reported. With `now`, it asks the runtime again. */
  runtimeFeatures(now?: boolean): Promise<RuntimeFeatures>;
  services(): readonly Service[];
  allocatable(): Readonly<Record<string, string>>;
  /** The Node object as it was last seen, or as it is now. */
  nodeObject(now: boolean): Promise<Node | undefined>;
  /** Why pods cannot have a network now; undefined when they can. */
  networkProblem(): string | undefined;
  /** Resolves once NetworkPolicies hold for a pod at its sandbox's addresses. Rejects when they cannot be enforced. */
  readonly isolate?: ((pod: Pod, ips: readonly string[]) => Promise<void>) | undefined;
  /** False only if the cluster is known to have none. */
  mayHaveNetworkPolicies(): boolean;
  /** Absent on a node that is simulated, or runs without a server. */
  readonly endpointRemoval?: EndpointRemoval | undefined;
  readonly sandboxQueue: SandboxQueue;
  readonly removalQueue: RemovalQueue;
  readonly simulation?: Simulation | undefined;
  pressures(): Pressures;
  isShuttingDown(): boolean;
  isOutOfService(): boolean;
  /** A pod's tokens are needed no more. */
  forgetTokens(uid: string): void;
  /** Drops the keys of a pod that has ended, and ends the watches that only its certificates and trust bundles needed. */
  forgetCertificates(uid: string): void;
  /** The next volume to be set up reads its ConfigMaps and Secrets from the API: all, or those of one pod. */
  expireVolumeSources(pod?: Pod): void;
  /** A pod is gone: stops watching the objects that none of the others needs. */
  releaseVolumeSources(pod: Pod, others: readonly Pod[]): void;
}
