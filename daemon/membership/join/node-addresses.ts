import { isIP, SocketAddress } from 'node:net';
import { unlessNotFound } from '../../apimachinery/api-error.ts';
import type { ConfigMap } from '../../apimachinery/types/core-v1.ts';
import { configmaps, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type AddressHolder, isShareable } from './shared-address.ts';

const defaultKubeletPort = 10_250;
const key = { namespace: 'kube-system', name: 'balsa-node-addresses' };
/** How long a node counts as having left its address after it asked for another. It asks every few seconds. */
const leavingMs = 60_000;

/** Returns the canonical spelling of an IP address, for comparisons and certificates. Undefined for an invalid address. */
export function canonicalAddress(text: string): string | undefined {
  const family = isIP(text);
  if (family === 0 || text.includes('%')) return undefined;
  const { address } = new SocketAddress({ address: text, family: family === 4 ? 'ipv4' : 'ipv6' });
  return address.replace(/^::ffff:(?=\d+\.)/, '');
}

/** The address from which a node's tunnel comes, if the node is connected and behind NAT. */
export type NatAddressOf = (node: string) => string | undefined;

/**
 * Which node an address belongs to. A Node's status says so, but nodes write their own status. The addresses that agents have
 * moved to are therefore recorded in the ConfigMap `kube-system/balsa-node-addresses`, which no node may write.
 * A node behind NAT holds its address only at its own site; `source` is the address that a request has come from.
 * A node can choose its source, so comparing sources only catches two nodes that got one address at one site by mistake.
 */
export class NodeAddresses {
  readonly #client: ApiClient;
  readonly #natAddressOf: NatAddressOf;
  readonly #isShareable: typeof isShareable;
  /** When each node was last refused a new address. Without this, two nodes that swap addresses would wait for each other. */
  readonly #leaving = new Map<string, number>();

  constructor(client: ApiClient, natAddressOf: NatAddressOf = () => undefined, shareable = isShareable) {
    this.#isShareable = shareable;
    this.#natAddressOf = natAddressOf;
    this.#client = client;
  }

  /** The node other than `asking` that has this address, if any. */
  async otherHolder(asking: string, address: string, source?: string): Promise<string | undefined> {
    const holders = await this.#otherHolders(asking, address, await this.#read());
    return this.#exclusiveHolder(holders, address, source);
  }

  /**
   * Gives the address to a node whose certificate names `certified`, or returns the node that has it. Throws a conflict when
   * another node moves at that moment.
   */
  async claim(name: string, address: string, certified: string, source?: string): Promise<string | undefined> {
    const record = await this.#read();
    const moves = new Map(Object.entries(record?.data ?? {}));
    // A node that stays where it is need not mind what others say of themselves, only where they were allowed to move.
    const stays = address === certified && (moves.get(name) ?? certified) === address;
    if (stays && ![...moves].some(([other, to]) => other !== name && to === address)) return undefined;
    const holders = await this.#otherHolders(name, address, record);
    const holder = await this.#exclusiveHolder(holders, address, source);
    if (holder !== undefined) {
      this.#leaving.set(name, performance.now());
      return holder;
    }
    const others = [...moves].filter(([other, to]) => other !== name && to !== address);
    // A record of a shared address would keep its other holders from renewing while this node is off.
    const data = { ...Object.fromEntries(others), ...(holders.length === 0 && { [name]: address }) };
    if (record === undefined) await this.#client.create(configmaps, { metadata: { ...key }, data });
    else await this.#client.update(configmaps, { ...record, data });
    this.#leaving.delete(name);
    return undefined;
  }

  /** A node joins: where an earlier node of that name had moved to counts no more. */
  async forget(name: string): Promise<void> {
    if (!Object.hasOwn((await this.#read())?.data ?? {}, name)) return;
    await this.#client.patch(configmaps, key, { data: { [name]: null } }, { type: 'merge' });
  }

  #read(): Promise<ConfigMap | undefined> {
    return unlessNotFound(this.#client.get(configmaps, key));
  }

  /** Returns the name of a holder that cannot share the address with a node at `source`. */
  async #exclusiveHolder(
    holders: readonly AddressHolder[],
    address: string,
    source?: string,
  ): Promise<string | undefined> {
    const atSameSite = holders.find(
      ({ name }) => source === undefined || (this.#natAddressOf(name) ?? source) === source,
    );
    if (atSameSite !== undefined) return atSameSite.name;

    const shareable = await Promise.all(holders.map((holder) => this.#isShareable(address, holder)));
    return holders.find((_, index) => !shareable[index])?.name;
  }

  async #otherHolders(asking: string, address: string, record: ConfigMap | undefined): Promise<AddressHolder[]> {
    const holders: AddressHolder[] = [];
    const moves = new Map(Object.entries(record?.data ?? {}));
    for (const { metadata, status } of (await this.#client.list(nodes)).items) {
      const name = metadata?.name ?? '';
      const isLeaving = performance.now() - (this.#leaving.get(name) ?? Number.NEGATIVE_INFINITY) < leavingMs;
      if (name === asking || isLeaving) continue;
      const reported = status?.addresses ?? [];
      const movedTo = moves.get(name);
      // The status of a node that has moved may still show the address that it left.
      const replaced = movedTo === undefined ? undefined : reported.find(({ type }) => type === 'InternalIP');
      const held = reported.filter((each) => each !== replaced).map((each) => canonicalAddress(each.address));
      const kubeletPort = status?.daemonEndpoints?.kubeletEndpoint?.Port || defaultKubeletPort;
      if (movedTo === address || held.includes(address)) holders.push({ name, kubeletPort });
    }
    return holders;
  }
}
