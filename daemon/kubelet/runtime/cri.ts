import { basename } from 'node:path';
import {
  AuthConfig,
  CgroupDriver,
  ContainerFilter,
  ContainerStatsFilter,
  ImageSpec,
  ImageServiceService as Images,
  PodSandboxFilter,
  RuntimeServiceService as Runtime,
} from '../../../proto/generated/cri/runtime/v1/api.ts';
import { isRuntimeError, RuntimeError } from '../../host/runtime-error.ts';
import { BoundedCache, cacheBytes, jsonBytes } from '../../lib/bounded-cache.ts';
import { retryStop } from '../pods/retry-stop.ts';
import { hostHasSeLinux } from '../security-modules/selinux-host.ts';
import { connectUnary, type Method } from '../unary-client.ts';
import { despiteTornCniCache } from './containerd/cni-cache.ts';
import { type SignalAndWait, stopSignalSender } from './containerd/stop-signals.ts';
import type { ContainerRuntime, ImageConfig } from './runtime.ts';
import { featuresOf } from './runtime-features.ts';
import { traitsOf } from './runtime-traits.ts';

const defaultTimeoutMs = 120_000;
/** Time for a busy runtime to start and kill a command. containerd does not answer while a child of the killed command holds its output open. */
const execOverheadMs = 10_000;
/** A runtime that cannot say within this time how it is counts as down. */
const statusTimeoutMs = 10_000;
/** Sandboxes wait for CNI plugins, which may be slow. */
const sandboxTimeoutMs = 240_000;
/** Runtimes give up on a pull that makes no progress, some only if they are configured to. */
const pullTimeoutMs = 3_600_000;

async function ignoreNotFound(action: Promise<unknown>): Promise<void> {
  try {
    await action;
  } catch (error) {
    if (!isRuntimeError(error, 'NotFound')) throw error;
  }
}

/** cri-dockerd reports a container or sandbox that is gone as Unknown. If `list` does not find it, the error becomes NotFound. */
async function unlessUnlisted<T>(action: Promise<T>, list: () => Promise<readonly unknown[]>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (isRuntimeError(error, 'Unknown') && (await list()).length === 0)
      throw new RuntimeError('NotFound', error.details);
    throw error;
  }
}

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new RuntimeError('Internal', `the runtime answered without ${what}`);
  return value;
}

/** cri-dockerd answers without a scheme: `//127.0.0.1:<port>/cri/exec/<token>`. */
function streamingUrl({ url }: { url: string }): string {
  const { protocol, href } = new URL(url, 'http://127.0.0.1');
  if (protocol === 'http:') return href;
  throw new RuntimeError(
    'Unimplemented',
    "the runtime's streaming server uses TLS: turn that off in its configuration",
  );
}

interface OciImage {
  readonly architecture?: string;
  readonly config?: {
    Entrypoint?: string[] | null;
    Cmd?: string[] | null;
    Env?: string[] | null;
    WorkingDir?: string;
    StopSignal?: string;
    Volumes?: Record<string, unknown> | null;
  };
}

const imageConfigOf = (image: OciImage | undefined): ImageConfig | undefined =>
  image && {
    architecture: image.architecture,
    entrypoint: image.config?.Entrypoint ?? [],
    cmd: image.config?.Cmd ?? [],
    workingDir: image.config?.WorkingDir ?? '',
    path: image.config?.Env?.findLast((variable) => variable.startsWith('PATH='))?.slice('PATH='.length),
    stopSignal: image.config?.StopSignal,
    volumes: Object.keys(image.config?.Volumes ?? {}),
  };

/** Told of each call that has ended: its method, how long it took, and whether it failed. */
export type CallObserver = (method: string, seconds: number, failed: boolean) => void;

type Call = <Request, Response>(
  method: Method<Request, Response>,
  request: Request,
  timeoutMs?: number,
  signal?: AbortSignal,
) => Promise<Response>;

/** The CRI v1 runtime behind `endpoint` (`unix:///path`). Connects on the first call and again whenever the link is lost. */
export function connectRuntime(endpoint: string, observe: CallObserver = () => {}): ContainerRuntime & Disposable {
  const client = connectUnary(endpoint);
  const call: Call = async (method, request, timeoutMs = defaultTimeoutMs, signal) => {
    const began = performance.now();
    let failed = true;
    try {
      const response = await client.call(method, request, timeoutMs, signal);
      failed = false;
      return response;
    } finally {
      observe(basename(method.path), (performance.now() - began) / 1000, failed);
    }
  };

  return {
    ...runtimeCalls(call),
    ...sandboxCalls(call),
    ...containerCalls(call, stopSignalSender(endpoint)),
    ...streamingCalls(call),
    ...imageCalls(call),
    followEvents: (onEvent, signal) => client.follow(Runtime.getContainerEvents, {}, onEvent, signal),
    close: client.close,
    [Symbol.dispose]: client.close,
  };
}

