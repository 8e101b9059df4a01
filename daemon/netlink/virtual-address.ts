import { fullPrefix, isIpv6 } from '../lib/ip.ts';
import type { AddressChange } from './netlink.ts';

/**
 * An address that moves between nodes, marked so that nobody takes it for this node's own: `os.networkInterfaces()` lists an
 * IPv4 one apart from its link, and the kernel does not choose an IPv6 one as a source.
 */
export function virtualAddress(index: number, address: string): AddressChange {
  const marks = isIpv6(address) ? { deprecated: true } : { label: 'balsa-vip' };
  return { index, address, prefixLength: fullPrefix(address), ...marks };
}
