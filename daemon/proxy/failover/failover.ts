import { routingAnnotation } from '../../apimachinery/balsa/pod-network.ts';
import { podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import { EndpointReachability } from '../../client/endpoint-reachability.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import type { Reachability } from '../../client/reachability.ts';
import { parsePrefix, prefixContains } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import type { KernelEvent, Netlink } from '../../netlink/netlink.ts';
import type { ServiceRules } from '../service-rules.ts';
import type { ServiceTable } from '../service-table.ts';
import { isTranslated, type SilenceOf, StuckConnections } from './stuck-connections.ts';

interface FailoverOptions {
  readonly reachability: Reachability;
  readonly keepsConnections?: boolean | undefined;
  readonly informers: SharedInformers;
  readonly table: ServiceTable;
  readonly nodeName: string;
  readonly netlink: Netlink;
  readonly requestSync: () => void;
  readonly logger: Logger;
}

/** The host's end of a pod's link, as the CNI reference plugins, Calico and Cilium name it. */
const podLinkName = /^(veth|cali|lxc)/;

/** The proxy's use of the judge of reachability. New connections avoid a suspected node, and those to a lost node are reset. */
export class Failover {
  readonly #options: FailoverOptions;
  readonly #endpoints: EndpointReachability;
  readonly #slices: Informer<EndpointSlice>;
  readonly #stuck: StuckConnections;
  #haveVerdictsChanged: boolean;
  #isSweepDue = false;
  #hasPods = false;

  constructor(options: FailoverOptions) {
    const { reachability, informers, netlink, logger } = options;
    this.#options = options;
    this.#slices = informers.informer(endpointslices);
    this.#stuck = new StuckConnections(netlink, () => this.#readVerdicts(), logger);
    this.#endpoints = new EndpointReachability(reachability, informers, () => {
      this.#haveVerdictsChanged = true;
      options.requestSync();
    });
    this.#haveVerdictsChanged = this.#endpoints.watch.unreachable().size > 0;
  }

  /** True for the link of this node's first pod, which changes the nodes to follow. */
  concerns({ kind, name }: KernelEvent): boolean {
    return !this.#hasPods && kind === 'link' && podLinkName.test(name);
  }

  beforeSync(): void {
    if (!this.#haveVerdictsChanged) return;
    this.#haveVerdictsChanged = false;
    this.#isSweepDue = true;
    this.#options.table.setReachability(this.#endpoints.isReachable);
  }

  /** With `recheck`, it looks again whether this node has pods. */
  async afterSync(before: ServiceRules, now: ServiceRules, recheck: boolean): Promise<void> {
    if (this.#isSweepDue || this.#wasLastResortReplaced(before, now)) this.#stuck.requestSweep();
    this.#isSweepDue = false;

    if (recheck) this.#hasPods = (await this.#options.netlink.links()).some(({ name }) => podLinkName.test(name));
    this.#endpoints.watch.follow(this.#nodesToFollow());
  }

  async stop(): Promise<void> {
    this.#endpoints.watch.stop();
    await this.#stuck.stop();
  }

  /** While a Service has only unreachable endpoints, its clients' SYNs still get stuck there. */
  #wasLastResortReplaced(before: ServiceRules, now: ServiceRules): boolean {
    if (this.#endpoints.watch.unreachable().size === 0) return false;
    return [...before.ports].some(([key, rule]) => rule.isUnreachable && now.ports.get(key) !== rule);
  }

  /**
   * An only replica counts too, because its connections are reset. Every cluster has endpoints that are no pods, such as
   * those of `kubernetes`, so a node without pods does not probe for them.
   */
  #nodesToFollow(): Set<string> {
    const names = new Set<string>();
    for (const slice of this.#slices.lister.list()) {
      // Every node is an endpoint of cluster DNS for its metrics, but answers its own pods' queries.
      const isMetricsOnly = slice.ports?.length === 1 && slice.ports[0]!.name === 'metrics';
      for (const endpoint of slice.endpoints ?? []) {
        const matters = endpoint.targetRef?.kind === 'Pod' || (this.#hasPods && !isMetricsOnly);
        const name = matters ? this.#endpoints.nodeOf(endpoint) : undefined;
        if (name !== undefined) names.add(name);
      }
    }
    // A node may lose its endpoints before its connections are reset, and its verdict ends when nobody follows it.
    for (const [name, { silence }] of this.#endpoints.watch.unreachable())
      if (silence === 'suspected' || this.#stuck.hasSweepsLeft) names.add(name);
    names.delete(this.#options.nodeName);
    return names;
  }

  /**
   * A connection's far end is told by the Nodes' pod CIDRs and addresses. An EndpointSlice cannot decide that: its writer
   * could place another's address on a lost node, and an endpoint may have been removed since.
   */
  #readVerdicts(): SilenceOf {
    const { nodes, watch } = this.#endpoints;
    const verdicts = watch.unreachable();
    // Another pod network may give out addresses without regard to the Nodes' pod CIDRs.
    const isOwnNetwork = nodes.get(this.#options.nodeName)?.metadata.annotations?.[routingAnnotation] !== undefined;
    const podRanges = [...verdicts].flatMap(([name, { silence }]) => {
      const node = nodes.get(name);
      const cidrs = node !== undefined && isOwnNetwork ? podCidrsOf(node) : [];
      return cidrs.flatMap((cidr) => parsePrefix(cidr) ?? []).map((prefix) => ({ prefix, silence }));
    });
    const podPorts = this.#portsOfUnreachablePods();

    const silenceOf: SilenceOf = (connection) => {
      const { source: address, sourcePort: port } = connection.reply;
      const host = verdicts.get(this.#endpoints.hostAt(address) ?? '');
      if (host === undefined) return podRanges.find(({ prefix }) => prefixContains(prefix, address))?.silence;

      // The hosts' own connections, such as those of SSH or a share, are left alone.
      const isToEndpoint = isTranslated(connection) || podPorts.has(`${address} ${port}`);
      return host.part === 'machine' && isToEndpoint ? host.silence : undefined;
    };
    // A suspicion only gives unanswered SYNs another endpoint.
    return this.#options.keepsConnections ? (connection) => silenceOf(connection) && 'suspected' : silenceOf;
  }

  /** As `address port`. HAProxy connects to a pod in the host's network without a translation. */
  #portsOfUnreachablePods(): Set<string> {
    const found = new Set<string>();
    for (const { endpoints, ports } of this.#slices.lister.list())
      for (const endpoint of endpoints ?? [])
        if (endpoint.targetRef?.kind === 'Pod' && !this.#endpoints.isReachable(endpoint))
          for (const { port } of ports ?? []) found.add(`${endpoint.addresses[0]} ${port}`);
    return found;
  }
}
