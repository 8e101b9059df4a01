/** Merges the routings of Ingresses and Gateways, so that no namespace gets another's requests or replaces its certificates. */

import { beforeUpgrade } from './host-record.ts';
import { areSameTenant, asRival, nameOf, namespaceOf, sharesWith, sharingAdvice } from './host-sharing.ts';
import {
  bySeniority,
  type Certificate,
  ownerKey,
  type Problem,
  type Route,
  type Routing,
  type Site,
  type Tenant,
} from './routing.ts';
import type { Conflict } from './serving-nodes.ts';
import { isOlderWildcard, lessSpecificRoutes, type Settlement, siteKey, withoutTakeovers } from './settlement.ts';

/** The route of another namespace's wildcard that had a site before `first`, unless that wildcard agrees to `tenant`. */
function objectingWildcard(
  site: Site,
  tenant: Tenant,
  first: Tenant,
  sites: ReadonlyMap<string, readonly Route[]>,
): Route | undefined {
  const wildcards = lessSpecificRoutes(site, sites).filter((route) => isOlderWildcard(route, first));
  const agrees = (route: Route): boolean =>
    [namespaceOf(route), route.admittedBy].includes(namespaceOf(tenant)) || sharesWith(route, tenant);
  return wildcards.some(agrees) ? undefined : wildcards[0];
}

/** The arrivals of Gateways are not recorded, so a wildcard from before an upgrade may have been served beside any. */
const asGateway = (owner: Tenant['owner']): Tenant => ({ owner, arrivedAt: beforeUpgrade });

/** A name's certificate comes from the namespace of its oldest route or certificate. Among Ingresses, the record of hosts has decided. */
function ownCertificates(
  certificates: readonly Certificate[],
  sites: ReadonlyMap<string, readonly Route[]>,
  problems: Problem[],
): Certificate[] {
  const named = Map.groupBy(
    certificates.flatMap((one) => one.names.map((host) => ({ ...one, host, arrivedAt: one.arrivals?.[host] }))),
    siteKey,
  );
  return certificates.map((certificate) => {
    const { owner } = certificate;
    const names = certificate.names.filter((host) => {
      const key = siteKey({ ...certificate, host });
      const tenants: Tenant[] = [...(host.startsWith('*') ? [] : (sites.get(key) ?? [])), ...(named.get(key) ?? [])];
      const first = tenants.reduce((a, b) => (bySeniority(b, a) < 0 ? b : a));
      const tenant = certificate.arrivals
        ? { ...certificate, arrivedAt: certificate.arrivals[host] }
        : asGateway(owner);
      const wildcard = objectingWildcard({ ...certificate, host }, tenant, first, sites);
      if (wildcard && !sites.get(key)?.some(({ admittedBy }) => admittedBy === namespaceOf(tenant))) {
        const message = `its certificate is not used for host ${host}, which ${nameOf(wildcard.owner)} had first. ${sharingAdvice(wildcard, tenant)}`;
        const rival = asRival(wildcard.owner, true);
        problems.push({ owner, reason: 'HostConflict', message, rival, unused: { ...certificate, host } });
        return false;
      }
      if (owner.kind === 'Ingress' && first.owner.kind === 'Ingress') return true;
      if ([namespaceOf(first), first.admittedBy].includes(namespaceOf(certificate))) return true;
      // A namespace that attaches a route to a Gateway asks for its certificate.
      if (tenants.some((one) => namespaceOf(one) === namespaceOf(first) && one.admittedBy === namespaceOf(certificate)))
        return true;
      problems.push({
        owner,
        reason: 'HostConflict',
        message: `its certificate is not used for host ${host}, which ${nameOf(first.owner)} had first`,
        rival: asRival(first.owner, false),
        unused: { ...certificate, host },
      });
      return false;
    });
    return { ...certificate, names };
  });
}

/**
 * Decides where the requests go that no route of their host matches: on to older wildcards, and to the less specific routes of the host's own
 * namespace or Gateway, but to no others. `sites`: each from the oldest route.
 */
function withFallThrough(
  { routes, olderWildcards }: Settlement<Route>,
  sites: ReadonlyMap<string, readonly Route[]>,
  wanted: Routing['boundaries'],
): Pick<Routing, 'routes' | 'boundaries'> {
  const boundaries: Site[] = wanted.filter((boundary) => {
    const { owner, host } = boundary;
    if (olderWildcards.has(siteKey(boundary))) return false;
    if (owner === undefined) return true;
    const first = sites.get(siteKey(boundary))?.find((route) => route.host === host);
    if (owner.kind === 'Ingress') return first !== undefined && namespaceOf(first) === namespaceOf({ owner });
    return first !== undefined || !objectingWildcard(boundary, asGateway(owner), { owner }, sites);
  });
  const ends = new Set(boundaries.map(siteKey));
  const exceptHosts = new Map<Route, string[]>();
  const belowWildcard = new Set<Route>();
  for (const [key, own] of sites) {
    if (ends.has(key)) continue;
    const [first] = own as [Route];
    const older = olderWildcards.get(key) ?? [];
    if (older.some(({ host }) => host.startsWith('+'))) for (const route of own) belowWildcard.add(route);
    const lessSpecific = lessSpecificRoutes(first, sites).filter(
      ({ host }) => belowWildcard.has(first) || !host.startsWith('+'),
    );
    const foreign = lessSpecific.filter((other) =>
      [first, ...older].every((one) => !areSameTenant(one, other) && namespaceOf(other) !== one.admittedBy),
    );
    if (foreign.length > 0 && foreign.length === lessSpecific.length) boundaries.push(first);
    else
      for (const route of foreign)
        if (exceptHosts.get(route)?.push(first.host) === undefined) exceptHosts.set(route, [first.host]);
  }
  return {
    boundaries,
    routes: routes.map((route) =>
      exceptHosts.has(route) || belowWildcard.has(route)
        ? { ...route, exceptHosts: exceptHosts.get(route), isBelowWildcard: belowWildcard.has(route) }
        : route,
    ),
  };
}

/** One for each object that has lost a route. */
function conflictsOf({ routes, problems }: Settlement<Route>): Conflict[] {
  const served = new Set(routes.map(({ owner }) => owner));
  return [...Map.groupBy(problems, ({ owner }) => ownerKey(owner))].map(([key, [first]]) => ({
    key,
    message: first!.message.slice(0, 1000),
    isTotal: !served.has(first!.owner),
  }));
}

/** One routing from those of several sources. Its problems are only the conflicts that the merge has found. */
export function mergeRoutings(all: readonly Routing[]): Routing & { readonly conflicts: readonly Conflict[] } {
  const settlement = withoutTakeovers(all.flatMap((one) => one.routes));
  const problems = [...settlement.problems];
  const sites = Map.groupBy(settlement.routes, siteKey);
  const certificates = all.flatMap((one) => one.certificates);
  for (const site of sites.values()) site.sort(bySeniority);
  return {
    listeners: all.flatMap(({ listeners }) => listeners),
    ...withFallThrough(
      settlement,
      sites,
      all.flatMap(({ boundaries }) => boundaries),
    ),
    // The cluster's default certificate competes with no namespace, and yields to a Gateway's.
    certificates: [
      ...ownCertificates(certificates.filter(namespaceOf), sites, problems),
      ...certificates.filter((one) => !namespaceOf(one)),
    ],
    problems,
    conflicts: conflictsOf(settlement),
  };
}
