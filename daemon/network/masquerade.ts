import { isDeepStrictEqual } from 'node:util';
import { type Prefix, parsePrefix, prefixContains } from '../lib/ip.ts';
import { ipFamilies } from '../netlink/ip-families.ts';
import { touchesTable } from '../netlink/kernel-watch.ts';
import type {
  KernelEvent,
  Netlink,
  NftablesExpression,
  NftablesFamily,
  NftablesOperation,
} from '../netlink/netlink.ts';
import {
  accept,
  anyBit,
  bitwise,
  compare,
  concatenatedType,
  dataTypes,
  firstRegister,
  hooks,
  hostOrder,
  inSet,
  isLocal,
  loadMeta,
  masquerade,
  priorities,
  randomPort,
  setFlags,
  sourceNat,
  storeMeta,
  verdict,
} from '../netlink/nftables/expressions.ts';
import { masqueradeMark, PacketFields } from '../netlink/nftables/packet-fields.ts';
import { type Protocol, protocolNumbers } from '../netlink/protocols.ts';
import { intervalElements } from './intervals.ts';

export const tableName = 'balsa-network';

const chain = 'nat-postrouting';

/**
 * Gives the Ingress proxy's connections over direct routes the source that they have in a tunnel. A source on the routes
 * would also change the answers of the host's UDP servers, which pods would then drop.
 */
export interface IngressSource {
  /** The proxy's user. */
  readonly uid: number;
  /** This node's pod CIDRs: the first address of each is the source. */
  readonly from: readonly string[];
  /** Pod CIDRs of other nodes. */
  readonly to: readonly string[];
}

/**
 * Gives the clients that this node forwards into a tunnel a source of their own. Masquerading would give them the tunnel's address,
 * which NetworkPolicies admit as the Ingress proxy's. It goes by the mark that every service proxy sets.
 */
export interface ClientSource {
  /** The source, one for each IP family. */
  readonly from: readonly string[];
  /** Pod CIDRs of other nodes. */
  readonly to: readonly string[];
  /** This host's own connections to cluster IPs, among them the Ingress proxy's, keep the tunnel's address. */
  readonly serviceCidrs: readonly string[];
  /** WireGuard's table masquerades every source that is not a pod's, with or without the mark. */
  readonly isEncrypted: boolean;
}

export interface NodeSources {
  readonly ingress?: IngressSource | undefined;
  readonly clients?: ClientSource | undefined;
}

/** Lets pods reach the world beyond the cluster under the node's address. Packets between pods keep their source. */
export class MasqueradeTable {
  readonly #netlink: Netlink;
  #clusterPodCidrs: readonly string[];
  /** The last `keepSourceTo` that was written, as text to compare. */
  #written: string | undefined;
  #writtenSources: NodeSources | undefined;
  #changedByOthers = false;

  constructor(netlink: Netlink, clusterPodCidrs: readonly string[]) {
    this.#netlink = netlink;
    this.#clusterPodCidrs = clusterPodCidrs;
  }

