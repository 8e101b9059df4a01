import { createHash } from 'node:crypto';
import { internalIpsOf, podCidrsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { parsePrefix } from '../lib/ip.ts';
import { isNetlinkError, type Link, type Netlink, type RouteChange } from '../netlink/netlink.ts';
import { applyRouteChanges, routeProtocol } from '../netlink/route-changes.ts';
import { serviceLinkName } from '../netlink/service-address.ts';
import { isOnLink, type Uplink } from '../netlink/uplink.ts';
import { vxlanOverhead, vxlanPort } from '../netlink/vxlan.ts';

const vxlanName = 'balsa-vxlan';
const vxlanId = 1;
export interface RoutesOptions {
  readonly netlink: Netlink;
  readonly own: Node;
  readonly peers: Peers;
  readonly uplink: Uplink;
}

/** Another node's pod CIDR, and that node's address of the same family. */
export interface Peer {
  readonly cidr: string;
  readonly ip: string;
}

export interface Peers {
  /** On our link. */
  readonly direct: readonly Peer[];
  readonly tunnelled: readonly Peer[];
}

export function peersOf(own: Node, all: readonly Node[], uplink: Uplink): Peers {
  const peers = all
    .filter((node) => node.metadata?.name !== own.metadata?.name)
    .flatMap((node) => {
      const ips = internalIpsOf(node);
      return podCidrsOf(node).flatMap((cidr) => {
        const ip = ips.find((candidate) => candidate.includes(':') === cidr.includes(':'));
        return ip === undefined ? [] : [{ cidr, ip }];
      });
    });
  return {
    direct: peers.filter((peer) => isOnLink(uplink, peer.ip)),
    tunnelled: peers.filter((peer) => !isOnLink(uplink, peer.ip) && !peer.ip.includes(':')),
  };
}

/**
 * Routes to the pods of all other nodes: directly by the node's address where it is on our link, else through a VXLAN tunnel.
 * Routes to nodes that are gone are removed. Returns the index of the tunnel's link, if there is one.
 */
export async function syncRoutes({ netlink, own, peers, uplink }: RoutesOptions): Promise<number | undefined> {
  const ownIp = internalIpsOf(own).find((ip) => !ip.includes(':'));
  const wanted = peers.direct.map(({ cidr, ip }) => routeTo(cidr, ip, uplink.index));
  if (peers.tunnelled.length === 0 || ownIp === undefined) {
    await replaceRoutes(netlink, wanted);
    return undefined;
  }
  const link = await ensureTunnel(netlink, ownIp, podCidrsOf(own), uplink);
  const { index } = link;
  for (const { cidr, ip } of peers.tunnelled) {
    // The far end's address inside the tunnel is the first of its pod CIDR; its link address follows from its node address.
    const gateway = networkAddress(cidr);
    const linkAddress = tunnelLinkAddress(ip);
    await netlink.neighbourReplace({ family: 'ip', index, address: gateway, linkAddress });
    await netlink.neighbourReplace({ family: 'bridge', index, address: ip, linkAddress });
    wanted.push({ ...routeTo(cidr, gateway, index), onLink: true });
  }
  await removeStaleNeighbours(netlink, link, new Set(peers.tunnelled.map((peer) => tunnelLinkAddress(peer.ip))));
  await applyRoutes(netlink, wanted);
  return index;
}

/** Makes these the only routes to other nodes' pods. */
export async function replaceRoutes(netlink: Netlink, wanted: readonly RouteChange[]): Promise<void> {
  await applyRoutes(netlink, wanted);
  await removeTunnel(netlink);
}

export const removeRoutes = (netlink: Netlink): Promise<void> => replaceRoutes(netlink, []);

async function removeTunnel(netlink: Netlink): Promise<void> {
  const tunnel = (await netlink.links()).find((link) => link.name === vxlanName);
  if (tunnel !== undefined) await netlink.linkDelete(tunnel.index);
}

function routeTo(cidr: string, gateway: string, index: number): RouteChange {
  const { destination, prefixLength } = splitCidr(cidr);
  return { destination, prefixLength, gateway, index, protocol: routeProtocol };
}

/** Routes on the Service link are the proxy's. */
async function applyRoutes(netlink: Netlink, wanted: readonly RouteChange[]): Promise<void> {
  const routes = await netlink.routes();
  const serviceLink = (await netlink.links()).find((link) => link.name === serviceLinkName);
  const present = routes.filter((route) => route.protocol === routeProtocol && route.index !== serviceLink?.index);
  await applyRouteChanges(netlink, present, wanted);
}

/** The tunnel as it should be: a VXLAN link's identity cannot be changed, so one that differs is made again. */
async function ensureTunnel(
  netlink: Netlink,
  ownIp: string,
  podCidrs: readonly string[],
  uplink: Uplink,
): Promise<Link> {
  const find = async () => (await netlink.links()).find((link) => link.name === vxlanName);
  let link = await find();
  if (
    link !== undefined &&
    (link.vxlanLocal !== ownIp ||
      link.vxlanId !== vxlanId ||
      link.vxlanPort !== vxlanPort ||
      link.vxlanLink !== uplink.index)
  ) {
    await netlink.linkDelete(link.index);
    link = undefined;
  }
  if (link === undefined) {
    await netlink.linkAdd({
      name: vxlanName,
      kind: 'vxlan',
      mtu: uplink.mtu - vxlanOverhead,
      address: tunnelLinkAddress(ownIp),
      vxlanId,
      vxlanPort,
      vxlanLocal: ownIp,
      ...(uplink.index > 0 && { vxlanLink: uplink.index }),
    });
    link = await find();
    if (link === undefined) throw new Error(`the link ${vxlanName} vanished`);
  }
  const cidr = podCidrs.find((candidate) => !candidate.includes(':'));
  if (cidr !== undefined) {
    // The address of an earlier range would stay the source of this host's packets.
    for (const { index, address, prefixLength } of await netlink.addresses())
      if (index === link.index && !address.includes(':') && address !== networkAddress(cidr))
        await netlink.addressDelete({ index, address, prefixLength });
    await netlink.addressReplace({ index: link.index, address: networkAddress(cidr), prefixLength: 32 });
  }
  if ((link.flags & 1) === 0) await netlink.linkSet({ index: link.index, up: true });
  return link;
}

async function removeStaleNeighbours(netlink: Netlink, link: Link, wanted: ReadonlySet<string>): Promise<void> {
  for (const family of ['ip', 'bridge'] as const) {
    for (const neighbour of await netlink.neighbours(family)) {
      if (neighbour.index !== link.index || neighbour.linkAddress === '' || neighbour.address === '') continue;
      if (wanted.has(neighbour.linkAddress)) continue;
      await netlink.neighbourDelete({ ...neighbour, family }).catch((error: unknown) => {
        if (!isNetlinkError(error, 'ENOENT')) throw error;
      });
    }
  }
}

/** A locally administered link address that every node can compute for every other. */
function tunnelLinkAddress(ip: string): string {
  const digest = createHash('sha256').update(`${vxlanName} ${ip}`).digest();
  return ['02', ...[...digest.subarray(0, 5)].map((byte) => byte.toString(16).padStart(2, '0'))].join(':');
}

function networkAddress(cidr: string): string {
  return [...parsePrefix(cidr)!.first].join('.');
}

function splitCidr(cidr: string): { destination: string; prefixLength: number } {
  const [destination = '', length = '0'] = cidr.split('/');
  return { destination, prefixLength: Number(length) };
}
