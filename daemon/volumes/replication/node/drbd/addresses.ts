import { publicKeyAnnotation, wireguardFailureOf } from '../../../../apimachinery/balsa/network-encryption.ts';
import { internalIpsOf, podCidrsOf } from '../../../../apimachinery/node-addresses.ts';
import type { Node } from '../../../../apimachinery/types/core-v1.ts';
import { formatIp, IpRange, parseCidr, parseIp } from '../../../../lib/ip.ts';

export interface Addresses {
  readonly own: string;
  readonly peer: string;
}

const encrypts = (node: Node): boolean =>
  node.metadata.annotations?.[publicKeyAnnotation] !== undefined || wireguardFailureOf(node) !== undefined;

const internalIps = (node: Node) => internalIpsOf(node).flatMap((text) => parseIp(text) ?? []);

/** A node's WireGuard link has the first address of each of its pod ranges. */
const wireguardIps = (node: Node) =>
  podCidrsOf(node).flatMap((cidr) => {
    const family = parseCidr(cidr)?.ip.family;
    return family === undefined ? [] : { family, value: new IpRange(cidr).first };
  });

/** The addresses between which two nodes replicate. Both compute the same pair, and neither can turn off encryption alone. */
export function addressesBetween(ownNode: Node, peerNode: Node): Addresses {
  const nodes = [ownNode, peerNode];
  const ipsOf = nodes.some(encrypts) ? wireguardIps : internalIps;
  for (const family of [4, 6]) {
    const [own, peer] = nodes.map((node) => ipsOf(node).find((ip) => ip.family === family));
    if (own !== undefined && peer !== undefined) return { own: formatIp(own), peer: formatIp(peer) };
  }
  throw new Error(
    `nodes ${ownNode.metadata.name} and ${peerNode.metadata.name} have no addresses of the same IP family`,
  );
}
