import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import {
  ContainerAllocateResponse,
  type RegisterRequest,
  type RegistrationServer,
  RegistrationService,
} from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import { unitsOf } from '../../apimachinery/quantity.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { uidOf } from '../container/labels.ts';
import { isSidecar } from '../pods/restart-policy.ts';
import { DeviceAssignments } from './device-assignments.ts';
import { DevicePlugin, GRACE_MS } from './device-plugin.ts';

const VERSION = 'v1beta1';
const SOCKET = 'kubelet.sock';
const CHECKPOINT = 'assignments.json';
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
  #server: Server | undefined;
  #retry: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** One container after the other: two must not find the same device free. */
  readonly #allocating = new Mutex();

  constructor(options: DeviceManagerOptions) {
    this.#options = options;
    this.#assignments = new DeviceAssignments(join(options.directory, CHECKPOINT));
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
        if (!this.#isStopped) logger.info('device plug-ins can register');
      } catch (error) {
        logger.debug({ err: error }, 'device plug-ins still cannot register');
        this.#listenLater(failures + 1);
      }
    };
    this.#retry = setTimeout(retry, backoffMs(failures, listenBackoff)).unref();
  }

  async #listen(): Promise<void> {
    const { directory } = this.#options;
    await mkdir(directory, { recursive: true, mode: 0o750 });
    await this.#assignments.load();
    // Plug-ins see their sockets go, and register again.
    for (const entry of await readdir(directory, { withFileTypes: true }))
      if (entry.name !== CHECKPOINT && !entry.isDirectory()) await rm(join(directory, entry.name), { force: true });
    if (this.#isStopped) return;
    const registration: RegistrationServer = {
      register: ({ request }, answer) => {
        try {
          this.#register(request);
          answer(null, {});
        } catch (error) {
          answer({ code: status.INVALID_ARGUMENT, details: errorMessage(error) });
        }
      },
    };
    // A gRPC server remembers that an address has failed, so each attempt has its own.
    this.#server?.forceShutdown();
    const server = new Server();
    this.#server = server;
    server.addService(RegistrationService, registration);
    await new Promise<void>((resolve, reject) =>
      server.bindAsync(`unix://${join(directory, SOCKET)}`, ServerCredentials.createInsecure(), (error) =>
        error === null ? resolve() : reject(error),
      ),
    );
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#retry);
    this.#server?.forceShutdown();
    for (const plugin of this.#plugins.values()) plugin.close();
  }

  #register({ version, endpoint, resourceName, options }: RegisterRequest): void {
    const { directory, logger, onChange, graceMs = GRACE_MS } = this.#options;
    if (version !== VERSION)
      throw new Error(
        `requested API version "${version}" is not supported by kubelet. Supported version is ["${VERSION}"]`,
      );
    if (!/^[^/]+\/[^/]+$/.test(resourceName) || /(^|\.)kubernetes\.io\//.test(resourceName))
      throw new Error(`the ResourceName "${resourceName}" is invalid`);
    this.#plugins.get(resourceName)?.close();
    const handlers = {
      onChange,
      onEnd: () => {
        if (this.#plugins.get(resourceName) !== plugin) return;
        logger.warn({ resource: resourceName }, 'a device plug-in has gone');
        onChange();
      },
    };
    const socket = `unix://${join(directory, endpoint)}`;
    const plugin = new DevicePlugin(resourceName, socket, options, handlers, graceMs);
    this.#plugins.set(resourceName, plugin);
    logger.info({ resource: resourceName, endpoint }, 'a device plug-in has registered');
  }

  /** How many devices the node has of each resource, or how many of them work. */
  count(which: 'all' | 'healthy'): Readonly<Record<string, string>> {
    return Object.fromEntries([...this.#plugins].map(([resource, plugin]) => [resource, String(plugin[which].length)]));
  }

  /** What a container needs to reach the devices in its limits. Rejects when there are too few. */
  async allocate(pod: Pod, container: Container): Promise<readonly ContainerAllocateResponse[]> {
    const wanted = Object.entries(container.resources?.limits ?? {}).filter(([resource]) =>
      this.#plugins.has(resource),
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
    const plugin = this.#plugins.get(resource) as DevicePlugin;
    const known = this.#assignments.find(uidOf(pod), name, resource);
    if (known !== undefined) {
      await plugin.prepare(known.deviceIds);
      return ContainerAllocateResponse.decode(Buffer.from(known.access, 'base64'));
    }
    // Init containers have ended when the others start: what they had is the pod's.
    const ended = (pod.spec?.initContainers ?? []).filter((one) => !isSidecar(one) && one.name !== name);
    const reusable = ended.flatMap((one) => this.#assignments.find(uidOf(pod), one.name, resource)?.deviceIds ?? []);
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
