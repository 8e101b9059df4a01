import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ContainerAllocateResponse, RegistrationService } from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import type { ContainerDevices } from '../../../proto/generated/podresources/v1/api.ts';
import { isSidecar } from '../../apimachinery/host-ports.ts';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { replaceFile } from '../../lib/replace-file.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { type GrpcServer, startGrpcServer } from '../../transport/grpc/server.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { uidOf } from '../container/labels.ts';
import type { PluginHandler } from '../csi/plugin-registry.ts';
import { DeviceAssignments, readList } from './device-assignments.ts';
import { DevicePlugin, defaultGraceMs, optionsOf } from './device-plugin.ts';

const pluginApiVersion = 'v1beta1';
const socketName = 'kubelet.sock';
const checkpointName = 'assignments.json';
const resourcesName = 'resources.json';
const listenBackoff = { initialMs: 250, maxMs: 60_000 };

export interface DeviceManagerOptions {
  /** Where plug-ins look for the kubelet's socket, and put their own. */
  readonly directory: string;
  readonly logger: Logger;
  /** The node has more, fewer or other devices than before. */
  readonly onChange: () => void;
  /** Milliseconds after which the devices of a plug-in that has gone are no longer the node's. */
  readonly graceMs?: number;
}

/**
 * Hardware that device plug-ins announce (GPUs and the like): counted as resources of the node, and given to the containers
 * that ask for them in their limits. Semantics: the device plug-in API of Kubernetes, v1beta1.
 */
export class DeviceManager {
  readonly #options: DeviceManagerOptions;
  readonly #assignments: DeviceAssignments;
  readonly #plugins = new Map<string, DevicePlugin>();
  /** Each resource that a plug-in has ever registered here. Other extended resources are an administrator's, and have no devices. */
  #resources: ReadonlySet<string> | undefined;
  #server: GrpcServer | undefined;
  #retry: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** Allocations run one at a time, so that two containers cannot get the same device. */
  readonly #allocating = new Mutex();

  constructor(options: DeviceManagerOptions) {
    this.#options = options;
    this.#assignments = new DeviceAssignments(join(options.directory, checkpointName));
  }

  /** Rejects when it cannot listen, as on a disk without free inodes, and keeps trying until it is stopped. */
  async start(): Promise<void> {
    try {
      await this.#listen();
    } catch (error) {
      this.#listenLater(0);
      throw error;
    }
  }

  #listenLater(failures: number): void {
    if (this.#isStopped) return;
    const { logger } = this.#options;
    const retry = async (): Promise<void> => {
      try {
        await this.#listen();
        if (!this.#isStopped) logger.info('device plugins can register');
      } catch (error) {
        logger.debug({ err: error }, 'device plugins still cannot register');
        this.#listenLater(failures + 1);
      }
    };
    this.#retry = setTimeout(guarded(this.#options.logger, retry), backoffMs(failures, listenBackoff)).unref();
  }

  /** Reads the files at the first use: static pods and plug-ins may come before `start`. */
  #load(): ReadonlySet<string> {
    if (this.#resources === undefined) {
      this.#assignments.load();
      const assigned = this.#assignments.all.map(({ resource }) => resource);
      this.#resources = new Set([...readList<string>(join(this.#options.directory, resourcesName)), ...assigned]);
    }
    return this.#resources;
  }

