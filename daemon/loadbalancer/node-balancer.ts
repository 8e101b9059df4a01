import { isDeepStrictEqual } from 'node:util';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Node, Service } from '../apimachinery/types/core-v1.ts';
import { nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { canonicalIp } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { listeningPorts } from './listening-ports.ts';
import {
  formatPortStates,
  hasForeignAddress,
  isClassless,
  type PortState,
  portKey,
  portsAnnotation,
  portsOf,
} from './node-balancing.ts';

export interface NodeBalancerOptions {
  /** The service proxy's, which starts them. */
  readonly informers: SharedInformers;
  /** Acts as the node. */
  readonly client: Pick<ApiClient, 'patch'>;
  readonly nodeName: string;
  /** Internal, external and further ones. Behind NAT, packets for the external address arrive at the internal one. */
  readonly addresses: readonly string[];
  /** The cluster's own ports, such as `6443/TCP`, which no Service gets. */
  readonly clusterPorts: readonly string[];
  /** A listener on these ports is assumed to be Balsa's Ingress. */
  readonly ingressPorts: readonly string[];
  /** `frontends` has another result. */
  readonly onChange: () => void;
  readonly listening?: typeof listeningPorts;
  readonly checkIntervalMs?: number;
  /** How long a port must have been unused before a Service gets it: a program that restarts keeps its port. */
  readonly releaseDelayMs?: number;
  readonly logger: Logger;
}

/** The addresses at which this node serves a Service's port, by `namespace/name port/PROTOCOL`. */
type Frontends = ReadonlyMap<string, readonly string[]>;

const never = 2 ** 31 - 1;

/**
 * A node's part in serving LoadBalancer Services on its own addresses. It reports which of their ports are free on this host, and
 * has the service proxy serve those that the leader then assigns to it. It gives a port back to the host without asking a server.
 */
export class NodeBalancer {
  readonly #options: NodeBalancerOptions;
  readonly #addresses: readonly string[];
  readonly #node: Informer<Node>;
  readonly #services = new Map<string, Service>();
  readonly #usedAt = new Map<string, number>();
  readonly #check: SyncLoop;
  readonly #report: SyncLoop;
  #states: ReadonlyMap<string, PortState> | undefined;
  #frontends: Frontends = new Map();
  #firstCheck: Promise<void> | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: NodeBalancerOptions) {
    const { informers, nodeName, logger } = options;
    this.#options = options;
    this.#addresses = [...new Set(options.addresses.map(canonicalIp))];
    const intervals = { minInterval: 50, maxInterval: never, logger };
    this.#check = new SyncLoop({ ...intervals, failure: "cannot read the host's ports", sync: () => this.#refresh() });
    this.#report = new SyncLoop({ ...intervals, failure: "cannot report the host's ports", sync: () => this.#write() });
    const set = (service: Service, exists: boolean): void => {
      const isWanted = exists && isClassless(service) && !hasForeignAddress(service);
      if (isWanted) this.#services.set(keyOf(service), service);
      const hasChanged = isWanted || this.#services.delete(keyOf(service));
      if (hasChanged && this.#firstCheck !== undefined) this.#check.request();
    };
    informers.informer(services).addHandler({
      onAdd: (service) => set(service, true),
      onUpdate: (service) => set(service, true),
      onDelete: (service) => set(service, false),
    });
    this.#node = informers.informer(nodes, { fieldSelector: `metadata.name=${nodeName}` });
    const report = (): void => this.#reportIfDue();
    this.#node.addHandler({ onAdd: report, onUpdate: report });
  }

  /** To be called once the informers have synced. The first call waits for the host's ports, so a restart drops no rule. */
  async frontends(): Promise<Frontends> {
    // A failure is repeated and logged by the loop, and must not hold up other Services.
    this.#firstCheck ??= this.#refresh().catch(() => this.#check.request());
    await this.#firstCheck;
    return this.#frontends;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#firstCheck, this.#check.stop(), this.#report.stop()]);
    clearTimeout(this.#timer);
  }

  async #refresh(): Promise<void> {
    const { listening = listeningPorts, checkIntervalMs = 2000, releaseDelayMs = 10_000 } = this.#options;
    const { clusterPorts, ingressPorts } = this.#options;
    const wanted = [...this.#services.values()];
    clearTimeout(this.#timer);
    if (wanted.length > 0) this.#timer = setTimeout(() => this.#check.request(), checkIntervalMs).unref();
    const used = wanted.length === 0 ? [] : await listening(this.#addresses);
    const now = performance.now();
    for (const [port, usedAt] of this.#usedAt) if (now - usedAt >= releaseDelayMs) this.#usedAt.delete(port);
    for (const port of used) this.#usedAt.set(port, now);
    const stateOf = (port: string): PortState => {
      if (clusterPorts.includes(port)) return 'cluster';
      if (!this.#usedAt.has(port)) return 'free';
      return ingressPorts.includes(port) ? 'ingress' : 'host';
    };
    this.#states = new Map(wanted.flatMap(portsOf).map((port) => [port, stateOf(port)]));
    const frontends = new Map<string, readonly string[]>();
    for (const service of wanted) {
      const own = service.status?.loadBalancer?.ingress?.find(({ ip = '' }) => this.#addresses.includes(ip));
      for (const port of own?.ports?.map(portKey) ?? [])
        if (stateOf(port) === 'free') frontends.set(`${keyOf(service)} ${port}`, this.#addresses);
    }
    if (!isDeepStrictEqual(frontends, this.#frontends)) {
      this.#frontends = frontends;
      this.#options.onChange();
    }
    this.#reportIfDue();
  }

  /** The annotation's new value, if the Node has another. */
  #unreported(): string | undefined {
    const node = this.#node.lister.get(this.#options.nodeName);
    if (node === undefined || this.#states === undefined) return undefined;
    const text = formatPortStates(this.#states);
    return text === (node.metadata.annotations?.[portsAnnotation] ?? '') ? undefined : text;
  }

  #reportIfDue(): void {
    if (this.#unreported() !== undefined) this.#report.request();
  }

  async #write(): Promise<void> {
    const { client, nodeName: name } = this.#options;
    const text = this.#unreported();
    if (text === undefined) return;
    await client.patch(
      nodes,
      { name },
      { metadata: { annotations: { [portsAnnotation]: text || null } } },
      { type: 'merge' },
    );
  }
}
