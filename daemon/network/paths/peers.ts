// Chooses between a direct route and VXLAN for each other node. Each node publishes its
// `--pod-routing`, its subnets and its probes' results in the annotation `balsa.io/pod-routing`,
// and both nodes of a pair compute their route from the two Nodes.
//
// - Unless a node's `--pod-routing` forces a route, a pair on one subnet starts in VXLAN, and is
//   direct while either node's last probe has passed.
//   A probe is a TCP handshake between the last addresses of the two pod CIDRs. The other node's
//   kernel answers it with a refusal, so it passes even if the daemon there is busy.
// - A node without the annotation has not reported yet, or runs no pod network of Balsa's. It gets a
//   direct route on the same link, and otherwise VXLAN for IPv4.
//
// A pod sees another node under one of these addresses, here for the pod CIDR 10.244.1.0/24:
//
//   connection from                            direct route        tunnel
//   the Ingress proxy                          10.244.1.0          10.244.1.0
//   another program of the host                the node's address  10.244.1.0
//   a masqueraded client of a node port or     the node's address  10.244.1.1
//   LoadBalancer
//
// masquerade.ts sets these.
import { isIP } from 'node:net';
import { internalIpsOf, podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { formatIp, IpRange, nthAddress, parseCidr, parsePrefix, prefixContains } from '../../lib/ip.ts';
import { isOnLink, type Uplink } from '../../netlink/uplink.ts';
import { hasReached, type RoutingReport, routingReportOf } from './routing-report.ts';

/** Another node's pod CIDR, and the route to it. */
export interface Peer {
  readonly node: Node;
  readonly cidr: string;
  /** This node's pod CIDR of the same family. */
  readonly ownCidr: string | undefined;
  readonly route: 'direct' | 'vxlan';
  /** The node's address: the gateway of a direct route, or the far end of VXLAN, which is IPv4 for both families. */
  readonly ip: string;
  /** The gateway of a direct route, if probes decide on its use. */
  readonly probeVia: string | undefined;
  readonly report: RoutingReport | undefined;
}

/** A node's own address inside a tunnel, and that of its Ingress proxy: the first of its pod CIDR, which no pod gets. */
export const tunnelAddress = (cidr: string): string => nthAddress(cidr, 0);

/** The gateway of a node's pods. Inside a tunnel it is the source of the Services' clients that the node forwards. */
export const gatewayAddress = (cidr: string): string => nthAddress(cidr, new IpRange(cidr).size > 1n ? 1 : 0);

/** A node's own address for probes over a direct route: the last of its pod CIDR. */
export function probeAddress(cidr: string): string {
  const { family, first, size } = new IpRange(cidr);
  return formatIp({ family, value: first + size - 1n });
}

export const nodeIpOf = (node: Node, family: 4 | 6): string | undefined =>
  internalIpsOf(node).find((ip) => isIP(ip) === family);

const hasOnLink = ({ subnets }: RoutingReport, ip: string | undefined): boolean =>
  ip !== undefined && subnets.flatMap((text) => parsePrefix(text) ?? []).some((subnet) => prefixContains(subnet, ip));

/**
 * Chooses the route to each other node's pods. Both nodes of a pair must choose alike, or reverse-path filters drop their
 * packets. So the choice rests on what both have published, and on netmasks alone while either has published nothing.
 */
export function peersOf(own: Node, all: readonly Node[], uplink: Uplink): Peer[] {
  const ownReport = routingReportOf(own);
  const peerFor = (node: Node, cidr: string, report: RoutingReport | undefined): Peer | [] => {
    const family = parseCidr(cidr)?.ip.family;
    if (family === undefined) return [];
    const ownCidr = podCidrsOf(own).find((each) => parseCidr(each)?.ip.family === family);
    const by = (route: Peer['route'], probeVia?: string): Peer | [] => {
      const ip = nodeIpOf(node, route === 'direct' ? family : 4);
      return ip === undefined ? [] : { node, cidr, ownCidr, route, ip, probeVia, report };
    };
    const gateway = nodeIpOf(node, family);
    const isNear = gateway !== undefined && isOnLink(uplink, gateway);
    if (ownReport === undefined || report === undefined || ownCidr === undefined) {
      if (isNear) return by('direct');
      return family === 4 ? by('vxlan') : [];
    }
    const modes = [ownReport.mode, report.mode];
    if (!isNear || !hasOnLink(report, nodeIpOf(own, family)) || modes.includes('vxlan')) return by('vxlan');
    if (modes.includes('direct')) return by('direct');
    // A probe is a round trip, so either node's success proves both directions. A node that is down changes no route.
    return by(hasReached(ownReport, cidr) || hasReached(report, ownCidr) ? 'direct' : 'vxlan', gateway);
  };
  return all
    .filter((node) => node.metadata.name !== own.metadata.name)
    .flatMap((node) => {
      const report = routingReportOf(node);
      return podCidrsOf(node).flatMap((cidr) => peerFor(node, cidr, report));
    });
}
