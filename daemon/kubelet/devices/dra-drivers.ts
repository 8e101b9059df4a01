import { resourceslices } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import type { PluginHandler, PluginInfo } from '../csi/plugin-registry.ts';
import { fromCustomary } from '../customary-root.ts';
import type { KubeletPaths } from '../paths.ts';
import { DraDriver } from './dra-driver.ts';

const checkIntervalMs = 10_000;
/** A driver that restarts within this time keeps its ResourceSlices. */
const sliceGraceMs = 30_000;

export interface DraDriversOptions {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly paths: KubeletPaths;
  readonly logger: Logger;
  readonly clock: Clock;
  /** A driver has registered. */
  readonly onRegister: () => void;
}

/** The DRA drivers of this node. The ResourceSlices of one that is gone are deleted, so that no more pods come for its devices. */
export class DraDrivers implements PluginHandler {
  readonly #options: DraDriversOptions;
  /** By endpoint, in the order of registration. */
  readonly #registered = new Map<string, DraDriver>();
  /** The drivers that may have slices, and since when each is missing. */
  readonly #watched = new Map<string, number | undefined>();
  #hasListed = false;
  #isRunning = false;
  #cancelCheck: (() => void) | undefined;

  constructor(options: DraDriversOptions) {
    this.#options = options;
  }

  /** Starts to look after the slices, also those of drivers that left while no kubelet ran. */
  async start(): Promise<void> {
    this.#isRunning = true;
    await this.#check();
  }

  stop(): void {
    this.#isRunning = false;
    this.#cancelCheck?.();
  }

  async register({ name, endpoint, versions }: PluginInfo): Promise<void> {
    const driver = new DraDriver(name, fromCustomary(this.#options.paths, endpoint), versions);
    this.#registered.delete(endpoint);
    this.#registered.set(endpoint, driver);
    this.#watched.set(name, undefined);
    this.#checkLater();
    this.#options.onRegister();
  }

  async deregister(_name: string, endpoint: string): Promise<void> {
    this.#registered.delete(endpoint);
  }

  /** The newest process of the driver that listens. Rejects if there is none. */
  async get(name: string): Promise<DraDriver> {
    const driver = await this.#find(name);
    if (driver === undefined) throw new Error(`DRA driver ${name} is not registered, or does not run on this node`);
    return driver;
  }

  async #find(name: string): Promise<DraDriver | undefined> {
    for (const driver of [...this.#registered.values()].reverse())
      if (driver.name === name && (await driver.isListening())) return driver;
    return undefined;
  }

  #checkLater(): void {
    if (!this.#isRunning || (this.#hasListed && this.#watched.size === 0)) return;
    this.#cancelCheck ??= this.#options.clock.after(
      checkIntervalMs,
      guarded(this.#options.logger, () => this.#check()),
    );
  }

  async #check(): Promise<void> {
    const { client, nodeName, logger } = this.#options;
    try {
      if (!this.#hasListed) {
        const { items } = await client.list(resourceslices, { fieldSelector: `spec.nodeName=${nodeName}` });
        for (const { spec } of items) this.#watched.set(spec.driver, undefined);
        this.#hasListed = true;
      }
      for (const name of [...this.#watched.keys()]) await this.#checkDriver(name);
    } catch (err) {
      logger.warn({ err }, 'cannot check the ResourceSlices of this node; retrying');
    }
    this.#cancelCheck = undefined;
    this.#checkLater();
  }

  async #checkDriver(name: string): Promise<void> {
    const { client, nodeName, clock, logger } = this.#options;
    const isThere = (await this.#find(name)) !== undefined;
    const missingSince = isThere ? undefined : (this.#watched.get(name) ?? clock.elapsed());
    this.#watched.set(name, missingSince);
    if (missingSince === undefined || clock.elapsed() - missingSince < sliceGraceMs || !this.#isRunning) return;
    await client.deleteCollection(resourceslices, { fieldSelector: `spec.nodeName=${nodeName},spec.driver=${name}` });
    logger.info({ driver: name }, 'deleted the ResourceSlices of a DRA driver that is gone');
    // Unless it has registered meanwhile.
    if (this.#watched.get(name) !== undefined) this.#watched.delete(name);
  }
}
