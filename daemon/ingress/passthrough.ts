/** `ssl-passthrough` gives the TLS connections of a host to the backend of its path `/`. */
import { isGuarded } from '../haproxy/route-lookup.ts';
import { anyHost, bySeniority, ownerKey, type Problem, type Route } from '../haproxy/routing.ts';

/** Returns the route to pass connections to, or why there is none. */
function rootOf(asking: Route, ofHost: readonly Route[]): Route | string {
  const { owner, host } = asking;
  if (host === anyHost) return 'it needs a rule with a host';
  const isOwn = (route: Route): boolean => route.owner.metadata?.namespace === owner.metadata?.namespace;
  const older = ofHost.find((route) => !isOwn(route) && bySeniority(route, asking) < 0);
  if (older) return `the older ${ownerKey(older.owner)} serves this host too`;
  const own = ofHost.filter(isOwn);
  const guarded = own.find((route) => isGuarded(route) || route.action.script?.refuses);
  if (guarded) return `connections would pass the access controls of ${ownerKey(guarded.owner)}`;
  const isRoot = ({ path, conditions, action }: Route): boolean =>
    path.type === 'prefix' && path.value === '/' && conditions.length === 0 && action.to !== 404;
  return own.find(isRoot) ?? 'it needs a rule for the path /';
}

/** `routes`: those of the HTTPS port. */
export function passthroughRoutes<Own extends Route>(
  routes: readonly Own[],
  asks: (route: Own) => boolean,
): { routes: Route[]; problems: Problem[] } {
  const asking = new Map(routes.filter(asks).map((route) => [`${ownerKey(route.owner)} ${route.host}`, route]));
  const byHost = new Map([...asking.values()].map(({ host }): [string, Route[]] => [host, []]));
  for (const route of routes) byHost.get(route.host)?.push(route);
  const streams = new Map<string, Route>();
  const problems: Problem[] = [];
  for (const route of asking.values()) {
    const ofHost = byHost.get(route.host) ?? [];
    const root = rootOf(route, ofHost);
    const host = route.host.replace('+', '*');
    if (typeof root === 'string') {
      const message = `ssl-passthrough is ignored for host ${host}, whose TLS ends at the node: ${root}`;
      problems.push({ owner: route.owner, reason: 'UnsupportedAnnotation', message });
    } else if (!streams.has(host)) {
      streams.set(host, { ...root, action: { to: root.action.to }, stream: 'passthrough' });
      const message = `the HTTPS connections of host ${host} are passed through to the backend of ${ownerKey(root.owner)}`;
      for (const owner of new Set(ofHost.map((other) => other.owner)))
        if (owner !== root.owner) problems.push({ owner, reason: 'HostConflict', message });
    }
  }
  return { routes: [...streams.values()], problems };
}
