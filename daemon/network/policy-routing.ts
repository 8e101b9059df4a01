import { cidrCovers, nthAddress } from '../lib/ip.ts';
import type { Netlink, Route } from '../netlink/netlink.ts';
import { applyRouteChanges, mainTable, routeProtocol, routeTypes } from '../netlink/route-changes.ts';

const cidrOf = ({ destination, prefixLength }: Route): string => `${destination}/${prefixLength}`;

/** The pod CIDRs that a table with these routes would send elsewhere through a wider route, such as a default one. */
export function capturedCidrs(routes: readonly Route[], podCidrs: readonly string[]): string[] {
  // A VRF's table, which holds the addresses of its links, is meant to be isolated.
  if (routes.some(({ type }) => type === routeTypes.local)) return [];
  return podCidrs.filter((cidr) => {
    const covering = routes.filter((route) => cidrCovers(cidrOf(route), cidr));
    const [closest] = covering.sort((a, b) => b.prefixLength - a.prefixLength || a.metric - b.metric);
    return closest?.type === routeTypes.unicast && !cidrCovers(cidr, cidrOf(closest));
  });
}

/**
 * VPNs and hosts with several uplinks look up other routing tables before the main one, which has the routes to pods. Keeps a
 * `throw` route in each table that would capture the pod range. Unlike a rule, that works whatever the priority of the table's rule.
 */
export async function syncThrowRoutes(netlink: Netlink, podCidrs: readonly string[]): Promise<void> {
  const routes = (await netlink.routes()).filter(({ table }) => table !== mainTable);
  for (const table of new Set(routes.map((route) => route.table))) {
    const inTable = routes.filter((route) => route.table === table);
    const throwRoute = (cidr: string) => ({
      destination: nthAddress(cidr, 0),
      prefixLength: Number(cidr.split('/')[1]),
      table,
      type: routeTypes.throw,
      scope: 0,
      protocol: routeProtocol,
    });
    const present = inTable.filter(({ protocol }) => protocol === routeProtocol).map(cidrOf);
    const others = inTable.filter(({ protocol }) => protocol !== routeProtocol);
    await applyRouteChanges(netlink, present.map(throwRoute), capturedCidrs(others, podCidrs).map(throwRoute));
  }
}
