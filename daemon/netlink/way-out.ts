import { isIpv6 } from '../lib/ip.ts';
import type { Netlink } from './netlink.ts';

const loopbackIndex = 1;

/**
 * The smallest MTU of the links by which the host reaches the internet, such as PPPoE, LTE or a VPN. The host's own
 * connections take it into account, but those of a pod rely on ICMP errors, which many servers drop.
 */
export async function wayOutMtu(netlink: Netlink, podCidrs: readonly string[]): Promise<number> {
  const families = podCidrs.map((cidr) => (isIpv6(cidr) ? 'ip6' : 'ip'));
  const [routes, links] = await Promise.all([netlink.routes(), netlink.links()]);
  // A VPN overrides the default route with two halves of it, or in a table of its own.
  const defaults = routes.filter(
    ({ family, prefixLength, index }) => prefixLength <= 1 && index > loopbackIndex && families.includes(family),
  );
  return Math.min(...links.filter((link) => defaults.some(({ index }) => index === link.index)).map(({ mtu }) => mtu));
}
