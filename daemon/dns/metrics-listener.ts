import { addServiceAddress, keepServiceAddress, removeServiceAddressesIn } from '../netlink/service-address.ts';
import { type MetricsServerOptions, serveMetrics } from '../transport/http/metrics-server.ts';
import { metricsAddressOf } from './metrics-targets.ts';

export interface PodNetworkRanges {
  readonly cluster: readonly string[];
  /** Empty while this node has none. */
  readonly node: () => readonly string[];
}

/** Serves the DNS metrics at this node's address in the pod network. */
export class MetricsListener {
  readonly #ranges: PodNetworkRanges;
  readonly #server: Omit<MetricsServerOptions, 'host'>;
  #current: { host: string; server: { close(): void }; address: { stop(): Promise<void> } } | undefined;

  constructor(ranges: PodNetworkRanges, server: Omit<MetricsServerOptions, 'host'>) {
    this.#ranges = ranges;
    this.#server = server;
  }

  /** Follows a change of the node's range. */
  async sync(): Promise<void> {
    const host = metricsAddressOf(this.#ranges.node());
    if (host === undefined || host === this.#current?.host) return;
    await this.stop();
    await removeServiceAddressesIn(this.#ranges.cluster, host);
    // Otherwise the host has the address only while it has a pod.
    await addServiceAddress(host);
    const server = await serveMetrics({ ...this.#server, host });
    this.#current = { host, server, address: keepServiceAddress(host, this.#server.logger) };
  }

  async stop(): Promise<void> {
    this.#current?.server.close();
    await this.#current?.address.stop();
    this.#current = undefined;
  }
}
