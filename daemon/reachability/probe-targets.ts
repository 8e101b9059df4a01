// The addresses and ports at which another node is probed.

import { isIP } from 'node:net';
import { isAgreedDown } from '../apimachinery/balsa/node-loss.ts';
import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import type { PodPath } from '../client/reachability.ts';
import { parsePrefix, prefixContains } from '../lib/ip.ts';
import { probePort, type TcpProbe } from '../transport/tcp-probe.ts';
import type { PathTargets, PeerTargets } from './peer-state.ts';

export interface PeerFacts {
  readonly node: Node;
  readonly paths: readonly PodPath[];
  /** The EndpointSlices with an endpoint on the node. */
  readonly slices: () => readonly EndpointSlice[];
  /** Ports on which every node listens. A firewall is more likely to pass them. */
  readonly daemonPorts: readonly number[];
  readonly clusterPodCidrs: readonly string[];
}

/** The echo port, which is as closed as the discard port. */
const secondProbePort = 7;
const sampledEndpoints = 4;

/** Returns ready TCP endpoints of the node. Anybody who writes an EndpointSlice chooses its addresses, so only those in `cidr` count. */
function endpointsIn(cidr: string, { node, slices }: PeerFacts, from?: string): TcpProbe[] {
  const range = parsePrefix(cidr);
  const found: TcpProbe[] = [];
  for (const slice of slices()) {
    const port = slice.ports?.find(({ protocol = 'TCP' }) => protocol === 'TCP')?.port ?? 0;
    const endpoint = slice.endpoints?.find(
      ({ nodeName, conditions }) => nodeName === node.metadata.name && conditions?.ready !== false,
    );
    const to = endpoint?.addresses[0] ?? '';
    if (port > 0 && port < 65_536 && range && isIP(to) && prefixContains(range, to)) found.push({ from, to, port });
    if (found.length === sampledEndpoints) break;
  }
  return found;
}

/** A pod's closed port comes first, because a probe of it does not reach the application. */
const podFallbacks = (endpoints: readonly TcpProbe[]): TcpProbe[] =>
  endpoints.flatMap((endpoint) => [{ ...endpoint, port: secondProbePort }, endpoint]);

function podPathTargets(path: PodPath, facts: PeerFacts): PathTargets {
  const { from, to, cidr, tunnelEnds } = path;
  return {
    usual: { from, to, port: probePort },
    fallbacks: () => [
      { ...tunnelEnds, port: secondProbePort },
      ...podFallbacks(endpointsIn(cidr, facts, tunnelEnds.from)),
    ],
  };
}

export function probeTargets(facts: PeerFacts): PeerTargets | undefined {
  const { node, paths, daemonPorts, clusterPodCidrs } = facts;
  const to = internalIpsOf(node).find((address) => isIP(address));
  if (to === undefined) return undefined;

  const [path] = paths;
  const endpoints = (): TcpProbe[] =>
    path === undefined
      ? clusterPodCidrs.flatMap((cidr) => endpointsIn(cidr, facts))
      : endpointsIn(path.cidr, facts, path.tunnelEnds.from);
  const fallbacks = (): TcpProbe[] => [
    ...daemonPorts.map((port) => ({ to, port })),
    ...(path === undefined ? podFallbacks(endpoints()) : []),
  ];
  return {
    machine: { usual: { to, port: probePort }, fallbacks },
    podPaths: new Map(paths.map((each) => [each.family, podPathTargets(each, facts)])),
    endpoints,
    isDeclaredLost: isAgreedDown(node),
  };
}
