import { isNodeReady } from '../../apimachinery/conditions.ts';
import { isIpv6 } from '../../lib/ip.ts';
import { type Tunnel, tunnels } from '../../netlink/pod-tunnels.ts';
import type { PodPath } from '../../node-loss/rules/reachability.ts';
import { probePort } from '../../transport/tcp-probe.ts';
import { type Peer, probeAddress, tunnelAddress } from './peers.ts';
import type { SendProbe } from './probe.ts';

export interface CheckedPath extends PodPath {
  readonly state: 'up' | 'dead' | 'loses-large-packets';
}

const checkedNodes = 8;
const smallPacketBytes = 100;

/** Leaves out the nodes without a report, which may hold no address for probes. */
export function podPathsOf(peers: readonly Peer[], isEncrypted: boolean): PodPath[] {
  return peers.flatMap(({ node, report, cidr, ownCidr, route: plainRoute }): PodPath | [] => {
    if (report === undefined || ownCidr === undefined) return [];

    const route = isEncrypted ? 'wireguard' : plainRoute;
    const tunnelEnds = { from: tunnelAddress(ownCidr), to: tunnelAddress(cidr) };
    const ends = route === 'direct' ? { from: probeAddress(ownCidr), to: probeAddress(cidr) } : tunnelEnds;
    return { peer: node.metadata.name!, family: isIpv6(cidr) ? 'IPv6' : 'IPv4', route, cidr, tunnelEnds, ...ends };
  });
}

/** The paths to the Ready nodes that follow this one by name, in a ring: each node is checked by as many as it checks. */
export function pathsToCheck(ownName: string, peers: readonly Peer[], isEncrypted: boolean): PodPath[] {
  const able = peers.filter(({ node, report, ownCidr }) => report && ownCidr && isNodeReady(node));
  const names = [...new Set(able.map(({ node }) => node.metadata.name!))].sort();
  const ring = [...names.filter((name) => name > ownName), ...names.filter((name) => name < ownName)];
  const checked = ring.slice(0, checkedNodes).flatMap((name) => able.filter(({ node }) => node.metadata.name === name));
  return podPathsOf(checked, isEncrypted);
}

export async function losesLargePackets({ from, to }: PodPath, mtu: number, send: SendProbe): Promise<boolean> {
  if (await send({ from, to, bytes: mtu })) return false;
  // UDP is refused through ICMP, which some firewalls drop.
  if (!(await send({ from, to, bytes: smallPacketBytes }))) return false;
  // The path may have been down for a moment.
  return !(await send({ from, to, bytes: mtu }));
}

function describe({ route, state }: CheckedPath, peers: string, mtu: number): string {
  const tunnel: Tunnel | undefined = route === 'direct' ? undefined : tunnels[route];
  const way = `${peers} over ${tunnel?.name ?? 'the direct route'}`;
  if (state === 'loses-large-packets')
    return `pod packets of ${mtu} bytes to ${way} are lost: lower the MTU of the nodes' network interfaces to what the network carries`;
  const forNat = route === 'vxlan' ? ', or use --network-encryption wireguard if there is NAT between them' : '';
  const remedy = tunnel
    ? `open UDP port ${tunnel.port} between the nodes${forNat}`
    : `let the network and the nodes' firewalls pass pods' addresses (checked on port ${probePort}), or use --pod-routing vxlan with UDP port ${tunnels.vxlan.port} open`;
  return `pod traffic does not reach ${way}: ${remedy}`;
}

/** One sentence for each kind of fault, with its remedy. Undefined without any. */
export function describeBrokenPaths(broken: readonly CheckedPath[], mtu: number): string | undefined {
  const sentences = broken.map((path) => {
    const alike = broken.filter(({ route, state }) => route === path.route && state === path.state);
    const names = alike.map(({ peer }) =>
      alike.some((each) => each.peer === peer && each.family === 'IPv4') ? peer : `${peer} (IPv6)`,
    );
    return describe(path, [...new Set(names)].join(', '), mtu);
  });
  return [...new Set(sentences)].join('; ') || undefined;
}
