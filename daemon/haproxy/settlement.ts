/**
 * Applies the rule of `path-claims.ts` to all routes, one site at a time. A route is compared with these, in this order:
 *
 * 1. the routes of matching wildcards that are older than the site's first route;
 * 2. the site's older routes that were not refused;
 * 3. if a Gateway's route has the site and does not share it, that Gateway's older routes of less specific hosts, which get the
 *    requests that the site's routes do not match.
 */
import { socketName } from './encoding.ts';
import {
  areSameTenant,
  asRival,
  haveSameGateway,
  nameOf,
  namespaceOf,
  sharesWith,
  sharingAdvice,
  withSharing,
} from './host-sharing.ts';
import { parsePath } from './parsed-path.ts';
import { type Claim, type Decision, decide } from './path-claims.ts';
import { isGuarded, oneLabelWildcard, withLessSpecific } from './route-lookup.ts';
import { anyHost, bySeniority, type PathMatch, type Problem, type Route, type Site, type Tenant } from './routing.ts';

export interface Settlement<R> {
  readonly routes: R[];
  readonly problems: Problem[];
  /** By `siteKey`, the routes of other namespaces' older wildcards, which keep their requests for the site. */
  readonly olderWildcards: ReadonlyMap<string, readonly Route[]>;
}

/** The wildcards of an Ingress and of a Gateway's route compete for the same names. */
export const siteKey = (site: Site): string => `${site.host.replace('+', '*')} ${socketName(site)}`;

/** The routes of less specific hosts that match the names of a site. */
export const lessSpecificRoutes = (
  { host, port, address }: Site,
  sites: ReadonlyMap<string, readonly Route[]>,
): Route[] =>
  withLessSpecific(host.replace('+', '*'))
    .slice(1)
    .flatMap((other) => sites.get(siteKey({ host: other, port, address })) ?? [])
    .filter((route) => !route.host.startsWith('+') || route.host === oneLabelWildcard(host));

export const isOlderWildcard = (route: Route, than: Tenant): boolean =>
  route.host !== anyHost && bySeniority(route, than) < 0;

/** Drops or narrows the routes that would take requests from another namespace. */
export function withoutTakeovers<R extends Route>(routes: readonly R[]): Settlement<R> {
  const results = new Map<R, R | undefined>();
  const problems: Problem[] = [];
  const settled = new Map<string, R[]>();
  const olderWildcards = new Map<string, Route[]>();
  // Wildcards are settled before the names below them.
  const specificity = (key: string): number => (key.startsWith(anyHost) ? key.indexOf(' ') : 300);
  for (const [key, site] of [...Map.groupBy(routes, siteKey)].sort(([a], [b]) => specificity(a) - specificity(b))) {
    site.sort(bySeniority);
    const { served, wildcards } = settleSite(withSharing(site), lessSpecificRoutes(site[0]!, settled), problems);
    for (const [index, route] of site.entries()) results.set(route, served[index]);
    settled.set(
      key,
      served.filter((route) => route !== undefined),
    );
    if (wildcards.length > 0) olderWildcards.set(key, wildcards);
  }
  return { routes: routes.flatMap((route) => results.get(route) ?? []), problems, olderWildcards };
}

const claimOf = (route: Route, isSameHost: boolean): Claim => ({ route, path: parsePath(route.path), isSameHost });

/** `site`: from the oldest. `served` has an entry for each of its routes, which is undefined for a refused route. */
function settleSite<R extends Route>(
  site: readonly R[],
  lessSpecific: readonly Route[],
  problems: Problem[],
): { served: readonly (R | undefined)[]; wildcards: Route[] } {
  const first = site[0]!;
  const wildcardRoutes = lessSpecific.filter((route) => isOlderWildcard(route, first)).sort(bySeniority);
  const all = [...wildcardRoutes, ...site];
  // Most sites have one tenant, and need no path parsed.
  if (all.every((one) => namespaceOf(one) === namespaceOf(first)) || all.every((one) => haveSameGateway(one, first)))
    return { served: site, wildcards: [] };

  const ofWildcards = wildcardRoutes.map((route) => claimOf(route, false));
  const ofGateway = lessSpecific.filter((route) => haveSameGateway(route, first)).map((route) => claimOf(route, false));
  const accepted: Claim[] = [];
  const refusedGuards = new Set<R>();
  const served = site.map((route): R | undefined => {
    const claim = claimOf(route, true);
    const fallbacks = admits(first, route) ? [] : ofGateway.filter((one) => bySeniority(one.route, route) < 0);
    const decision = decide(claim, [...ofWildcards, ...accepted, ...fallbacks]);
    if (!route.isLastResort) problems.push(...problemsOf(claim, decision));
    if ('refusedBy' in decision) {
      if (decision.refusedBy.path.isCatchAll && !claim.path.isCatchAll && isGuarded(route)) refusedGuards.add(route);
      return undefined;
    }
    accepted.push(claim);
    return decision.except.length > 0 ? { ...route, except: decision.except.map((one) => one.route.path) } : route;
  });

  const owner = accepted[0]?.route ?? first;
  const unshared = ofWildcards.filter(({ route }) => !admits(route, owner));
  return {
    served: site.map((route, index) =>
      refusedGuards.has(route) ? confinedGuard(route, [...unshared, ...accepted]) : served[index],
    ),
    wildcards: unshared.map(({ route }) => route),
  };
}

const admits = (older: Route, newer: Route): boolean => areSameTenant(older, newer) || sharesWith(older, newer);

/** A route with access control that a catch-all has refused still guards the paths that its own namespace serves. */
function confinedGuard<R extends Route>(guard: R, claims: readonly Claim[]): R | undefined {
  const routes = claims.filter(({ path }) => !path.isCatchAll).map(({ route }) => route);
  const within = routes.filter((route) => areSameTenant(route, guard)).map(({ path }) => path);
  const except = routes.filter((route) => !areSameTenant(route, guard)).map(({ path }) => path);
  const hasRegex = [guard.path, ...within].some(({ type }) => type === 'regex');
  return within.length > 0 && hasRegex
    ? { ...guard, within, except: except.length > 0 ? except : undefined }
    : undefined;
}

/** A refusal is always reported. Every expression narrows, so narrowing is reported only if the paths start alike. */
function problemsOf(newer: Claim, decision: Decision): Problem[] {
  const { owner, host, path } = newer.route;
  const conflict = ({ route: older }: Claim, what: string, sharingHelps: boolean): Problem => {
    const advice = sharingHelps ? sharingAdvice(older, newer.route) : 'Use another host or path, or remove it there';
    const message = `${nameOf(older.owner)} already serves ${what} of host ${host.replace('+', '*')}. ${advice}`;
    return { owner, reason: 'PathConflict', message, rival: asRival(older.owner, sharingHelps) };
  };
  if ('refusedBy' in decision) return [conflict(decision.refusedBy, textOf(path), decision.sharingHelps)];
  const older = decision.narrowedBy.find((one) => startAlike(one, newer));
  return older ? [conflict(older, `what ${textOf(older.route.path)} matches of ${textOf(path)}`, true)] : [];
}

const startAlike = ({ path: older }: Claim, { path: newer }: Claim): boolean =>
  (older.isRegex || newer.isRegex) &&
  older.firstSegments !== '/' &&
  newer.firstSegments.startsWith(older.firstSegments);

const textOf = (path: PathMatch): string => (path.type === 'regex' ? path.pattern : path.value).slice(0, 200);
