// Frees the clients of an unreachable node, alike in all proxy modes, and HAProxy among them.
//
// 1. While a node is suspected, its endpoints are left out, unless a Service has no others. A fault
//    of the pod network spares the endpoints in the host's network. An unanswered SYN loses its
//    conntrack entry, so that its retransmission gets another endpoint.
// 2. Once the node is lost, open connections to its pod CIDR, or to an endpoint at its address, are
//    reset if their Service has another ready endpoint. Until the lost pod has been deleted, that
//    also needs the slice's annotation `balsa.io/fast-failover: "true"`, and a direct connection to
//    a pod with a DNS name of its own is left alone. alternatives.ts decides this.
//
// If a firewall drops the SYN-ACK of tcp-resets.ts, a client is reset only when it next sends.
// Clients that entered through the lost node get no reset. Nor do connections to the pods of
// another CNI network. A stopped daemon keeps its last choice of endpoints, because the node may
// still be dead.
import { routingAnnotation } from '../../apimachinery/balsa/pod-network.ts';
import { podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { parsePrefix, prefixContains } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import type { KernelEvent, Netlink } from '../../netlink/netlink.ts';
import type { ServiceRules } from '../../proxy/service-rules.ts';
import type { ServiceTable } from '../../proxy/service-table.ts';
import { EndpointReachability } from '../rules/endpoint-reachability.ts';
import type { Reachability } from '../rules/reachability.ts';
import { Alternatives } from './alternatives.ts';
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

/**
 * The proxy's use of the judge of reachability. New connections avoid a suspected node. A connection to a lost node is
 * reset once its client has somewhere else to go.
 */
export class Failover {
  readonly #options: FailoverOptions;
  readonly #endpoints: EndpointReachability;
  readonly #slices: Informer<EndpointSlice>;
  readonly #stuck: StuckConnections;
  readonly #alternatives: Alternatives;
  #rules: ServiceRules = { ports: new Map() };
  /** Whether the last sweep left a connection to a lost node alone. It is reset when a replacement is Ready. */
  #hasWaitingClients = false;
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

    this.#alternatives = new Alternatives(this.#slices, this.#endpoints.isReachable);
    const onSlice = (slice: EndpointSlice): void => {
      if (this.#endpoints.watch.unreachable().size === 0 || !this.#alternatives.note(slice)) return;
      this.#isSweepDue = true;
      options.requestSync();
    };
    this.#slices.addHandler({ logger, onAdd: onSlice, onUpdate: onSlice, onDelete: onSlice });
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
    if (this.#endpoints.watch.unreachable().size === 0) this.#alternatives.forget();
    else for (const slice of this.#slices.lister.list()) this.#alternatives.note(slice);
  }

  /** With `recheck`, it looks again whether this node has pods. */
  async afterSync(rules: ServiceRules, recheck: boolean): Promise<void> {
    this.#rules = rules;
    if (this.#isSweepDue) this.#stuck.requestSweep();
    this.#isSweepDue = false;

    if (recheck) this.#hasPods = (await this.#options.netlink.links()).some(({ name }) => podLinkName.test(name));
    this.#endpoints.watch.follow(this.#nodesToFollow());
  }

  async stop(): Promise<void> {
    this.#endpoints.watch.stop();
    await this.#stuck.stop();
  }

  /**
   * An only replica counts too, because its connections are reset after its replacement. Every cluster has endpoints that are no pods, such as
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
      if (silence === 'suspected' || this.#stuck.hasSweepsLeft || this.#hasWaitingClients) names.add(name);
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

    const hasAlternative = this.#alternatives.read(this.#rules);
    this.#hasWaitingClients = false;
    return (connection) => {
      const silence = silenceOf(connection);
      if (silence !== 'lost') return silence;
      // A suspicion only gives unanswered SYNs another endpoint.
      if (this.#options.keepsConnections) return 'suspected';
      if (hasAlternative(connection)) return 'lost';
      this.#hasWaitingClients = true;
      return 'suspected';
    };
  }

  /** As `address port`. HAProxy connects to a pod in the host's network without a translation. */
  #portsOfUnreachablePods(): Set<string> {
    const found = new Set<string>();
    for (const slice of this.#slices.lister.list())
      for (const endpoint of slice.endpoints ?? [])
        if (endpoint.targetRef?.kind === 'Pod' && !this.#endpoints.isReachable(endpoint, slice))
          for (const { port } of slice.ports ?? []) found.add(`${endpoint.addresses[0]} ${port}`);
    return found;
  }
}
