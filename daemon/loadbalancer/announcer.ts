import { isIP } from 'node:net';
import { drainedLabel } from '../apimachinery/balsa/drained-label.ts';
import { serviceNameLabel } from '../apimachinery/endpoint-slices.ts';
import { addressesInUse, internalIpsOf } from '../apimachinery/node-addresses.ts';
import { endpointslices, nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { AddressPool } from '../lib/address-pool.ts';
import { canonicalIp, isIpv6 } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { isSuspectedDown } from '../node-loss/rules/node-loss.ts';
import type { PathJudge, ReachabilityWatch } from '../node-loss/rules/reachability.ts';
import { type AddressView, claimOn, type NodeView } from './address-claim.ts';
import { createAddressHolder, type Holding, type LinkState } from './address-holder.ts';
import { type AnnouncerReport, AnnouncerReports, emptyReport } from './announcer-reports.ts';
import { candidatesFor, eligibleNodes, isShuttingDown, succession } from './announcing-node.ts';
import { addressesOf, wantsAddress } from './load-balancer-class.ts';
import { PeerHistory } from './peer-history.ts';

export interface AnnouncerOptions {
  /** Acts as `system:kube-proxy`. */
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly nodeIps: readonly string[];
  readonly pool: readonly string[];
  readonly reachability: PathJudge;
  /** Port of the service proxies' health check, the same on every node. */
  readonly healthPort: number;
  /** Serves this node's report on that port. Absent without the service proxy. */
  readonly serveReport?: ((report: () => AnnouncerReport) => void) | undefined;
  /** Resolves when the kernel has the Services' rules and the routes to pods. Until then the node takes no new address. */
  readonly forwarding?: Promise<unknown>;
  readonly netlink?: Netlink;
  readonly logger: Logger;
}

type Succession = Pick<AddressView, 'address' | 'order' | 'witnesses'> & {
  /** The node from which this one would get the address. */
  readonly predecessor: string | undefined;
};

/** How often an address that is held is announced again: a neighbour may have missed it, or heard another node meanwhile. */
const repeatMs = 2000;
/** The pace for a while after each change, when addresses are likely to move. */
const hurry = { everyMs: 200, forMs: 3000 };
/** Denser probes make up for the time that an heir waits. */
const probeIntervalMs = 500;

/**
 * Holds the addresses of LoadBalancer Services that this node is to answer for, on the link that leads to the other nodes. The
 * service proxy sends on what arrives. The addresses stay when the daemon stops, as the Services do.
 */
export async function startAnnouncer(options: AnnouncerOptions): Promise<{ stop(): Promise<void> }> {
  const informers = createSharedInformers(options.client, options.logger);
  informers.informer(services);
  informers.informer(nodes);
  informers.informer(endpointslices).addIndex('service', (slice) => {
    const name = slice.metadata.labels?.[serviceNameLabel];
    return name === undefined ? [] : [`${slice.metadata.namespace}/${name}`];
  });
  await informers.start();
  return new Announcer(options, informers);
}

class Announcer {
  readonly #options: AnnouncerOptions;
  readonly #informers: SharedInformers;
  readonly #pool: AddressPool;
  readonly #holder: ReturnType<typeof createAddressHolder>;
  readonly #reports: AnnouncerReports;
  readonly #watch: ReachabilityWatch;
  readonly #loop: SyncLoop;
  readonly #histories = new Map<string, PeerHistory>();
  /** Undefined after a change of the API's objects. */
  #successions: Succession[] | undefined;
  #followed: readonly string[] = [];
  #report = emptyReport;
  #noCarrierAt = -Infinity;
  #canForward = false;
  #outline = '';
  #hurryUntil = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: AnnouncerOptions, informers: SharedInformers) {
    const { reachability, netlink = loadNetlink(), logger } = options;
    const request = (): void => this.#loop.request();
    this.#options = options;
    this.#informers = informers;
    this.#pool = new AddressPool(options.pool);
    this.#holder = createAddressHolder(netlink, this.#pool, options.nodeIps, logger);
    this.#reports = new AnnouncerReports(options.healthPort, request);
    this.#watch = reachability.watch(request, probeIntervalMs);
    const failure = 'cannot announce load balancer addresses';
    this.#loop = new SyncLoop({ sync: () => this.#sync(), failure, minInterval: 50, maxInterval: 30_000, logger });

    const changed = (): void => {
      this.#successions = undefined;
      request();
    };
    const handler = { onAdd: changed, onUpdate: changed, onDelete: changed };
    informers.informer(services).addHandler(handler);
    informers.informer(endpointslices).addHandler(handler);
    informers.informer(nodes).addHandler(handler);

    const isReached = (name: string): boolean =>
      reachability.machineState(name) === 'answers' && !this.#watch.unreachable().has(name);
    options.serveReport?.(() => ({ ...this.#report, reaches: this.#followed.filter(isReached) }));
    void Promise.resolve(options.forwarding).then(() => {
      this.#canForward = true;
      request();
    });
    request();
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
    clearTimeout(this.#timer);
    this.#watch.stop();
    this.#reports.stop();
    await Promise.all([this.#holder.stop(), this.#informers.stop()]);
  }

  /** Returns the addresses of which this node is the holder, an heir or a witness. */
  #findSuccessions(): Succession[] {
    const { nodeName } = this.#options;
    const all = this.#informers.informer(nodes).lister.list();
    const eligible = eligibleNodes(all);
    const shuttingDown = eligibleNodes(all, isShuttingDown);
    const ofNodes = addressesInUse(all);
    const found: Succession[] = [];
    for (const service of this.#informers.informer(services).lister.list()) {
      if (!wantsAddress(service)) continue;
      const key = `${service.metadata.namespace}/${service.metadata.name}`;
      const slices = this.#informers.informer(endpointslices).lister.byIndex('service', key);
      const candidates = candidatesFor(service, slices, eligible, shuttingDown);
      for (const address of addressesOf(service)) {
        // A node answers for its own address, and its proxy serves the Service there.
        if (!this.#pool.includes(address) || ofNodes.has(canonicalIp(address))) continue;
        const order = succession(address, candidates);
        // Two nodes need a third to tell a death from a partition.
        const witnesses = new Set(order.length === 2 ? [...order, ...succession(address, eligible)] : order);
        if (!witnesses.delete(nodeName)) continue;
        const predecessor = succession(address, [...order, ...shuttingDown]).find((name) => name !== nodeName);
        found.push({ address, order, witnesses: [...witnesses], predecessor });
      }
    }
    return found;
  }

  async #sync(): Promise<void> {
    const { nodeName: ownName, reachability } = this.#options;
    this.#successions ??= this.#findSuccessions();
    const successions = this.#successions;
    this.#followed = [...new Set(successions.flatMap(({ witnesses }) => witnesses))];
    this.#watch.follow(this.#followed);

    const isSilent = (name: string): boolean => reachability.machineState(name) === 'silent';
    const link = await this.#holder.read(this.#followed.some(isSilent));
    if (!link.hasCarrier) this.#noCarrierAt = performance.now();
    // When this node's own link is back, the others need a moment to answer again.
    const hasCarrier = performance.now() - this.#noCarrierAt > repeatMs + hurry.forMs;
    const views = new Map([ownName, ...this.#followed].map((name) => [name, this.#viewOf(name, link)]));
    for (const name of this.#histories.keys()) if (!views.has(name)) this.#histories.delete(name);

    const wanted = new Map<string, Holding>();
    for (const { address, order, witnesses, predecessor = '' } of successions) {
      const isHeld = link.held.some((held) => held.address === address);
      if (!isHeld && !this.#canForward) continue;
      const claim = claimOn({
        address,
        order,
        witnesses,
        ownName,
        isHeld,
        hasCarrier,
        node: (name) => views.get(name)!,
      });
      if (claim === 'withdraw' || (claim === 'unchanged' && !isHeld)) continue;
      wanted.set(address, {
        isAnnounced: claim === 'announce',
        hasHeir: order.length > 1,
        isTakeover: order.some(isSilent),
        previousHolder: isSilent(predecessor) ? undefined : this.#ipOf(predecessor, isIpv6(address)),
      });
    }
    await this.#holder.hold(link, wanted);

    const announced = [...wanted].flatMap(([address, { isAnnounced }]) => (isAnnounced ? address : []));
    const firstFor = successions.flatMap(({ address, order }) => (order[0] === ownName ? address : []));
    this.#report = { ...emptyReport, announced, firstFor };
    const isIdle = wanted.size === 0 && !this.#reports.isInUse && !this.#followed.some(isSilent);
    this.#scheduleNext(JSON.stringify([this.#report, [...views]]), isIdle);
  }

  #ipOf(name: string, wantsIpv6: boolean): string | undefined {
    const node = this.#informers.informer(nodes).lister.get(name);
    return node && internalIpsOf(node).find((ip) => isIP(ip) === (wantsIpv6 ? 6 : 4));
  }

  #viewOf(name: string, { unresolved }: LinkState): NodeView {
    const { reachability, serveReport } = this.#options;
    const node = this.#informers.informer(nodes).lister.get(name);
    const ip = node && internalIpsOf(node)[0];
    const verdict = this.#watch.unreachable().get(name);
    const now = performance.now();
    const history = this.#histories.getOrInsertComputed(name, () => new PeerHistory(now));

    const findings = history.note(reachability.machineState(name), verdict, now);
    const isLost = history.isLongSilent(now) || !reachability.hasEverAnswered(name);
    return {
      isDrained: node?.spec?.unschedulable === true && node.metadata.labels?.[drainedLabel] !== undefined,
      ...findings,
      hasEverAnswered: reachability.hasEverAnswered(name),
      isProvenAbsent: (node !== undefined && isSuspectedDown(node)) || (isLost && unresolved.has(ip ?? '')),
      report: () =>
        ip === undefined || serveReport === undefined ? 'none' : history.interpret(this.#reports.of(ip), now),
    };
  }

  #scheduleNext(outline: string, isIdle: boolean): void {
    if (outline !== this.#outline) this.#hurryUntil = performance.now() + hurry.forMs;
    this.#outline = outline;

    const isHurried = performance.now() < this.#hurryUntil;
    const delayMs = isHurried ? hurry.everyMs : repeatMs;
    this.#reports.refresh(delayMs / 2);
    clearTimeout(this.#timer);
    if (isHurried || !isIdle) this.#timer = setTimeout(() => this.#loop.request(), delayMs).unref();
  }
}
