// The addresses and ports at which another node is probed.

import { isIP } from 'node:net';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { parsePrefix, prefixContains } from '../../lib/ip.ts';
import { probePort, secondProbePort, type TcpProbe } from '../../transport/tcp-probe.ts';
import { isAgreedDown, isSuspectedDown } from '../rules/node-loss.ts';
import type { PodPath } from '../rules/reachability.ts';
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

const sampledEndpoints = 4;

interface SampledPod {
  /** A probe of a closed port, which does not reach the application. */
  readonly closed: TcpProbe;
  /** Absent if the Service has no TCP port. */
  readonly open: TcpProbe | undefined;
}

/**
 * Returns some of the node's ready endpoints. Anybody who writes an EndpointSlice chooses its addresses, so only those
 * in `cidr` count. The leader's verdict makes endpoints unready, so under that verdict the unready ones count too.
 */
function podsIn(cidr: string, { node, slices }: PeerFacts, from?: string): SampledPod[] {
  const range = parsePrefix(cidr);
  const mayServe = ({ conditions }: Endpoint): boolean =>
    conditions?.ready !== false || (isSuspectedDown(node) && conditions.terminating !== true);

  const found: SampledPod[] = [];
  for (const slice of slices()) {
    const endpoint = slice.endpoints?.find((each) => each.nodeName === node.metadata.name && mayServe(each));
    const to = endpoint?.addresses[0] ?? '';
    if (!range || !isIP(to) || !prefixContains(range, to)) continue;

    const port = slice.ports?.find(({ protocol = 'TCP' }) => protocol === 'TCP')?.port ?? 0;
    const open = port > 0 && port < 65_536 ? { from, to, port } : undefined;
    found.push({ closed: { from, to, port: secondProbePort }, open });
  }
  // Those with a TCP port come first, because only they can show that a rebooted node serves again.
  return found.sort((a, b) => Number(!a.open) - Number(!b.open)).slice(0, sampledEndpoints);
}

const podFallbacks = (pods: readonly SampledPod[]): TcpProbe[] =>
  pods.flatMap(({ closed, open }) => (open === undefined ? [closed] : [closed, open]));

function podPathTargets(path: PodPath, facts: PeerFacts): PathTargets {
  const { from, to, cidr, tunnelEnds } = path;
  return {
    usual: { from, to, port: probePort },
    fallbacks: () => [{ ...tunnelEnds, port: secondProbePort }, ...podFallbacks(podsIn(cidr, facts, tunnelEnds.from))],
  };
}

export function probeTargets(facts: PeerFacts): PeerTargets | undefined {
  const { node, paths, daemonPorts, clusterPodCidrs } = facts;
  const to = internalIpsOf(node).find((address) => isIP(address));
  if (to === undefined) return undefined;

  const [path] = paths;
  const pods = (): SampledPod[] =>
    path === undefined
      ? clusterPodCidrs.flatMap((cidr) => podsIn(cidr, facts))
      : podsIn(path.cidr, facts, path.tunnelEnds.from);
  const fallbacks = (): TcpProbe[] => [
    ...daemonPorts.map((port) => ({ to, port })),
    ...(path === undefined ? podFallbacks(pods()) : []),
  ];
  return {
    machine: { usual: { to, port: probePort }, fallbacks },
    podPaths: new Map(paths.map((each) => [each.family, podPathTargets(each, facts)])),
    endpoints: () => pods().flatMap(({ open }) => open ?? []),
    declared: { isSuspectedDown: isSuspectedDown(node), isAgreedDown: isAgreedDown(node) },
  };
}
