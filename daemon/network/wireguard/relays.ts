// WireGuard takes a pod's packets only from the peer that it routes the pod to, so two nodes must choose the same relay.
// Each lists on its Node the relays that it has a session with, and both compute their choice from the two lists.

import { isIPv4 } from 'node:net';
import { relaysAnnotation } from '../../apimachinery/balsa/network-encryption.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { externalIpsOf, internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { parsePrefix, prefixContains } from '../../lib/ip.ts';
import { isSuspectedDown } from '../../node-loss/rules/node-loss.ts';
import type { WireguardPeer } from './peers.ts';

const maxRelays = 8;
const privateRanges = ['10.0.0.0/8', '100.64.0.0/10', '172.16.0.0/12', '192.168.0.0/16'].map(
  (cidr) => parsePrefix(cidr)!,
);

const nameOf = (node: Node): string => node.metadata.name ?? '';

const isPublic = (ip: string): boolean => isIPv4(ip) && !privateRanges.some((range) => prefixContains(range, ip));

/** Most important first. A relay sees the traffic, and no node can make itself a server. */
const preferences: readonly ((node: Node) => boolean)[] = [
  (node) => isNodeReady(node) && !isSuspectedDown(node),
  (node) => node.metadata.labels?.['node-role.kubernetes.io/control-plane'] !== undefined,
  (node) => externalIpsOf(node).length > 0 || internalIpsOf(node).some(isPublic),
];

/** Sorts the better relays first. */
export const relayRankOf = (node: Node): string =>
  `${preferences.map((holds) => (holds(node) ? 0 : 1)).join('')} ${nameOf(node)}`;

/** The annotation's value for a node that has a session with these peers. */
export const offeredRelays = (connected: readonly WireguardPeer[]): string =>
  connected
    .map(({ node }) => relayRankOf(node))
    .sort()
    .slice(0, maxRelays)
    .map((rank) => rank.split(' ')[1])
    .join();

export const relaysOn = (node: Node): string[] =>
  node.metadata.annotations?.[relaysAnnotation]?.split(',', maxRelays).filter(Boolean) ?? [];

function relayBetween(a: Node, b: Node, peers: ReadonlyMap<string, WireguardPeer>): WireguardPeer | undefined {
  const [first, second] = nameOf(a) < nameOf(b) ? [a, b] : [b, a];
  return peers.get(relaysOn(first).find((name) => peers.has(name) && relaysOn(second).includes(name)) ?? '');
}

/**
 * Moves the pod CIDRs of silent peers to their relays. Those peers stay, without addresses, so that the handshakes go on and
 * show when a direct path opens.
 */
export function withRelays(
  own: Node,
  peers: readonly WireguardPeer[],
  silent: readonly WireguardPeer[],
): WireguardPeer[] {
  const cidrs = new Map(peers.map((peer) => [peer, [...peer.podCidrs]]));
  const connected = new Map(peers.map((peer) => [nameOf(peer.node), peer]));
  for (const { node } of silent) connected.delete(nameOf(node));
  for (const peer of silent) {
    const relay = relayBetween(own, peer.node, connected);
    if (relay !== undefined) cidrs.get(relay)!.push(...cidrs.get(peer)!.splice(0));
  }
  return [...cidrs].map(([peer, podCidrs]) => ({ ...peer, podCidrs }));
}
