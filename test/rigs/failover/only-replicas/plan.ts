// What a seed does to a layout: the faults, their order and lengths, and the applications' strategies and node.
import { setTimeout as delay } from 'node:timers/promises';
import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import type { TestNode } from '../../../harness/test-node.ts';
import type { Random } from '../../simulation/random.ts';
import type { Cluster } from '../cluster.ts';
import { dropPackets } from '../network-faults.ts';
import { mosquitto } from './mosquitto.ts';
import { postgres } from './postgres.ts';
import type { Program } from './program.ts';
import { sqlite } from './sqlite.ts';

/** The number of nodes. The first is the only server, and all run pods. */
export const layouts = { 'one-machine': 1, 'two-machines': 2, 'server-and-agents': 3 };
export type Layout = keyof typeof layouts;

export type Strategy = 'RollingUpdate' | 'Recreate';

export interface Fault {
  readonly name: string;
  /** The node on which the applications start. */
  readonly home: TestNode;
  /** For how long the network is broken. Absent if the fault is an order to remove the pods. */
  readonly outageMs?: number;
  /** Keeps the replacements on `home`, because the schedulers' choices would make the results differ. */
  readonly closesOtherNodes?: boolean;
  /** Resolves when the fault is over. */
  cause(api: ApiClient, victims: readonly Pod[]): Promise<unknown>;
}

export interface Round {
  readonly number: number;
  readonly fault: Fault;
  readonly deployments: readonly { readonly program: Program; readonly strategy: Strategy }[];
  /** Shifts the fault against the nodes' heartbeats. */
  readonly leadInMs: number;
}

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items];
  return items.flatMap(() => left.splice(random.below(left.length), 1));
}

function evict(api: ApiClient, { metadata: { namespace, name } }: Pod): Promise<unknown> {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { namespace, name } };
  return api.createSubresource(pods, { namespace, name: name! }, 'eviction', eviction);
}

function removals(cluster: Cluster, random: Random): Fault[] {
  const server = cluster.nodes[0]!;
  const drained = random.pick(cluster.nodes);
  return [
    {
      name: 'kubectl delete pod',
      home: random.pick(cluster.nodes),
      closesOtherNodes: true,
      cause: (_, victims) => server.kubectl(['delete', 'pod', ...victims.map(({ metadata }) => metadata.name!)]),
    },
    {
      name: 'eviction',
      home: random.pick(cluster.nodes),
      closesOtherNodes: true,
      cause: (api, victims) => Promise.all(victims.map((pod) => evict(api, pod))),
    },
    {
      name: 'drain',
      home: drained,
      cause: () => cluster.drain(drained, server).finally(() => server.kubectl(['uncordon', drained.name])),
    },
  ];
}

function outages({ nodes, wires }: Cluster, random: Random): Fault[] {
  const [server, ...agents] = nodes as [TestNode, ...TestNode[]];
  const home = agents.length > 0 ? random.pick(agents) : server;
  const others = nodes.filter((node) => node !== home);
  const unplug = (node: TestNode) => () => {
    node.namespace.connect(false);
    return () => node.namespace.connect(true);
  };

  // Each function breaks something, and returns the function that mends it.
  const breakages: Record<string, () => () => void> = { "the server's link drops": unplug(server) };
  if (agents.length > 0) {
    breakages["the agent's link drops"] = unplug(home);
    // The NAS and the clients reach all nodes meanwhile.
    const [name, from, to] = random.pick([
      ['from the agent to the other nodes', [home], others],
      ['from the other nodes to the agent', others, [home]],
      ['from the agent to the server', [home], [server]],
      ['from the server to the agent', [server], [home]],
    ] as const);
    breakages[`one-way link: no packet ${name}`] = () => dropPackets(wires, from, to);
  }

  // A run has one outage of each length, which also keeps it short.
  const lengths = shuffled(random, [random.between(5, 19), random.between(20, 34), random.between(35, 60)]);
  return Object.entries(breakages).map(([name, begin], index) => ({
    name: `${name} for ${lengths[index]} s`,
    home,
    outageMs: lengths[index]! * 1000,
    async cause() {
      const mend = begin();
      await delay(lengths[index]! * 1000);
      mend();
    },
  }));
}

export function drawRounds(cluster: Cluster, random: Random): Round[] {
  const faults = shuffled(random, [...removals(cluster, random), ...outages(cluster, random)]);
  return faults.map((fault, index) => ({
    number: index + 1,
    fault,
    deployments: [postgres, sqlite, mosquitto].map((program) => ({
      program,
      strategy: random.pick<Strategy>(['RollingUpdate', 'Recreate']),
    })),
    leadInMs: random.between(2000, 5000),
  }));
}
