import { createHash } from 'node:crypto';
import { addressBytes, isIpv6, parsePrefix } from '../../lib/ip.ts';
import type { IpFamily } from '../../netlink/ip-families.ts';
import {
  isNetlinkError,
  type Netlink,
  type NftablesExpression,
  type NftablesOperation,
  type NftablesVerdict,
} from '../../netlink/netlink.ts';
import {
  accept,
  anyBit,
  compare,
  concatenatedType,
  ctState,
  dataTypes,
  drop,
  firstRegister,
  hooks,
  inSet,
  isLocal,
  jumpTo,
  loadCt,
  loadDestinationPort,
  loadMeta,
  lookUpVerdict,
  priorities,
  rejectWithTcpReset,
  returns,
  setFlags,
  verdict,
  verdictType,
} from '../../netlink/nftables/expressions.ts';
import { PacketFields } from '../../netlink/nftables/packet-fields.ts';
import { withSecondPass } from '../../netlink/nftables/second-pass.ts';
import type { Protocol } from '../../netlink/protocols.ts';
import { protocolNumbers } from '../../netlink/protocols.ts';
import { secondProbePort } from '../../transport/tcp-probe.ts';
import { type AddressRange, intervalElements, rangesOfAddresses, subtractRanges } from '../intervals.ts';
import type { Direction, DirectionRules, IpBlock, PolicyRule, PolicyRules, PortRange } from './policy-rules.ts';

export const tableName = 'balsa-policy';
const icmpv6 = 58;
const self = 'self';
const denyIngress = 'deny-ingress';
const baseChains = (['forward', 'output'] as const).flatMap((hook) =>
  withSecondPass(hook, priorities.filter).map((chain) => ({ ...chain, hook })),
);

/**
 * Other nodes probe a closed port of this node's pods when a host firewall drops their usual probes. If a policy dropped
 * those too, a node whose pods serve would look dead. So a denied probe is refused, and still never reaches the pod.
 */
const refuseProbes: readonly NftablesExpression[] = [
  ...isProtocol(protocolNumbers.TCP),
  loadDestinationPort(firstRegister),
  compare(firstRegister, 'equal', Buffer.from([0, secondProbePort])),
  rejectWithTcpReset,
];

/** A set as it should be: how it is made, and how it is filled. */
interface WantedSet {
  readonly define: NftablesOperation;
  readonly fill: readonly NftablesOperation[];
}

interface Wanted {
  readonly sets: Map<string, WantedSet>;
  readonly chains: Map<string, readonly (readonly NftablesExpression[])[]>;
}

/**
 * Network policy in a table of its own, one for each family. The first packet of a connection
 * passes `forward` after its address was translated: one lookup of its source and one of its
 * destination find the rules of the pod, if it has any. Only sets and chains that changed are
 * written, all in one transaction.
 *
 * As for Services (proxy/nftables/layout.ts), a second chain repeats the lookups in case a
 * transaction commits between them, and a stalled packet can miss a table that is being replaced.
 */
export class PolicyTable {
  readonly #netlink: Netlink;
  readonly #family: IpFamily;
  readonly #fields: PacketFields;
  readonly #withoutIpvs: boolean;
  #canReject = true;
  /** The rules in the kernel, as text for comparison. Undefined if unknown. */
  #written: { readonly sets: Map<string, string>; readonly chains: Map<string, string> } | undefined;

  constructor(netlink: Netlink, family: IpFamily, withoutIpvs = false) {
    this.#withoutIpvs = withoutIpvs;
    this.#netlink = netlink;
    this.#family = family;
    this.#fields = new PacketFields(family);
  }

