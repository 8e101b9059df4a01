import { fullPrefix, nthAddress } from '../lib/ip.ts';
import type { Netlink, RouteChange } from '../netlink/netlink.ts';
import { applyRouteChanges, mainTable, routeProtocol, routeTypes } from '../netlink/route-changes.ts';
import { ensureDummyLink, serviceLinkName } from '../netlink/service-address.ts';
import { applySysctls } from '../netlink/sysctls.ts';
import { findLink, removeLink, setAddresses } from './own-links.ts';
import { type Peer, probeAddress, tunnelAddress } from './paths/peers.ts';
import { syncVxlanLink, type VxlanOptions, vxlanName } from './vxlan-link.ts';

const probeLinkName = 'balsa-probe';
/** Any other route to the same network wins. */
const lastResortMetric = 65_535;

export interface RoutesOptions extends VxlanOptions {
  readonly peers: readonly Peer[];
}

/** Writes the routes to the pods of all other nodes, and removes the rest. Returns the index of the VXLAN link, if there is one. */
export async function syncRoutes(options: RoutesOptions): Promise<number | undefined> {
  const { netlink, peers, uplink } = options;
  const tunnelled = peers.filter(({ route }) => route === 'vxlan');
  // A link that fails holds up no route that can do without it.
  const links = await Promise.allSettled([
    tunnelled.length > 0 && syncVxlanLink(options, tunnelled),
    syncProbeLink(options),
  ]);
  const vxlan = tunnelled.length > 0 ? await findLink(netlink, vxlanName) : undefined;
  const wanted = peers.flatMap(({ route, cidr, ip, probeVia }): RouteChange[] => {
    if (route === 'direct') return [routeTo(cidr, ip, uplink.index)];
    return [
      ...(vxlan === undefined ? [] : [{ ...routeTo(cidr, tunnelAddress(cidr), vxlan.index), onLink: true }]),
      // Probes and their answers keep to the direct route, so that they show when it works.
      ...(probeVia === undefined ? [] : [routeTo(probeAddress(cidr), probeVia, uplink.index)]),
    ];
  });
  const routes = await Promise.allSettled([applyRoutes(netlink, wanted)]);
  if (tunnelled.length === 0) await removeLink(netlink, vxlanName);
  for (const result of [...links, ...routes]) if (result.status === 'rejected') throw result.reason;
  return vxlan?.index;
}

/** Makes these the only routes to other nodes' pods. */
export async function replaceRoutes(netlink: Netlink, wanted: readonly RouteChange[]): Promise<void> {
  await applyRoutes(netlink, wanted);
  for (const name of [vxlanName, probeLinkName]) await removeLink(netlink, name);
}

export async function removeRoutes(netlink: Netlink): Promise<void> {
  await replaceRoutes(netlink, []);
  await syncUnreachableRoutes(netlink, []);
}

/**
 * Each pod has a route of its own. Without a further route for the node's pod CIDRs, a packet for a pod that has
 * ended would go to the default gateway, and its sender would wait for its timeout. A proxy that learns late of a
 * replaced pod would stall its requests. With this route the sender gets "No route to host", as from a bridge.
 */
export async function syncUnreachableRoutes(netlink: Netlink, podCidrs: readonly string[]): Promise<void> {
  const routeOf = (cidr: string): RouteChange => ({
    destination: nthAddress(cidr, 0),
    prefixLength: Number(cidr.split('/')[1]),
    type: routeTypes.unreachable,
    metric: lastResortMetric,
    scope: 0,
    protocol: routeProtocol,
  });
  const present = (await netlink.routes())
    .filter(
      ({ table, protocol, type }) =>
        table === mainTable && protocol === routeProtocol && type === routeTypes.unreachable,
    )
    .map(({ destination, prefixLength }) => `${destination}/${prefixLength}`);
  await applyRouteChanges(netlink, present.map(routeOf), podCidrs.map(routeOf));
}

/** Holds this node's addresses in its pod CIDRs while another node is on its link. Connections from them outlive a change of route. */
async function syncProbeLink({ netlink, peers, uplink }: RoutesOptions): Promise<void> {
  const near = peers.filter(({ route, probeVia }) => route === 'direct' || probeVia !== undefined);
  const ownCidrs = [...new Set(near.flatMap(({ ownCidr }) => ownCidr ?? []))];
  const addresses = ownCidrs.flatMap((cidr) => [tunnelAddress(cidr), probeAddress(cidr)]);
  if (addresses.length === 0) return removeLink(netlink, probeLinkName);
  await setAddresses(netlink, await ensureDummyLink(netlink, probeLinkName), addresses, { deprecated: true });
  // ARP would ask from a probe's address. A source filter drops that, and with it all that waits for the answer.
  applySysctls({ [`net/ipv4/conf/${uplink.name}/arp_announce`]: '2' });
}

/** `target` is a CIDR or an address. */
function routeTo(target: string, gateway: string, index: number): RouteChange {
  const [destination = '', length = fullPrefix(target)] = target.split('/');
  return { destination, prefixLength: Number(length), gateway, index, protocol: routeProtocol };
}

/** Routes on the Service link are the proxy's. */
async function applyRoutes(netlink: Netlink, wanted: readonly RouteChange[]): Promise<void> {
  const routes = (await netlink.routes()).filter(
    ({ table, type }) => table === mainTable && type !== routeTypes.unreachable,
  );
  const serviceLink = await findLink(netlink, serviceLinkName);
  const present = routes.filter((route) => route.protocol === routeProtocol && route.index !== serviceLink?.index);
  await applyRouteChanges(netlink, present, wanted);
}
