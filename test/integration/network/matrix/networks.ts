import type { Namespace } from '../../../harness/namespace.ts';
import type { Programs } from '../../../harness/test-node.ts';
import type { Cluster } from './cluster.ts';
import type { Topology } from './topology.ts';

export type IpStack = 'IPv4' | 'dual-stack';

export interface Machine {
  /** Its `address` is the node's `--node-ip`. */
  readonly host: Namespace;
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
  /** Returns the machines, the server first. The webhook and the aggregated API run on the last. */
  build(topology: Topology): readonly Machine[] | Promise<readonly Machine[]>;
  /** Runs once all nodes have started, before any pod. */
  prepare?(cluster: Cluster): Promise<void>;
}

export const networks: readonly Network[] = [
  {
    name: 'one subnet',
    inCi: 'dual-stack',
    build(topology) {
      const subnet = topology.subnet('10.77.1');
      return [{ host: topology.host(subnet) }, { host: topology.host(subnet) }];
    },
  },
];
