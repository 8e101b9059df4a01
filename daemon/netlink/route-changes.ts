import { isNetlinkError, type Netlink, type RouteChange } from './netlink.ts';

/** `RTPROT_*` value that marks routes as ours: those of others are never touched. */
export const routeProtocol = 98;
export const mainTable = 254;
/** `RTN_*` values. */
export const routeTypes = { unicast: 1, local: 2, unreachable: 7, throw: 9 } as const;

/** Turns the present routes into the wanted ones, new ones first. A route that fails does not hold up the others. */
export async function applyRouteChanges(
  netlink: Netlink,
  present: readonly RouteChange[],
  wanted: readonly RouteChange[],
): Promise<void> {
  const nameOf = (route: RouteChange): string => `${route.destination}/${route.prefixLength}`;
  const unwanted = new Map(present.map((route) => [nameOf(route), route]));
  const failures: string[] = [];
  const failed = (route: RouteChange, error: unknown): void => void failures.push(`${nameOf(route)}: ${error}`);
  for (const route of wanted) {
    const old = unwanted.get(nameOf(route));
    unwanted.delete(nameOf(route));
    if (old && old.gateway === route.gateway && old.index === route.index && old.source === route.source) continue;
    await netlink.routeReplace(route).catch((error: unknown) => failed(route, error));
  }
  for (const route of unwanted.values()) {
    await netlink.routeDelete(route).catch((error: unknown) => {
      if (!isNetlinkError(error, 'ESRCH')) failed(route, error);
    });
  }
  if (failures.length > 0) throw new Error(`${failures.length} routes failed: ${failures.slice(0, 5).join('; ')}`);
}
