import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { Node, Service } from '../../apimachinery/types/core-v1.ts';
import { endpoints, nodes, services } from '../../apimachinery/types/resources.ts';
import { AddressPool } from '../../lib/address-pool.ts';
import { isGlobalUnicast } from '../../lib/global-unicast.ts';
import { cidrsContain, isIpv6, unmappedIp } from '../../lib/ip.ts';
import type { Registry } from '../registry/registry.ts';

/** The addresses that the cluster's settings reserve. */
export interface ClusterAddresses {
  readonly apiAddress?: string | undefined;
  readonly loadBalancerPool: readonly string[];
  readonly serviceCidr: string;
  /** Set only if Balsa provides the pod network. Each pod then has an address in its node's pod CIDRs. */
  readonly podCidr?: string | undefined;
}

/**
 * The ways in which a node can prove that an IP address is its own. `certificate`: the node's client certificate names
 * the address. `certificateAndSource`: the request also comes from the address. The source alone proves nothing, because
 * servers, load balancers and every node's node ports pass on anybody's connections under their own address.
 */
export type AddressProof = 'certificate' | 'certificateAndSource';

export interface AddressOwner {
  /** Completes "the address is ...". */
  readonly description: string;
  /** The proofs with which a node may report the address despite this owner. */
  readonly yieldsTo: readonly AddressProof[];
  /**
   * All addresses of the owner, if it has several. A proof for one of them counts for all: two nodes at different sites
   * that have the same private IPv4 address may also have the same IPv6 address, which a node cannot prove.
   */
  readonly addresses?: readonly string[];
}

interface Question {
  /** The IP address, in canonical form. */
  readonly address: string;
  readonly asking: string;
  readonly cluster: ClusterAddresses;
  readonly registry: Registry;
}

const canonicalIps = new WeakMap<Node, readonly string[]>();

const hasAddress = (node: Node, address: string): boolean =>
  canonicalIps.getOrInsertComputed(node, () => internalIpsOf(node).map(unmappedIp)).includes(address);

/**
 * Each function checks for one kind of owner of an address, and says which proofs let a node report the address anyway.
 * An agent can get a certificate for any address that no server or node has, so a certificate is strong proof only
 * against those owners.
 */
const finders: readonly ((question: Question) => AddressOwner | false)[] = [
  ({ address, cluster }) =>
    address === unmappedIp(cluster.apiAddress ?? '') && { description: "the cluster's --api-address", yieldsTo: [] },

  ({ address }) =>
    !isGlobalUnicast(address) && { description: 'not a global unicast address', yieldsTo: ['certificateAndSource'] },

  ({ address, cluster, registry }) => {
    const pool = new AddressPool(cluster.loadBalancerPool);
    if (!pool.includes(address)) return false;
    const isGiven = ({ status }: Service): boolean =>
      status?.loadBalancer?.ingress?.some(({ ip = '' }) => unmappedIp(ip) === address) ?? false;
    // The load balancer pool skips nodes' addresses within a range, so a node may take an address that no Service has.
    const isNeeded = pool.listsAlone(address) || registry.allCached(services).some(isGiven);
    // A node cannot prove that an IPv6 address is its own, so it may report one from the pool without
    // proof unless the pool needs it.
    if (!isNeeded && isIpv6(address)) return false;
    return { description: 'in --load-balancer-pool', yieldsTo: isNeeded ? ['certificateAndSource'] : ['certificate'] };
  },

  ({ address, asking, registry }) => {
    const holder = registry.allCached(nodes).find((node) => node.metadata.name !== asking && hasAddress(node, address));
    if (holder === undefined) return false;
    const addresses = internalIpsOf(holder).map(unmappedIp);
    return { description: `that of the node ${holder.metadata.name}`, yieldsTo: ['certificate'], addresses };
  },

  ({ address, registry }) => {
    const subsets = registry.cached(endpoints, 'default/kubernetes')?.subsets ?? [];
    const servers = subsets.flatMap(({ addresses = [] }) => addresses);
    return servers.some(({ ip }) => ip === address) && { description: "a server's", yieldsTo: ['certificate'] };
  },

  // A certificate is accepted here, because a host's network may overlap the Service or pod range. Balsa
  // only warns of such an overlap.
  ({ address, cluster: { serviceCidr, podCidr } }) =>
    cidrsContain([serviceCidr, podCidr ?? []].flat().join().split(','), address) && {
      description: 'in the range of Services or of pods',
      yieldsTo: ['certificate'],
    },
];

/** Returns the owners of an IP address, other than the node `asking`. */
export const ownersOf = (question: Question): AddressOwner[] => finders.flatMap((find) => find(question) || []);
