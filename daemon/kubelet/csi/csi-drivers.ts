import type { CSIDriver } from '../../apimachinery/types/storage-v1.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { customaryRoot } from '../customary-root.ts';
import { diagnosed, suggestion } from '../diagnosis/diagnosed-error.ts';
import type { KubeletPaths } from '../paths.ts';
import { CsiDriver } from './csi-driver.ts';
import type { CsiNodeObject } from './csi-node.ts';
import type { PluginHandler, PluginInfo } from './plugin-registry.ts';

/** The storage drivers that run on this node now. */
export class CsiDrivers implements PluginHandler {
  readonly #paths: KubeletPaths;
  readonly #node: CsiNodeObject;
  readonly #drivers = new Map<string, CsiDriver>();
  readonly #logger: Logger;
  readonly #limitTimers = new Map<string, { readonly seconds: number; readonly timer: Periodic }>();

  constructor(paths: KubeletPaths, node: CsiNodeObject, logger: Logger) {
    this.#logger = logger;
    this.#paths = paths;
    this.#node = node;
  }

  /** Throws, in the words of upstream, when the driver is not there. */
  get(name: string): CsiDriver {
    const driver = this.#drivers.get(name);
    if (driver !== undefined) return driver;
    const error = new Error(
      `driver name ${name} not found in the list of registered CSI drivers; check that the driver's pod runs on this node, with the kubelet directory ${customaryRoot} or ${this.#paths.root}`,
    );
    throw diagnosed(error, {
      reason: 'CSIDriverNotFound',
      field: 'csi.driver',
      finding: `the CSI driver ${name} is not registered on the node${suggestion(name, [...this.#drivers.keys()])}`,
      remedy: "run that driver's node plugin on this node",
    });
  }

  /** The driver's CSIDriver; a driver need not have one. */
  objectOf(name: string): Promise<CSIDriver | undefined> {
    return this.#node.driverObject(name);
  }

  has(name: string): boolean {
    return this.#drivers.has(name);
  }

  async register({ name, endpoint, versions }: PluginInfo): Promise<void> {
    if (!versions.some((version) => /^v?1\./.test(version)))
      throw new Error(`none of the CSI versions reported by driver ${name} (${versions.join(', ')}) is supported`);
    const object = await this.objectOf(name);
    const driver = new CsiDriver(name, endpoint, this.#paths);
    try {
      await this.#describe(driver);
    } catch (error) {
      driver.close();
      throw error;
    }
    this.#drivers.get(name)?.close();
    this.#drivers.set(name, driver);
    this.followLimit(name, object);
  }

  /** Asks the driver for its attach limit every `nodeAllocatableUpdatePeriodSeconds`, if its CSIDriver has that. */
  followLimit(name: string, object: CSIDriver | undefined): void {
    const seconds = this.has(name) ? object?.spec.nodeAllocatableUpdatePeriodSeconds : undefined;
    const running = this.#limitTimers.get(name);
    if (running?.seconds === seconds) return;
    void running?.timer.stop();
    this.#limitTimers.delete(name);
    if (seconds === undefined) return;
    const update = (): Promise<void> =>
      this.#describe(this.get(name)).catch((err: unknown) =>
        this.#logger.warn({ err, driver: name }, 'cannot update the attach limit of a CSI driver'),
      );
    this.#limitTimers.set(name, { seconds, timer: every(seconds * 1000, { logger: this.#logger }, update) });
  }

  /** Tells the API again of every driver: the Node was made again, and what hung on the old one is gone. */
  async renew(): Promise<void> {
    await this.#node.write((known) => [...known]);
    for (const driver of this.#drivers.values()) await this.#describe(driver);
  }

  async #describe(driver: CsiDriver): Promise<void> {
    const { nodeId, maxVolumesPerNode, accessibleTopology } = await driver.info();
    const topology = accessibleTopology?.segments ?? {};
    await this.#node.add(driver.name, { nodeId, maxVolumes: maxVolumesPerNode, topology });
  }

  async deregister(name: string): Promise<void> {
    this.#drivers.get(name)?.close();
    this.#drivers.delete(name);
    this.followLimit(name, undefined);
    await this.#node.remove(name);
  }

  close(): void {
    for (const { timer } of this.#limitTimers.values()) void timer.stop();
    for (const driver of this.#drivers.values()) driver.close();
  }
}
