import type { Namespace } from '../../../harness/namespace.ts';
import type { Programs } from '../../../harness/test-node.ts';
import { cloudProvider } from './cloud-provider.ts';
import type { Cluster } from './cluster.ts';
import { homeNetworks } from './home-networks.ts';
import { natNetworks } from './nat-networks.ts';
import { noAddress } from './no-address.ts';
import {
  breakAndMendPaths,
  expectNoDirectRoute,
  expectRoutes,
  filterForcedRoute,
  lowerMtuAsAdvised,
} from './path-faults.ts';
import { slowLink } from './slow-link.ts';
import { filterFrames, sh, type Topology } from './topology.ts';
import { inVpn, sourceFilter } from './underlays.ts';

export type IpStack = 'IPv4' | 'dual-stack';

export interface Machine {
  /** Its `address` is the node's `--node-ip`. */
  readonly host: Namespace;
  /** The node gets no `--node-ip`. */
  readonly detectsAddress?: boolean;
  readonly flags?: readonly string[];
  readonly programs?: Programs;
  /** The address that it joins by. Default: the server's own. */
  readonly join?: string;
  /** False for a server whose flags say so. */
  readonly runsPods?: boolean;
}

export interface Network {
  readonly name: string;
  /** The stack with which CI runs this row. */
  readonly inCi?: IpStack;
  /** Pods wait longer for each other on a slow network. */
  readonly roundTripMs?: number;
  /** Each agent joins once the one before is Ready, so that the server knows that one's address. */
  readonly joinsInTurn?: boolean;
  /** Returns the machines, the server first. The webhook and the aggregated API run on the last. */
  build(topology: Topology): readonly Machine[] | Promise<readonly Machine[]>;
  /** Runs once all nodes have started, before any pod. */
  prepare?(cluster: Cluster): Promise<void>;
  /** Checks of this row alone, after the common ones. */
  afterwards?(cluster: Cluster): Promise<void>;
}

const machinesOn = (hosts: readonly Namespace[]): Machine[] => hosts.map((host) => ({ host }));

/** A host on each of two subnets with a router between them. */
function twoSites(topology: Topology, mtu?: number): Namespace[] {
  const [a, b] = [topology.subnet('10.77.1'), topology.subnet('10.77.2')];
  topology.route(a, b, mtu);
  return [topology.host(a), topology.host(b)];
}

export const networks: readonly Network[] = [
  ...natNetworks,
  ...homeNetworks,
  noAddress,
  cloudProvider,
  slowLink,
  {
    name: 'source filter',
    inCi: 'dual-stack',
    build(topology) {
      const subnet = topology.subnet('10.77.1');
      filterFrames(subnet, ...sourceFilter);
      return machinesOn([topology.host(subnet), topology.host(subnet)]);
    },
    prepare: expectNoDirectRoute,
    afterwards: breakAndMendPaths,
  },
  {
    name: 'own VPN',
    build: (topology) => machinesOn(inVpn(twoSites(topology), 1420)),
    afterwards: (cluster) => expectRoutes(cluster, 'vxlan'),
  },
  {
    name: 'own VPN with an MTU of 1280 and unequal netmasks',
    build: (topology) => machinesOn(inVpn(twoSites(topology), 1280, (index) => index === 0)),
    afterwards: (cluster) => expectRoutes(cluster, 'vxlan'),
  },
  {
    name: 'several subnets',
    build(topology) {
      const [server, far] = twoSites(topology);
      return machinesOn([server, topology.host(topology.subnets[0]), far]);
    },
    afterwards: (cluster) => expectRoutes(cluster, 'direct', 'vxlan'),
  },
  {
    name: 'low MTU between subnets',
    build: (topology) => machinesOn(twoSites(topology, 1360)),
    afterwards: lowerMtuAsAdvised,
  },
  {
    name: 'low MTU at one site',
    build(topology) {
      const hosts = twoSites(topology);
      sh(topology.subnets[1], 'ip link set br0 mtu 1400');
      sh(hosts[1], 'ip link set eth0 mtu 1400');
      return machinesOn(hosts);
    },
    afterwards: (cluster) => expectRoutes(cluster, 'vxlan'),
  },
  {
    name: 'forced routes',
    build(topology) {
      const subnet = topology.subnet('10.77.1');
      return ['auto', 'direct', 'vxlan'].map((mode) => ({
        host: topology.host(subnet),
        flags: [`--pod-routing=${mode}`],
      }));
    },
    afterwards: filterForcedRoute,
  },
  {
    name: 'one subnet',
    afterwards: (cluster) => expectRoutes(cluster, 'direct'),
    build(topology) {
      const subnet = topology.subnet('10.77.1');
      return [{ host: topology.host(subnet) }, { host: topology.host(subnet) }];
    },
  },
];
