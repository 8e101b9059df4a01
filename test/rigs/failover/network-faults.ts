// Faults of the switch, which the nodes cannot see in their own rules. Each returns the function that ends it.
import { execFileSync } from 'node:child_process';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { startServer } from '../../bench/common/processes.ts';
import { sh } from '../../harness/commands.ts';
import type { Switch } from '../../harness/namespace.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { compile } from './compile.ts';

const inside = (wires: Switch): string => `--net=/run/netns/${wires.name}`;
type Host = Pick<TestNode, 'namespace'>;
const portOf = ({ namespace }: Host): string => `port${namespace.address.split('.')[3]}`;
const portsOf = (hosts: readonly Host[]): string => `{ ${hosts.map(portOf)} }`;

function addTable(wires: Switch, table: string, hook: string, rules: readonly string[]): () => void {
  const nft = (command: string) => void execFileSync('nsenter', [inside(wires), 'nft', command]);
  nft(`table ${table} { chain fault { type filter hook ${hook} priority 0; ${rules.join('; ')}; }; }`);
  return () => nft(`delete table ${table}`);
}

/** Drops VXLAN too, which Balsa would fall back to. The nodes still reach each other's own addresses. */
export function breakPodNetwork(wires: Switch, pair: readonly TestNode[]): () => void {
  const between = `iifname ${portsOf(pair)} oifname ${portsOf(pair)}`;
  const podTraffic = ['ip saddr 10.244.0.0/16', 'ip daddr 10.244.0.0/16', 'udp dport 8472'];
  const rules = podTraffic.map((match) => `${between} ${match} drop`);
  return addTable(wires, 'bridge pods', 'forward', rules);
}

let partitions = 0;

/** Drops IP packets in one direction. Several such faults can overlap. */
export const dropPackets = (wires: Switch, from: readonly Host[], to: readonly Host[]): (() => void) =>
  addTable(wires, `bridge partition${partitions++}`, 'forward', [
    `iifname ${portsOf(from)} oifname ${portsOf(to)} ether type != arp drop`,
  ]);

/** Limits what a host receives. `rate` is in tc's units. */
export function limitBandwidth(wires: Switch, host: Host, rate: string): () => void {
  sh(`tc -n ${wires.name} qdisc add dev ${portOf(host)} root tbf rate ${rate} burst 128k latency 200ms`);
  return () => void sh(`tc -n ${wires.name} qdisc delete dev ${portOf(host)} root`);
}

export const losePackets = (wires: Switch, percent: number): (() => void) =>
  addTable(wires, 'bridge loss', 'forward', [`numgen random mod 100 < ${percent} drop`]);

/** Adds a port to the switch that gets only what `delayPackets` sends there. */
export async function startDelayPort(scope: Scope, wires: Switch, delayMs: number): Promise<void> {
  sh(`ip -n ${wires.name} tuntap add slow mode tap
    ip -n ${wires.name} link set slow master br0
    bridge -n ${wires.name} link set dev slow learning off flood off mcast_flood off bcast_flood off
    ip -n ${wires.name} link set slow up`);
  const args = [inside(wires), compile('delay'), 'slow', `${delayMs}`];
  const relay = await startServer('nsenter', args, temporaryDirectory(scope));
  scope.teardown(() => relay.stop());
}

/** Delays the IP packets that the nodes send. */
export const delayPackets = (wires: Switch, nodes: readonly TestNode[]): (() => void) =>
  addTable(wires, 'netdev delay', `ingress devices = ${portsOf(nodes)}`, ['ether type ip fwd to slow']);