function runtimeCalls(call: Call) {
  return {
    version: () => call(Runtime.version, { version: 'v1' }),
    status: async () => (await call(Runtime.status, { verbose: false }, statusTimeoutMs)).status?.conditions ?? [],
    async features() {
      const seLinux = hostHasSeLinux();
      return featuresOf(await call(Runtime.status, { verbose: seLinux }, statusTimeoutMs), seLinux);
    },
    async cgroupDriver() {
      try {
        const { linux } = await call(Runtime.runtimeConfig, {});
        return linux && (linux.cgroupDriver === CgroupDriver.SYSTEMD ? 'systemd' : 'cgroupfs');
      } catch (error) {
        if (isRuntimeError(error, 'Unimplemented')) return undefined;
        throw error;
      }
    },
    async handlerNames() {
      const { runtimeHandlers, info } = await call(Runtime.status, { verbose: true }, statusTimeoutMs);
      // containerd 1.x has them only in its configuration.
      const { containerd } = JSON.parse(info['config'] ?? '{}') as { containerd?: { runtimes?: object } };
      const names = new Set([...runtimeHandlers.map(({ name }) => name), ...Object.keys(containerd?.runtimes ?? {})]);
      return names.size === 0 ? undefined : [...names].filter((name) => name !== '').sort();
    },
    async updatePodCidr(podCidr) {
      await call(Runtime.updateRuntimeConfig, { runtimeConfig: { networkConfig: { podCidr } } });
    },
    listContainerStats: async (filter) =>
      (await call(Runtime.listContainerStats, { filter: filter && ContainerStatsFilter.fromPartial(filter) })).stats,
    listPodSandboxStats: async () => (await call(Runtime.listPodSandboxStats, { filter: undefined })).stats,
  } satisfies Partial<ContainerRuntime>;
}

function sandboxCalls(call: Call) {
  const listPodSandboxes: ContainerRuntime['listPodSandboxes'] = async (filter) =>
    (await call(Runtime.listPodSandbox, { filter: filter && PodSandboxFilter.fromPartial(filter) })).items;
  const onSandbox = <T>(id: string, action: Promise<T>): Promise<T> =>
    unlessUnlisted(action, () => listPodSandboxes({ id }));
  return {
    async runPodSandbox(config, runtimeHandler) {
      return (await call(Runtime.runPodSandbox, { config, runtimeHandler }, sandboxTimeoutMs)).podSandboxId;
    },
    stopPodSandbox: (podSandboxId) =>
      despiteTornCniCache(podSandboxId, () =>
        ignoreNotFound(call(Runtime.stopPodSandbox, { podSandboxId }, sandboxTimeoutMs)),
      ),
    removePodSandbox: (podSandboxId) =>
      despiteTornCniCache(podSandboxId, () => ignoreNotFound(call(Runtime.removePodSandbox, { podSandboxId }))),
    async podSandboxStatus(podSandboxId) {
      const response = await onSandbox(podSandboxId, call(Runtime.podSandboxStatus, { podSandboxId, verbose: false }));
      return required(response.status, 'a sandbox status');
    },
    listPodSandboxes,
  } satisfies Partial<ContainerRuntime>;
}

