import { existsSync } from 'node:fs';
import type { Netlink } from '../netlink/netlink.ts';
import { mainTable } from '../netlink/route-changes.ts';
import { differingSysctls, type Sysctls } from '../netlink/sysctls.ts';
import type { Uplink } from '../netlink/uplink.ts';

/** `RTPROT_RA` */
const advertisedProtocol = 9;

/**
 * IPv6 forwarding drops advertised routes and ignores further advertisements, except on links with `accept_ra` 2. Returns
 * that setting for the links that rely on them, to be applied first. Never for all links: a pod could advertise itself.
 */
export async function advertisementSysctls(netlink: Netlink, uplink: Uplink): Promise<Sysctls> {
  const routes = (await netlink.routes()).filter(({ table }) => table === mainTable);
  const defaults = routes.filter(({ prefixLength }) => prefixLength === 0);
  // The first advertisement may be yet to come, or forwarding is already on.
  const expecting = defaults.some(({ family }) => family === 'ip6') ? [] : [uplink, ...defaults];
  const advertised = routes.filter(({ protocol }) => protocol === advertisedProtocol);
  const indexes = new Set([...advertised, ...expecting].map(({ index }) => index));
  return Object.fromEntries(
    (await netlink.links())
      .filter(({ index }) => indexes.has(index))
      .map(({ name }) => `net/ipv6/conf/${name}/accept_ra`)
      // 0 stays: the administrator's choice, or that of a network manager that handles advertisements itself.
      .filter((name) => existsSync(`/proc/sys/${name}`) && differingSysctls({ [name]: '1' }).length === 0)
      .map((name) => [name, '2']),
  );
}
