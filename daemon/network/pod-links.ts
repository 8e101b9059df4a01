import { fullPrefix } from '../lib/ip.ts';
import { isNetlinkError, type Netlink } from '../netlink/netlink.ts';
import { mainTable } from '../netlink/route-changes.ts';
import type { PodAttachment } from './pod-attachments.ts';

/** `RTPROT_BOOT`, as on the routes that the CNI plugin writes. */
const pluginProtocol = 3;

/**
 * Restores the host's end of each pod's veth pair as the CNI plugin left it: up, with the pod's gateway address and the route
 * to the pod. Returns the names of the links that needed it.
 */
export async function restorePodLinks(netlink: Netlink, attachments: readonly PodAttachment[]): Promise<string[]> {
  if (attachments.length === 0) return [];
  const [links, addresses, routes] = await Promise.all([netlink.links(), netlink.addresses(), netlink.routes()]);
  const held = new Set(addresses.map(({ index, address }) => `${index} ${address}`));
  const routed = new Set(
    routes.filter(({ table }) => table === mainTable).map(({ index, destination }) => `${index} ${destination}`),
  );
  const restored = new Set<string>();
  for (const { result } of attachments) {
    const name = result.interfaces?.find(({ sandbox }) => !sandbox)?.name;
    const link = links.find((candidate) => candidate.name === name);
    if (link === undefined) continue;
    const { index } = link;
    const steps: (() => Promise<void>)[] = [];
    if ((link.flags & 1) === 0) steps.push(() => netlink.linkSet({ index, up: true }));
    for (const { address, gateway } of result.ips ?? []) {
      const destination = address.split('/')[0]!;
      const prefixLength = fullPrefix(destination);
      const hasGateway = gateway === undefined || held.has(`${index} ${gateway}`);
      if (!hasGateway) steps.push(() => netlink.addressReplace({ index, address: gateway, prefixLength }));
      if (!routed.has(`${index} ${destination}`))
        steps.push(() => netlink.routeReplace({ destination, prefixLength, index, protocol: pluginProtocol }));
    }
    try {
      for (const step of steps) await step();
      if (steps.length > 0) restored.add(link.name);
    } catch (error) {
      // ENODEV: the pod has just been removed.
      if (!isNetlinkError(error, 'ENODEV')) throw error;
    }
  }
  return [...restored];
}
