import { isIpv6 } from '../lib/ip.ts';
import type { KernelEvent, Netlink, RouteChange } from '../netlink/netlink.ts';
import { applyRouteChanges, routeProtocol } from '../netlink/route-changes.ts';
import { ensureServiceLink, serviceLinkName } from '../netlink/service-address.ts';
import type { ServiceRules } from './service-rules.ts';

/**
 * Routes each allocated cluster IP to the Service link. The node's own connections are routed before they are translated,
 * so a host without a default route needs this. The rest of the Service CIDR stays with the host's routes.
 */
export class ServiceRoutes {
  readonly #netlink: Netlink;
  readonly #nodeIps: readonly string[];
  /** The routes in the kernel; undefined: to be read. */
  #present: readonly RouteChange[] | undefined;
  #clusterIps: ReadonlySet<string> = new Set();

  constructor(netlink: Netlink, nodeIps: readonly string[]) {
    this.#netlink = netlink;
    this.#nodeIps = nodeIps;
  }

  /** IPv4 routes vanish without an event of their own when their link goes down or their source address is removed. */
  concerns({ kind, name }: KernelEvent): boolean {
    return (
      (kind === 'route' && this.#clusterIps.has(name)) ||
      (kind === 'link' && name === serviceLinkName) ||
      (kind === 'address' && this.#nodeIps.includes(name))
    );
  }

  /** `reread`: compare with the kernel, and not with the last call. */
  async sync(rules: ServiceRules, reread: boolean): Promise<void> {
    const netlink = this.#netlink;
    const known = reread ? undefined : this.#present;
    const clusterIps = new Set<string>();
    for (const rule of rules.ports.values()) clusterIps.add(rule.clusterIp);
    const before = this.#clusterIps;
    if (known !== undefined && clusterIps.size === before.size && clusterIps.isSubsetOf(before)) return;
    this.#clusterIps = clusterIps;
    this.#present = undefined;
    const index = await ensureServiceLink(netlink);
    const held = new Set((await netlink.addresses()).map(({ address }) => address));
    const wanted = [...clusterIps].map((destination): RouteChange => {
      const six = isIpv6(destination);
      const source = this.#nodeIps.find((ip) => held.has(ip) && isIpv6(ip) === six);
      return { destination, prefixLength: six ? 128 : 32, index, protocol: routeProtocol, ...(source && { source }) };
    });
    const present =
      known ?? (await netlink.routes()).filter((route) => route.protocol === routeProtocol && route.index === index);
    await applyRouteChanges(netlink, present, wanted);
    this.#present = wanted;
  }
}
