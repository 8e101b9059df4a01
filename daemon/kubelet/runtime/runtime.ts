import type {
  Container,
  ContainerConfig,
  ContainerFilter,
  ContainerStats,
  ContainerStatus,
  FilesystemUsage,
  Image,
  LinuxContainerResources,
  PodSandbox,
  PodSandboxConfig,
  PodSandboxFilter,
  PodSandboxStats,
  PodSandboxStatus,
  RuntimeCondition,
  VersionResponse,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import type { RuntimeFeatures } from './runtime-features.ts';

export type {
  Container,
  ContainerConfig,
  ContainerStats,
  ContainerStatus,
  FilesystemUsage,
  Image,
  LinuxContainerResources,
  PodSandbox,
  PodSandboxConfig,
  PodSandboxStats,
  PodSandboxStatus,
  RuntimeCondition,
} from '../../../proto/generated/cri/runtime/v1/api.ts';

export type CgroupDriver = 'cgroupfs' | 'systemd';

export interface ExecResult {
  readonly stdout: Buffer;
  readonly stderr: Buffer;
  readonly exitCode: number;
}

export interface ExecOptions {
  readonly containerId: string;
  readonly command: readonly string[];
  readonly tty: boolean;
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
}

/** An image's settings for running it. */
export interface ImageConfig {
  readonly architecture: string | undefined;
  readonly entrypoint: readonly string[];
  readonly cmd: readonly string[];
  readonly workingDir: string;
  /** The image's variable PATH. */
  readonly path: string | undefined;
  readonly stopSignal?: string | undefined;
  /** The paths of its VOLUME instructions. */
  readonly volumes?: readonly string[];
}

export interface RegistryAuth {
  readonly username?: string;
  readonly password?: string;
  readonly auth?: string;
  readonly serverAddress?: string;
  readonly identityToken?: string;
  readonly registryToken?: string;
}

/**
 * The services of the Container Runtime Interface, v1. Times are nanoseconds and absent values zero, as on the wire.
 * Removing or stopping what is gone already succeeds. Every failure is a `RuntimeError`.
 */
export interface ContainerRuntime {
  version(): Promise<VersionResponse>;
  /** `RuntimeReady` and `NetworkReady`. */
  status(): Promise<readonly RuntimeCondition[]>;
  features(): Promise<RuntimeFeatures>;
  /** Undefined when the runtime does not say, as containerd before 2.0. */
  cgroupDriver(): Promise<CgroupDriver | undefined>;
  /** The handlers that a RuntimeClass may name. Undefined when the runtime does not say. */
  handlerNames(): Promise<readonly string[] | undefined>;
  updatePodCidr(podCidr: string): Promise<void>;

  runPodSandbox(config: PodSandboxConfig, runtimeHandler: string, options?: { mayShareShim: boolean }): Promise<string>;
  stopPodSandbox(id: string): Promise<void>;
  removePodSandbox(id: string): Promise<void>;
  podSandboxStatus(id: string): Promise<PodSandboxStatus>;
  listPodSandboxes(filter?: Partial<PodSandboxFilter>): Promise<readonly PodSandbox[]>;

  createContainer(sandboxId: string, config: ContainerConfig, sandbox: PodSandboxConfig): Promise<string>;
  startContainer(id: string): Promise<void>;
  /** The stop signal, and SIGKILL after `timeoutSeconds`. `signal`: see `unconfirmedStopSignal`. */
  stopContainer(id: string, timeoutSeconds: number, signal?: string): Promise<void>;
  removeContainer(id: string): Promise<void>;
  listContainers(filter?: Partial<ContainerFilter>): Promise<readonly Container[]>;
  containerStatus(id: string): Promise<ContainerStatus>;
  /** The id of a running container's first process. Undefined when the runtime does not say. */
  containerPid(id: string): Promise<number | undefined>;
  updateContainerResources(id: string, resources: LinuxContainerResources): Promise<void>;
  reopenContainerLog(id: string): Promise<void>;

  /** Runs to the end and collects the output; `timeoutSeconds` 0 means no limit, and running over it is DEADLINE_EXCEEDED. */
  execSync(id: string, command: readonly string[], timeoutSeconds: number, signal?: AbortSignal): Promise<ExecResult>;
  /** These three yield the URL of the runtime's streaming server to connect the client to. */
  exec(options: ExecOptions): Promise<string>;
  attach(options: Omit<ExecOptions, 'command'>): Promise<string>;
  portForward(sandboxId: string, ports: readonly number[]): Promise<string>;

  /** Calls back whenever a sandbox or a container has changed its state. Settles when the runtime ends the stream. */
  followEvents?(onEvent: () => void, signal: AbortSignal): Promise<void>;

  listContainerStats(filter?: { podSandboxId: string }): Promise<readonly ContainerStats[]>;
  listPodSandboxStats(): Promise<readonly PodSandboxStats[]>;

  listImages(): Promise<readonly Image[]>;
  /** Undefined when the node does not have it. */
  imageStatus(image: string): Promise<Image | undefined>;
  /** Returns the runtime's ID for an image's whole stack of layers, or undefined if it reports none. */
  imageLayers(image: string): Promise<string | undefined>;
  /** Undefined when the runtime does not say. */
  imageConfig(image: string): Promise<ImageConfig | undefined>;
  /** Resolves to the reference to create containers from. */
  pullImage(
    image: string,
    auth: RegistryAuth | undefined,
    sandbox: PodSandboxConfig | undefined,
    signal?: AbortSignal,
  ): Promise<string>;
  removeImage(image: string): Promise<void>;
  imageFsInfo(): Promise<readonly FilesystemUsage[]>;
  close(): void;
}
