import { cidrsContain, isIpv6 } from '../lib/ip.ts';
import type { IpFamily } from '../netlink/ip-families.ts';

export interface NodePortOptions {
  /**
   * Node ports are served only on the host's addresses in these CIDRs. As in kube-proxy, if an IP family has no CIDR
   * here, node ports are served on all addresses of that family.
   */
  readonly nodePortCidrs?: readonly string[] | undefined;
}

export const nodePortCidrsOf = ({ nodePortCidrs = [] }: NodePortOptions, family: IpFamily): string[] =>
  nodePortCidrs.filter((cidr) => isIpv6(cidr) === (family === 'ip6'));

export function hasNodePorts(options: NodePortOptions, address: string): boolean {
  const cidrs = nodePortCidrsOf(options, isIpv6(address) ? 'ip6' : 'ip');
  return cidrs.length === 0 || cidrsContain(cidrs, address);
}
