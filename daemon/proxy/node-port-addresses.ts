import { cidrsContain, isIpv6 } from '../lib/ip.ts';
import type { IpFamily } from '../netlink/ip-families.ts';

export interface NodePortOptions {
  /** The host's addresses in these CIDRs have the node ports. As in kube-proxy, a family without a CIDR has them on all. */
  readonly nodePortCidrs?: readonly string[] | undefined;
}

export const nodePortCidrsOf = ({ nodePortCidrs = [] }: NodePortOptions, family: IpFamily): string[] =>
  nodePortCidrs.filter((cidr) => isIpv6(cidr) === (family === 'ip6'));

export function hasNodePorts(options: NodePortOptions, address: string): boolean {
  const cidrs = nodePortCidrsOf(options, isIpv6(address) ? 'ip6' : 'ip');
  return cidrs.length === 0 || cidrsContain(cidrs, address);
}