  /** Takes effect with the next `sync`. */
  setPodCidrs(cidrs: readonly string[]): void {
    if (!isDeepStrictEqual(cidrs, this.#clusterPodCidrs)) this.#written = undefined;
    this.#clusterPodCidrs = cidrs;
  }

  /** Takes note of a change by another program. True: the next `sync` replaces the table. */
  notice(event: KernelEvent): boolean {
    const touched = touchesTable(event, tableName);
    this.#changedByOthers ||= touched;
    return touched;
  }

  /** `keepSourceTo`: addresses that have a route to the pods, which are the nodes on our link. One transaction. */
  async sync(keepSourceTo: readonly string[], hasTunnel: boolean, sources: NodeSources): Promise<void> {
    const { ingress, clients } = sources;
    const kept = new Set(keepSourceTo);
    const mayKeepFewer = this.#written?.split(',').some((ip) => ip !== '' && !kept.has(ip)) ?? true;
    let current = this.#written === keepSourceTo.join() && !this.#changedByOthers;
    current &&= isDeepStrictEqual(this.#writtenSources, sources);
    this.#writtenSources = sources;
    this.#changedByOthers = false;
    this.#written = undefined;
    const operations: NftablesOperation[] = [];
    for (const family of ipFamilies()) {
      operations.push(...remove(family));
      const pods = prefixesOf(this.#clusterPodCidrs, family);
      if (pods.length === 0) continue;
      operations.push(...create(family));
      if (clients !== undefined) operations.push(...translateClients(family, pods, clients));
      operations.push(...masqueradePods(family, pods, prefixesOf(keepSourceTo, family)));
      if (ingress !== undefined) operations.push(...translateIngress(family, ingress));
      current &&= (await this.#netlink.nftablesTable(family, tableName)) !== null;
    }
    if (!current) await this.#netlink.nftablesCommit(operations);
    this.#written = keepSourceTo.join();
    if (!current) await this.#forgetUntranslatedFlows(keepSourceTo, 'UDP');
    // Connections from pods to a node that is now behind a tunnel would hang. Masqueraded from now on, they are reset.
    if (hasTunnel && mayKeepFewer) await this.#forgetUntranslatedFlows(keepSourceTo, 'TCP');
  }

  /** A flow that a pod began while the table was missing, or said otherwise, would stay without masquerading as long as the pod sends. */
  async #forgetUntranslatedFlows(keepSourceTo: readonly string[], protocol: Protocol): Promise<void> {
    const local = (await this.#netlink.addresses()).map(({ address }) => address);
    const kept = new Set([...keepSourceTo, ...local]);
    for (const family of ipFamilies()) {
      const pods = prefixesOf(this.#clusterPodCidrs, family);
      if (pods.length === 0) continue;
      const isPod = (ip: string): boolean => pods.some((prefix) => prefixContains(prefix, ip));
      const stale = (await this.#netlink.conntrackList(family, protocolNumbers[protocol])).filter(
        ({ reply }) =>
          !kept.has(reply.source) && !kept.has(reply.destination) && isPod(reply.destination) && !isPod(reply.source),
      );
      if (stale.length > 0) await this.#netlink.conntrackDelete(stale.map(({ original }) => original));
    }
  }
}

export async function removeMasquerade(netlink: Netlink): Promise<void> {
  await netlink.nftablesCommit(ipFamilies().flatMap(remove));
}

function remove(family: NftablesFamily): NftablesOperation[] {
  return [
    { operation: 'addTable', family, table: tableName },
    { operation: 'deleteTable', family, table: tableName },
  ];
}

function rule(family: NftablesFamily, ...expressions: NftablesExpression[]): NftablesOperation {
  return { operation: 'addRule', family, table: tableName, chain, expressions };
}

function prefixSet(family: 'ip' | 'ip6', name: string, prefixes: readonly Prefix[]): NftablesOperation[] {
  const set = { family, table: tableName, set: name, keyLength: family === 'ip' ? 4 : 16 };
  const keyType = concatenatedType(family === 'ip' ? dataTypes.address4 : dataTypes.address6);
  return [
    { operation: 'addSet', ...set, flags: setFlags.interval, keyType },
    { operation: 'addElements', ...set, ...intervalElements(prefixes) },
  ];
}

function create(family: 'ip' | 'ip6'): NftablesOperation[] {
  // Before the host's own source translation, and before the proxy's.
  const priority = priorities.sourceNat - 5;
  return [
    { operation: 'addTable', family, table: tableName },
    { operation: 'addChain', family, table: tableName, chain, type: 'nat', hook: hooks.postrouting, priority },
  ];
}

function masqueradePods(family: 'ip' | 'ip6', pods: readonly Prefix[], keep: readonly Prefix[]): NftablesOperation[] {
  const fields = new PacketFields(family);
  const multicast = parsePrefix(family === 'ip' ? '224.0.0.0/4' : 'ff00::/8')!;
  const isKept = [fields.destination(firstRegister), inSet('keep-source', firstRegister)];
  return [
    ...prefixSet(family, 'keep-source', [...pods, ...keep, multicast]),
    ...pods.flatMap((prefix) => [
      rule(family, ...fields.sourceWithin('equal', prefix), ...isKept, verdict(accept)),
      rule(family, ...fields.sourceWithin('equal', prefix), masquerade),
    ]),
  ];
}

function translateClients(family: 'ip' | 'ip6', pods: readonly Prefix[], clients: ClientSource): NftablesOperation[] {
  const [[own], others] = [prefixesOf(clients.from, family), prefixesOf(clients.to, family)];
  if (own === undefined || others.length === 0) return [];
  const r = firstRegister;
  const fields = new PacketFields(family);
  const isToTunnel = [fields.destination(r), inSet('tunnelled-pods', r)];
  const isFromHost = [...isToTunnel, ...isLocal('source', r)];
  const isMarked = [loadMeta('mark', r), ...anyBit(r, masqueradeMark)];
  // The proxy's chain, which would clear the mark, is skipped. The tunnel's outer packet must not inherit it.
  const unmark = [loadMeta('mark', r), bitwise(r, hostOrder(~masqueradeMark), hostOrder(0)), storeMeta('mark', r)];
  const translate = sourceNat(own.first, r, randomPort);
  const isFromOutside = pods.flatMap((prefix) => fields.sourceWithin('notEqual', prefix));
  return [
    ...prefixSet(family, 'tunnelled-pods', others),
    ...prefixesOf(clients.serviceCidrs, family).map((range) =>
      rule(family, ...isFromHost, ...fields.originalDestinationWithin(range), verdict(accept)),
    ),
    rule(family, ...isToTunnel, ...isMarked, ...unmark, ...translate),
    ...(clients.isEncrypted
      ? [rule(family, ...isFromHost, verdict(accept)), rule(family, ...isToTunnel, ...isFromOutside, ...translate)]
      : []),
  ];
}

function translateIngress(family: 'ip' | 'ip6', { uid, from, to }: IngressSource): NftablesOperation[] {
  const [[own], others] = [prefixesOf(from, family), prefixesOf(to, family)];
  if (own === undefined || others.length === 0) return [];
  const isFromProxy = [loadMeta('skuid', firstRegister), compare(firstRegister, 'equal', hostOrder(uid))];
  const isToPod = [new PacketFields(family).destination(firstRegister), inSet('direct-pods', firstRegister)];
  return [
    ...prefixSet(family, 'direct-pods', others),
    rule(family, ...isFromProxy, ...isToPod, ...sourceNat(own.first, firstRegister)),
  ];
}

function prefixesOf(cidrs: readonly string[], family: 'ip' | 'ip6'): Prefix[] {
  return cidrs.flatMap((cidr) => {
    const prefix = parsePrefix(cidr);
    return prefix !== undefined && (prefix.first.length === 4) === (family === 'ip') ? [prefix] : [];
  });
}
