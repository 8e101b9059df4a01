import { cidrsContain, nthAddress, parsePrefix, prefixContains } from '../lib/ip.ts';
import type { Link, Route } from '../netlink/netlink.ts';
import { routeProtocol, routeTypes } from '../netlink/route-changes.ts';

export interface ClusterRanges {
  readonly podCidrs: readonly string[];
  readonly serviceCidrs: readonly string[];
}

export interface Overlap {
  /** The flag that sets the range. */
  readonly option: '--pod-cidr' | '--service-cidr';
  readonly cidr: string;
  /** Such as `10.100.0.0/16 dev eth1`. */
  readonly route: string;
}

const localTable = 255;

/** The host's routes that share addresses with the cluster's ranges. */
export function findOverlaps(ranges: ClusterRanges, routes: readonly Route[], links: readonly Link[]): Overlap[] {
  const linkOf = new Map(links.map((link) => [link.index, link]));
  const hosts = routes.filter((route) => {
    const link = linkOf.get(route.index);
    // VPNs split the default route into halves or quarters.
    const isDefault = route.prefixLength < 3;
    const isOurs = route.protocol === routeProtocol || link?.name.startsWith('balsa-');
    const toPod =
      link?.kind === 'veth' && route.gateway === undefined && route.prefixLength === (route.family === 'ip' ? 32 : 128);
    return route.type === routeTypes.unicast && route.table !== localTable && !isDefault && !isOurs && !toPod;
  });
  const overlapsOf = (option: Overlap['option'], cidr: string): Overlap[] => {
    const range = parsePrefix(cidr);
    if (range === undefined) return [];
    return hosts.flatMap(({ destination, prefixLength, index }) => {
      const network = `${destination}/${prefixLength}`;
      if (!prefixContains(range, destination) && !prefixContains(parsePrefix(network)!, cidr.split('/')[0]!)) return [];
      const link = linkOf.get(index);
      return [{ option, cidr, route: link === undefined ? network : `${network} dev ${link.name}` }];
    });
  };
  return [
    ...ranges.podCidrs.flatMap((cidr) => overlapsOf('--pod-cidr', cidr)),
    ...ranges.serviceCidrs.flatMap((cidr) => overlapsOf('--service-cidr', cidr)),
  ];
}

/** What an overlap means and what to do, for the log and for `balsactl doctor`. */
export function describeOverlaps(overlaps: readonly Overlap[]): { found: string; advice: string } {
  const shown = overlaps.slice(0, 5).map(({ option, cidr, route }) => `${option} ${cidr} overlaps the route ${route}`);
  const options = [...new Set(overlaps.map(({ option }) => option))].join(' and ');
  return {
    found: [...shown, ...(overlaps.length > shown.length ? [`${overlaps.length - shown.length} more`] : [])].join('; '),
    advice: `machines there are unreachable once a pod or Service gets their address: create the cluster with another ${options}`,
  };
}

type NodeSettings = Readonly<Record<'nodeIp' | 'podCidr' | 'serviceCidr' | 'clusterDns', string>>;

/** Says how the cluster would take the node's own address or its default gateway's. Undefined if it would not. */
export function describeLockout(
  { nodeIp, podCidr, serviceCidr, clusterDns }: NodeSettings,
  routes: readonly Route[],
): string | undefined {
  const gateways = routes.filter(({ prefixLength }) => prefixLength === 0).flatMap(({ gateway }) => gateway ?? []);
  // Of the Service range, only the addresses in use are taken.
  const builtInServices = [nthAddress(serviceCidr.split(',')[0]!, 1), clusterDns];
  for (const address of [nodeIp, ...gateways]) {
    const isPods = cidrsContain(podCidr.split(','), address);
    if (!isPods && !builtInServices.includes(address)) continue;
    const [option, range] = isPods ? ['--pod-cidr', podCidr] : ['--service-cidr', serviceCidr];
    return `${option} ${range} contains this host's ${address === nodeIp ? 'address' : 'gateway'} ${address}, so the cluster could cut the host off its network: choose a ${option} that your network does not use`;
  }
  return undefined;
}
