import { addressesInUse, externalIpsOf } from '../../apimachinery/node-addresses.ts';
import { controlPlaneLabel } from '../../apimachinery/node-roles.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { fastFailoverChoiceOf } from './fast-failover-annotation.ts';
import type { Reachability, ReachabilityWatch } from './reachability.ts';

export type IsReachable = (endpoint: Endpoint, slice: EndpointSlice) => boolean;

const addressIndex = 'endpoint-address';

/**
 * An agent could list a database's address as its own and fall silent, so only the addresses in use count. The Service
 * `kubernetes` may lead to a server's external ones.
 */
function ownAddressesOf(node: Node): string[] {
  const isServer = node.metadata.labels?.[controlPlaneLabel] !== undefined;
  return [...addressesInUse([node]), ...(isServer ? externalIpsOf(node) : [])];
}

/** Applies the judge's verdicts on nodes to the endpoints of Services. */
export class EndpointReachability {
  readonly watch: ReachabilityWatch;
  readonly nodes: Informer<Node>['lister'];

  /** `informers` must not have started yet. */
  constructor(reachability: Reachability, informers: SharedInformers, onChange: () => void) {
    const informer = informers.informer(nodes);
    informer.addIndex(addressIndex, ownAddressesOf);
    this.nodes = informer.lister;
    this.watch = reachability.watch(onChange);
  }

  /** The node whose own address this is. An address that several nodes share behind NAT identifies none. */
  hostAt(address: string): string | undefined {
    const owners = this.nodes.byIndex(addressIndex, address);
    return owners.length === 1 ? owners[0]!.metadata.name : undefined;
  }

  /** The endpoints of the Service `kubernetes` name no node, but have a node's address. */
  nodeOf({ nodeName, addresses: [address = ''] }: Endpoint): string | undefined {
    return nodeName || this.hostAt(address);
  }

  /** A fault of the pod network does not concern an endpoint in the host's network, and no fault a Service that has opted out. */
  readonly isReachable: IsReachable = (endpoint, slice) => {
    const verdict = this.watch.unreachable().get(this.nodeOf(endpoint) ?? '');
    if (verdict === undefined || fastFailoverChoiceOf(slice) === false) return true;
    return verdict.part === 'pod-network' && this.hostAt(endpoint.addresses[0] ?? '') !== undefined;
  };
}

/** A verdict may be wrong, so it never takes away the last endpoints. */
export function reachableOrAll<T>(endpoints: readonly T[], isReachable: (endpoint: T) => boolean): readonly T[] {
  const reachable = endpoints.filter(isReachable);
  return reachable.length > 0 ? reachable : endpoints;
}