  async #listen(): Promise<void> {
    const { directory, logger } = this.#options;
    await mkdir(directory, { recursive: true, mode: 0o750 });
    this.#load();
    // Plug-ins see their sockets go, and register again.
    for (const entry of await readdir(directory, { withFileTypes: true }))
      if (![checkpointName, resourcesName].includes(entry.name) && !entry.isDirectory())
        await rm(join(directory, entry.name), { force: true });
    if (this.#isStopped) return;

    const { path, requestDeserialize, responseSerialize } = RegistrationService.register;
    const register = async (request: Buffer): Promise<Buffer> => {
      const { resourceName, endpoint, version } = requestDeserialize(request);
      await this.#register(resourceName, join(directory, endpoint), [version]);
      return responseSerialize({});
    };
    this.#server = await startGrpcServer({
      socketPath: join(directory, socketName),
      host: '',
      port: 0,
      tls: undefined,
      methods: new Map([[path, { unary: register }]]),
      maxMessageBytes: 65_536,
      statusOf: (error) => ({ status: grpcStatus.invalidArgument, message: errorMessage(error) }),
      logger,
    });
    if (this.#isStopped) await this.#server.stop();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#retry);
    void this.#server?.stop();
    for (const plugin of this.#plugins.values()) plugin.close();
  }

  /** Takes plug-ins that register through `plugins_registry`. `hostPath` translates the socket's path that one names. */
  pluginHandler(hostPath: (path: string) => string): PluginHandler {
    return {
      register: ({ name, endpoint, versions }) => this.#register(name, hostPath(endpoint), versions),
      // The end of its stream tells the same.
      deregister: async () => {},
    };
  }

  async #register(resourceName: string, endpoint: string, versions: readonly string[]): Promise<void> {
    const { directory, logger, onChange, graceMs = defaultGraceMs } = this.#options;
    if (!versions.includes(pluginApiVersion))
      throw new Error(
        `requested API version "${versions.join()}" is not supported by kubelet. Supported version is ["${pluginApiVersion}"]`,
      );
    if (!/^[^/]+\/[^/]+$/.test(resourceName) || /(^|\.)kubernetes\.io\//.test(resourceName))
      throw new Error(`the ResourceName "${resourceName}" is invalid`);
    const socket = `unix://${endpoint}`;
    const options = await optionsOf(socket);
    await mkdir(directory, { recursive: true, mode: 0o750 });
    if (this.#isStopped) throw new Error('the kubelet is stopping');
    const resources = new Set([...this.#load(), resourceName]);
    replaceFile(join(directory, resourcesName), JSON.stringify([...resources]));
    this.#resources = resources;
    this.#plugins.get(resourceName)?.close();
    const handlers = {
      onChange,
      onEnd: () => {
        if (this.#isStopped || this.#plugins.get(resourceName) !== plugin) return;
        logger.warn({ resource: resourceName }, 'a device plugin has gone');
        onChange();
      },
    };
    const plugin = new DevicePlugin(resourceName, socket, options, { ...handlers, logger }, graceMs);
    this.#plugins.set(resourceName, plugin);
    logger.info({ resource: resourceName, endpoint }, 'a device plugin has registered');
  }

  /** How many devices the node has of each resource, or how many of them work. */
  count(which: 'all' | 'healthy'): Readonly<Record<string, string>> {
    const counts = [...(this.#resources ?? [])].map((name) => [
      name,
      String(this.#plugins.get(name)?.[which].length ?? 0),
    ]);
    return Object.fromEntries(counts);
  }

  /** The healthy devices, in use or not. */
  allocatable(): ContainerDevices[] {
    return [...this.#plugins].flatMap(([resource, { healthy }]) => this.#describe(resource, healthy));
  }

  assignedTo(podUid: string, container: string): ContainerDevices[] {
    return this.#assignments.all
      .filter((one) => one.podUid === podUid && one.container === container)
      .flatMap(({ resource, deviceIds }) => this.#describe(resource, deviceIds));
  }

  #describe(resourceName: string, ids: readonly string[]): ContainerDevices[] {
    const plugin = this.#plugins.get(resourceName);
    return ids.map((id) => ({ resourceName, deviceIds: [id], topology: plugin?.topologyOf(id) }));
  }

  /**
   * Returns the settings that a container needs to reach the devices in its limits. Rejects when there are too few, or
   * their plugin is not running.
   */
  async allocate(pod: Pod, container: Container): Promise<readonly ContainerAllocateResponse[]> {
    const wanted = Object.entries(container.resources?.limits ?? {}).filter(
      ([resource, count]) => resource.includes('/') && unitsOf(count) > 0 && this.#load().has(resource),
    );
    if (wanted.length === 0) return [];
    return this.#allocating.run(() =>
      Promise.all(wanted.map(([resource, count]) => this.#allocateOne(pod, container, resource, unitsOf(count)))),
    );
  }

  async #allocateOne(
    pod: Pod,
    { name }: Container,
    resource: string,
    count: number,
  ): Promise<ContainerAllocateResponse> {
    const plugin = this.#plugins.get(resource);
    // After a reboot the devices may not be set up before their plug-in runs.
    if (plugin === undefined) throw new Error(`the device plugin for ${resource} has not registered`);
    const known = this.#assignments.find(uidOf(pod), name, resource);
    if (known !== undefined) {
      await plugin.prepare(known.deviceIds);
      return ContainerAllocateResponse.decode(Buffer.from(known.access, 'base64'));
    }
    // Init containers have ended when the others start: what they had is the pod's, unless another container has taken it.
    const ended = (pod.spec?.initContainers ?? []).filter((one) => !isSidecar(one)).map((one) => one.name);
    const ofPod = this.#assignments.all.filter((one) => one.podUid === uidOf(pod) && one.resource === resource);
    const kept = ofPod.filter((one) => !ended.includes(one.container)).flatMap((one) => one.deviceIds);
    const reusable = [...new Set(ofPod.flatMap((one) => one.deviceIds))].filter((id) => !kept.includes(id));
    const taken = this.#assignments.taken(resource);
    const available = plugin.healthy.filter((id) => !taken.has(id) || reusable.includes(id));
    if (available.length < count)
      throw new Error(
        `requested number of devices unavailable for ${resource}. Requested: ${count}, Available: ${available.length}`,
      );
    const preferred = reusable.filter((id) => available.includes(id));
    const deviceIds = await plugin.choose(available, preferred, count);
    const access = await plugin.allocate(deviceIds);
    this.#assignments.add({
      podUid: uidOf(pod),
      container: name,
      resource,
      deviceIds,
      access: Buffer.from(ContainerAllocateResponse.encode(access).finish()).toString('base64'),
    });
    await plugin.prepare(deviceIds);
    return access;
  }

  /** Devices of all other pods are free again. */
  async keepOnly(podUids: ReadonlySet<string>): Promise<void> {
    await this.#allocating.run(() => this.#assignments.keepOnly(podUids));
  }
}
