import { isNodeReady } from '../../apimachinery/conditions.ts';
import { isIpv6 } from '../../lib/ip.ts';
import { type Tunnel, tunnels } from '../../netlink/pod-tunnels.ts';
import { type Peer, probeAddress, tunnelAddress } from './peers.ts';
import { probePort, type SendProbe } from './probe.ts';

/** The way that pods' packets take to another node, in one IP family. */
export interface Path {
  readonly peer: string;
  readonly family: 'IPv4' | 'IPv6';
  readonly route: 'direct' | keyof typeof tunnels;
  readonly from: string;
  readonly to: string;
}

export interface CheckedPath extends Path {
  readonly state: 'up' | 'dead' | 'loses-large-packets';
}

const checkedNodes = 8;
const smallPacketBytes = 100;

/** The paths to the Ready nodes that follow this one by name, in a ring: each node is checked by as many as it checks. */
export function pathsToCheck(ownName: string, peers: readonly Peer[], isEncrypted: boolean): Path[] {
  const able = peers.filter(({ node, report, ownCidr }) => report && ownCidr && isNodeReady(node));
  const names = [...new Set(able.map(({ node }) => node.metadata.name!))].sort();
  const ring = [...names.filter((name) => name > ownName), ...names.filter((name) => name < ownName)];
  return ring.slice(0, checkedNodes).flatMap((name) =>
    able
      .filter(({ node }) => node.metadata.name === name)
      .map((peer): Path => {
        const route = isEncrypted ? 'wireguard' : peer.route;
        const addressIn = route === 'direct' ? probeAddress : tunnelAddress;
        const family = isIpv6(peer.cidr) ? 'IPv6' : 'IPv4';
        return { peer: name, family, route, from: addressIn(peer.ownCidr!), to: addressIn(peer.cidr) };
      }),
  );
}

export async function checkPath(path: Path, mtu: number, send: SendProbe): Promise<CheckedPath> {
  const { from, to } = path;
  if (await send({ from, to, bytes: mtu })) return { ...path, state: 'up' };
  // UDP is refused through ICMP, which some firewalls drop. TCP then still shows whether the path is alive.
  const [small, tcp] = await Promise.all([send({ from, to, bytes: smallPacketBytes }), send({ from, to })]);
  if (!small) return { ...path, state: tcp ? 'up' : 'dead' };
  // The path may have come back meanwhile.
  return { ...path, state: (await send({ from, to, bytes: mtu })) ? 'up' : 'loses-large-packets' };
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
