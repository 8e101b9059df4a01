import {
  type ContainerAllocateResponse,
  type Device,
  type DevicePluginOptions,
  DevicePluginService as Plugin,
} from '../../../proto/generated/deviceplugin/v1beta1/api.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { connectUnary, type UnaryClient } from '../unary-client.ts';

const callTimeoutMs = 30_000;
/** For how long the devices of a plug-in that has gone count as the node's, though nobody gets them. */
export const defaultGraceMs = 5 * 60_000;

/** Asks the plug-in which of the optional calls it wants. */
export async function optionsOf(endpoint: string): Promise<DevicePluginOptions> {
  const client = connectUnary(endpoint);
  return client.call(Plugin.getDevicePluginOptions, {}, callTimeoutMs).finally(() => client.close());
}

/** One device plug-in: what it has, and how to get it into a container. */
export class DevicePlugin {
  readonly resource: string;
  readonly #options: DevicePluginOptions;
  readonly #calls: UnaryClient;
  readonly #closed = new AbortController();
  #devices: ReadonlyMap<string, Device> = new Map();
  #forget: NodeJS.Timeout | undefined;

  /** `endpoint`: `unix:///path`. `onChange` is told of each new list, and `onEnd` when the plug-in no longer answers. */
  constructor(
    resource: string,
    endpoint: string,
    options: DevicePluginOptions,
    handlers: { onChange: () => void; onEnd: () => void; logger: Logger },
    graceMs: number,
  ) {
    this.resource = resource;
    this.#options = options;
    this.#calls = connectUnary(endpoint);
    const onList = guarded(handlers.logger, (list: Buffer) => {
      const { devices } = Plugin.listAndWatch.responseDeserialize(list);
      this.#devices = new Map(devices.map((device) => [device.ID, device]));
      handlers.onChange();
    });
    const end = guarded(handlers.logger, () => {
      // The plugin's devices still exist, but cannot be allocated without it.
      this.#devices = new Map([...this.#devices].map(([id, device]) => [id, { ...device, health: 'Unhealthy' }]));
      handlers.onEnd();
      // The resource stays, with none of it: so the scheduler knows that it is not one of the cluster's own.
      this.#forget = setTimeout(
        guarded(handlers.logger, () => {
          this.#devices = new Map();
          handlers.onChange();
        }),
        graceMs,
      ).unref();
    });
    this.#calls.follow(Plugin.listAndWatch, {}, onList, this.#closed.signal).then(end, end);
  }

  get all(): readonly string[] {
    return [...this.#devices.keys()];
  }

  get healthy(): readonly string[] {
    return [...this.#devices].filter(([, { health }]) => health === 'Healthy').map(([id]) => id);
  }

  topologyOf(id: string): Device['topology'] {
    return this.#devices.get(id)?.topology;
  }

  /** Chooses `count` of `available`, as the plug-in would have it; those in `preferred` in any case. */
  async choose(available: readonly string[], preferred: readonly string[], count: number): Promise<readonly string[]> {
    const first = [...preferred, ...available.filter((id) => !preferred.includes(id))].slice(0, count);
    if (!this.#options.getPreferredAllocationAvailable) return first;
    const request = {
      availableDeviceIds: [...available],
      mustIncludeDeviceIds: preferred.slice(0, count),
      allocationSize: count,
    };
    const { containerResponses } = await this.#calls.call(
      Plugin.getPreferredAllocation,
      { containerRequests: [request] },
      callTimeoutMs,
    );
    const chosen = (containerResponses[0]?.deviceIds ?? []).filter((id) => available.includes(id));
    return [...new Set([...preferred, ...chosen, ...available])].slice(0, count);
  }

  async allocate(ids: readonly string[]): Promise<ContainerAllocateResponse> {
    const request = { containerRequests: [{ devicesIds: [...ids] }] };
    const { containerResponses } = await this.#calls.call(Plugin.allocate, request, callTimeoutMs);
    if (containerResponses[0] === undefined)
      throw new Error(`the device plugin for ${this.resource} allocated nothing`);
    return containerResponses[0];
  }

  /** Lets the plug-in make devices ready, before each start of their container. */
  async prepare(ids: readonly string[]): Promise<void> {
    if (!this.#options.preStartRequired) return;
    await this.#calls.call(Plugin.preStartContainer, { devicesIds: [...ids] }, callTimeoutMs);
  }

  close(): void {
    clearTimeout(this.#forget);
    this.#closed.abort();
    this.#calls.close();
  }
}