function containerCalls(call: Call, signalAndWait: SignalAndWait) {
  const listContainers: ContainerRuntime['listContainers'] = async (filter) =>
    (await call(Runtime.listContainers, { filter: filter && ContainerFilter.fromPartial(filter) })).containers;
  const relaysSignals = async (): Promise<boolean> =>
    traitsOf((await call(Runtime.version, { version: 'v1' })).runtimeName).relaysSignals === true;
  const onContainer = <T>(id: string, action: Promise<T>): Promise<T> =>
    unlessUnlisted(action, () => listContainers({ id }));
  return {
    async createContainer(podSandboxId, config, sandboxConfig) {
      return (await call(Runtime.createContainer, { podSandboxId, config, sandboxConfig })).containerId;
    },
    async startContainer(containerId) {
      await call(Runtime.startContainer, { containerId });
    },
    async stopContainer(containerId, graceSeconds, signal) {
      const isRelayed = signal !== undefined && (await relaysSignals());
      if (isRelayed && graceSeconds > 0) await signalAndWait(containerId, signal, graceSeconds);
      // Without a timeout, the runtime sends only SIGKILL.
      const timeoutSeconds = isRelayed ? 0 : graceSeconds;
      const request = { containerId, timeout: BigInt(Math.max(0, Math.ceil(timeoutSeconds))) };
      const timeoutMs = timeoutSeconds * 1000 + defaultTimeoutMs;
      const stop = () => ignoreNotFound(onContainer(containerId, call(Runtime.stopContainer, request, timeoutMs)));
      // A container that has obeyed its signal is exiting just now, which can make the call fail.
      return isRelayed ? retryStop(stop) : stop();
    },
    removeContainer: (containerId) =>
      ignoreNotFound(onContainer(containerId, call(Runtime.removeContainer, { containerId }))),
    listContainers,
    async containerStatus(containerId) {
      const response = await onContainer(containerId, call(Runtime.containerStatus, { containerId, verbose: false }));
      return required(response.status, 'a container status');
    },
    async containerPid(containerId) {
      const { info } = await call(Runtime.containerStatus, { containerId, verbose: true });
      return (JSON.parse(info['info'] ?? '{}') as { pid?: number }).pid;
    },
    async updateContainerResources(containerId, linux) {
      await call(Runtime.updateContainerResources, { containerId, linux, windows: undefined, annotations: {} });
    },
    async reopenContainerLog(containerId) {
      await call(Runtime.reopenContainerLog, { containerId });
    },
  } satisfies Partial<ContainerRuntime>;
}

function streamingCalls(call: Call) {
  return {
    execSync: (containerId, command, timeoutSeconds, signal) =>
      call(
        Runtime.execSync,
        { containerId, cmd: [...command], timeout: BigInt(Math.max(0, Math.ceil(timeoutSeconds))) },
        timeoutSeconds === 0 ? 0 : timeoutSeconds * 1000 + execOverheadMs,
        signal,
      ),
    async exec({ command, ...options }) {
      return streamingUrl(await call(Runtime.exec, { ...options, cmd: [...command] }));
    },
    attach: async (options) => streamingUrl(await call(Runtime.attach, options)),
    portForward: async (podSandboxId, ports) =>
      streamingUrl(await call(Runtime.portForward, { podSandboxId, port: [...ports] })),
  } satisfies Partial<ContainerRuntime>;
}

/** An ID is a digest that covers the image's configuration, whereas a name can move to another image. */
const isImageId = (image: string): boolean => /^sha256:[0-9a-f]{64}$/.test(image);

function imageCalls(call: Call) {
  const configs = new BoundedCache<ImageConfig>(cacheBytes.small);
  const imageSpec = (image: string): ImageSpec => ImageSpec.fromPartial({ image });
  return {
    listImages: async () => (await call(Images.listImages, { filter: undefined })).images,
    async imageStatus(image) {
      return (await call(Images.imageStatus, { image: imageSpec(image), verbose: false })).image;
    },
    async imageLayers(image) {
      const { info } = await call(Images.imageStatus, { image: imageSpec(image), verbose: true });
      return (JSON.parse(info['info'] ?? '{}') as { chainID?: string }).chainID;
    },
    async imageConfig(image) {
      const known = configs.get(image);
      if (known !== undefined) return known;
      const { info } = await call(Images.imageStatus, { image: imageSpec(image), verbose: true });
      const config = imageConfigOf((JSON.parse(info['info'] ?? '{}') as { imageSpec?: OciImage }).imageSpec);
      if (config !== undefined && isImageId(image)) configs.set(image, config, jsonBytes(config));
      return config;
    },
    async pullImage(image, auth, sandboxConfig, signal) {
      const request = { image: imageSpec(image), auth: auth && AuthConfig.fromPartial(auth), sandboxConfig };
      return (await call(Images.pullImage, request, pullTimeoutMs, signal)).imageRef;
    },
    removeImage: (image) => ignoreNotFound(call(Images.removeImage, { image: imageSpec(image) })),
    imageFsInfo: async () => (await call(Images.imageFsInfo, {})).imageFilesystems,
  } satisfies Partial<ContainerRuntime>;
}