  async sync(rules: PolicyRules): Promise<void> {
    const isolated = rules.isolated.filter((ip) => this.#isOurs(ip));
    if (isolated.length === 0) {
      if (this.#written === undefined || this.#written.chains.size > 0) await this.cleanup();
      return;
    }
    const wanted = this.#wanted(rules, isolated);
    const present = this.#written?.chains.size === 0 ? undefined : this.#written;
    const before = present ?? { sets: new Map<string, string>(), chains: new Map<string, string>() };
    const after = {
      sets: new Map([...wanted.sets].map(([name, set]) => [name, textOf(set)])),
      chains: new Map([...wanted.chains].map(([name, chain]) => [name, textOf(chain)])),
    };
    const operations: NftablesOperation[] =
      present === undefined ? [...this.#remove(), { operation: 'addTable', ...this.#table }] : [];
    const changed = (kind: 'sets' | 'chains', name: string) => before[kind].get(name) !== after[kind].get(name);
    for (const [name, set] of wanted.sets) {
      if (!changed('sets', name)) continue;
      operations.push(before.sets.has(name) ? { operation: 'flushSet', ...this.#table, set: name } : set.define);
    }
    for (const [name, chain] of wanted.chains) {
      if (!changed('chains', name)) continue;
      operations.push(
        before.chains.has(name) ? { operation: 'flushChain', ...this.#table, chain: name } : this.#newChain(name),
      );
      for (const expressions of chain)
        operations.push({ operation: 'addRule', ...this.#table, chain: name, expressions });
    }
    // Elements lead to chains, so the chains are there first.
    for (const [name, set] of wanted.sets) if (changed('sets', name)) operations.push(...set.fill);
    const gone = [...before.chains.keys()].filter((name) => !after.chains.has(name));
    for (const chain of gone) operations.push({ operation: 'flushChain', ...this.#table, chain });
    for (const chain of gone) operations.push({ operation: 'deleteChain', ...this.#table, chain });
    for (const set of before.sets.keys()) {
      if (!after.sets.has(set)) operations.push({ operation: 'deleteSet', ...this.#table, set });
    }
    this.#written = undefined;
    try {
      if (operations.length > 0) await this.#netlink.nftablesCommit(operations);
    } catch (error) {
      // Policies must hold also on a kernel without nft_reject.
      if (present !== undefined || !this.#canReject || !isNetlinkError(error, 'ENOENT')) throw error;
      this.#canReject = false;
      return this.sync(rules);
    }
    this.#written = after;
  }

  /** Makes the next `sync` replace the table. */
  invalidate(): void {
    this.#written = undefined;
  }

  /** True when the kernel still has the table, if there should be one. */
  async intact(): Promise<boolean> {
    if (this.#written === undefined) return false;
    if (this.#written.chains.size === 0) return true;
    if ((await this.#netlink.nftablesTable(this.#family, tableName)) !== null) return true;
    this.#written = undefined;
    return false;
  }

  async cleanup(): Promise<void> {
    this.#written = undefined;
    await this.#netlink.nftablesCommit(this.#remove());
    this.#written = { sets: new Map(), chains: new Map() };
  }

  get #table() {
    return { family: this.#family, table: tableName } as const;
  }

  get #addressLength(): number {
    return this.#fields.addressLength;
  }

  get #addressType(): number {
    return this.#family === 'ip' ? dataTypes.address4 : dataTypes.address6;
  }

  #isOurs(ip: string): boolean {
    return isIpv6(ip) === (this.#family === 'ip6');
  }

  #remove(): NftablesOperation[] {
    return [
      { operation: 'addTable', ...this.#table },
      { operation: 'deleteTable', ...this.#table },
    ];
  }

  #newChain(chain: string): NftablesOperation {
    const base = baseChains.find(({ name }) => name === chain);
    if (base === undefined) return { operation: 'addChain', ...this.#table, chain };
    const hook = { type: 'filter', hook: hooks[base.hook], priority: base.priority } as const;
    return { operation: 'addChain', ...this.#table, chain, ...hook };
  }

  #wanted(rules: PolicyRules, isolated: readonly string[]): Wanted {
    const wanted: Wanted = { sets: new Map(), chains: new Map() };
    const r = firstRegister;
    this.#addSet(wanted, self, [this.#addressType, this.#addressType], 2 * this.#addressLength, {
      keys: Buffer.concat(isolated.flatMap((ip) => [addressBytes(ip), addressBytes(ip)])),
    });
    wanted.chains.set(denyIngress, [...(this.#canReject ? [refuseProbes] : []), [verdict(drop)]]);
    for (const direction of ['egress', 'ingress'] as const) this.#addDirection(wanted, direction, rules[direction]);
    const established = [loadCt('state', r), ...anyBit(r, ctState.established | ctState.related), verdict(accept)];
    const checks = [
      [this.#fields.source(r), this.#fields.destination(r + this.#addressLength / 4), inSet(self, r), verdict(accept)],
      [this.#fields.source(r), lookUpVerdict('egress', r)],
      [this.#fields.destination(r), lookUpVerdict('ingress', r)],
    ];
    // IPVS sends its clients' packets on through `output`. The node's own pass, with neighbour discovery from link-local addresses.
    const own = [isLocal('source', r), isProtocol(icmpv6)].map((match) => [...match, verdict(accept)]);
    for (const { name, hook } of baseChains) {
      if (hook === 'forward') wanted.chains.set(name, [established, ...checks]);
      else if (!this.#withoutIpvs) wanted.chains.set(name, [established, ...own, ...checks]);
    }
    return wanted;
  }

  /** The map from pods to their chains, and the chains: they return what is allowed and drop the rest. */
  #addDirection(wanted: Wanted, direction: Direction, { pods, groups }: DirectionRules): void {
    const podsOf = new Map<string, Buffer[]>();
    for (const [ip, group] of pods) {
      if (!this.#isOurs(ip)) continue;
      podsOf.getOrInsert(group, []).push(addressBytes(ip));
    }
    const fill: NftablesOperation[] = [];
    for (const [group, ips] of podsOf) {
      const chain = `${direction}/${digest(group)}`;
      const rules = (groups.get(group) ?? []).flatMap((rule) => this.#rulesFor(wanted, direction, rule));
      wanted.chains.set(chain, [...rules, [verdict(direction === 'ingress' ? jumpTo(denyIngress) : drop)]]);
      fill.push(this.#elements(direction, this.#addressLength, { keys: Buffer.concat(ips), verdict: jumpTo(chain) }));
    }
    wanted.sets.set(direction, {
      define: {
        operation: 'addSet',
        ...this.#table,
        set: direction,
        flags: setFlags.map,
        keyType: this.#addressType,
        keyLength: this.#addressLength,
        dataType: verdictType,
      },
      fill,
    });
  }

  /** A rule by port numbers, and one by port names, where the policy has them. None: it allows nobody. */
  #rulesFor(wanted: Wanted, direction: Direction, rule: PolicyRule): NftablesExpression[][] {
    const r = firstRegister;
    const name = digest(rule.key);
    const peers: NftablesExpression[] = [];
    if (rule.peers !== undefined) {
      const ranges = this.#ranges(rule.peers.ips, rule.peers.blocks);
      if (ranges.length === 0) return [];
      const set = `peers-${name}`;
      this.#addSet(wanted, set, [this.#addressType], this.#addressLength, intervalElements(ranges), setFlags.interval);
      peers.push(direction === 'ingress' ? this.#fields.source(r) : this.#fields.destination(r), inSet(set, r));
    }
    if (rule.ports === undefined) return [[...peers, verdict(returns)]];
    const rules: NftablesExpression[][] = [];
    const { ranges, named } = rule.ports;
    // One set for each protocol: ranges within a concatenation need Linux 5.6.
    for (const protocol of new Set(ranges.map((range) => range.protocol))) {
      const set = `${protocol.toLowerCase()}-${name}`;
      const elements = intervalElements(ranges.filter((range) => range.protocol === protocol).map(portBytes));
      this.#addSet(wanted, set, [dataTypes.service], 2, elements, setFlags.interval);
      const port = [...isProtocol(protocolNumbers[protocol as Protocol]), loadDestinationPort(r)];
      rules.push([...peers, ...port, inSet(set, r), verdict(returns)]);
    }
    const ours = named.filter(({ ip }) => this.#isOurs(ip));
    if (ours.length > 0) {
      const set = `named-${name}`;
      const keys = new Set(
        ours.map(({ ip, protocol, port }) =>
          Buffer.concat([addressBytes(ip), portKey(protocol, port)]).toString('latin1'),
        ),
      );
      const types = [this.#addressType, dataTypes.protocol, dataTypes.service];
      this.#addSet(wanted, set, types, this.#addressLength + 8, { keys: Buffer.from([...keys].join(''), 'latin1') });
      rules.push([...peers, ...this.#fields.service(r), inSet(set, r), verdict(returns)]);
    }
    return rules;
  }

  #ranges(ips: readonly string[], blocks: readonly IpBlock[]): AddressRange[] {
    const ranges = rangesOfAddresses(ips.filter((ip) => this.#isOurs(ip)));
    for (const { cidr, except } of blocks) {
      const prefix = parsePrefix(cidr);
      if (prefix === undefined || !this.#isOurs(cidr)) continue;
      ranges.push(
        ...subtractRanges(
          prefix,
          except.flatMap((one) => (this.#isOurs(one) ? (parsePrefix(one) ?? []) : [])),
        ),
      );
    }
    return ranges;
  }

  #addSet(
    wanted: Wanted,
    set: string,
    types: readonly number[],
    keyLength: number,
    elements: { readonly keys: Buffer; readonly elementFlags?: Uint8Array },
    flags = 0,
  ): void {
    wanted.sets.set(set, {
      define: {
        operation: 'addSet',
        ...this.#table,
        set,
        flags,
        keyType: concatenatedType(...types),
        keyLength,
      },
      fill: elements.keys.length === 0 ? [] : [this.#elements(set, keyLength, elements)],
    });
  }

  #elements(
    set: string,
    keyLength: number,
    elements: {
      readonly keys: Buffer;
      readonly elementFlags?: Uint8Array;
      readonly verdict?: NftablesVerdict;
    },
  ): NftablesOperation {
    return { operation: 'addElements', ...this.#table, set, keyLength, ...elements };
  }
}

function isProtocol(protocol: number): NftablesExpression[] {
  return [loadMeta('l4proto', firstRegister), compare(firstRegister, 'equal', Buffer.from([protocol]))];
}

function portBytes({ first, last }: PortRange): AddressRange {
  return { first: Buffer.from([first >> 8, first & 0xff]), last: Buffer.from([last >> 8, last & 0xff]) };
}

function portKey(protocol: string, port: number): Buffer {
  return Buffer.from([protocolNumbers[protocol as Protocol] ?? 0, 0, 0, 0, port >> 8, port & 0xff, 0, 0]);
}

/** Names of policies may be longer than those of sets and chains. */
function digest(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, 16);
}

function textOf(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, key, part: unknown) {
    // `part` is what a Buffer's toJSON has made of it.
    const original = this[key];
    return original instanceof Uint8Array ? Buffer.from(original).toString('latin1') : part;
  });
}
