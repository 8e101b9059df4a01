/** Keeps the routes and certificates of one namespace from taking what an older object of another namespace serves. */
import { socketName } from './encoding.ts';
import { isGuarded, pathKey, pathRank, withLessSpecific } from './route-lookup.ts';
import {
  byAge,
  bySeniority,
  type Certificate,
  type Owner,
  type PathMatch,
  type Problem,
  type Route,
  type Routing,
  type Site,
} from './routing.ts';

/** A route, with what is compared of its path. */
interface Claim {
  readonly route: Route;
  readonly key: string;
  readonly rank: number;
  readonly isCatchAll: boolean;
}

const namespaceOf = ({ owner }: { readonly owner: Owner }): string | undefined => owner.metadata?.namespace;
const nameOf = ({ kind, metadata }: Owner): string => `${kind} ${metadata?.namespace}/${metadata?.name}`;

/** The wildcards of an Ingress and of a Gateway's route compete for the same names. */
const siteKey = (site: Site): string => `${site.host.replace('+', '*')} ${socketName(site)}`;

/** Gateway API prescribes how the routes that a Gateway admits are merged, whatever their namespaces. */
const areStrangers = (a: Route, b: Route): boolean =>
  namespaceOf(a) !== namespaceOf(b) && (a.admittedBy === undefined || a.admittedBy !== b.admittedBy);

const rootKey = pathKey({ type: 'prefix', value: '/' });

/** An expression without what `safeRegex` has put around it. */
const bodyOf = (source: string): string => source.slice(source.indexOf('(?:') + 3, source.lastIndexOf(')'));

/** `/`, and expressions such as `/(.*)`. */
function isCatchAll(path: PathMatch): boolean {
  if (path.type !== 'regex') return pathKey(path) === rootKey;
  const body = bodyOf(path.regex.source);
  return body.includes('.*') && /^[/?().*|$^]+$/.test(body);
}

/** Whether all that a path matches starts with some text after the first slash. */
function isBelowRoot(path: PathMatch): boolean {
  if (path.type !== 'regex') return pathKey({ type: 'prefix', value: path.value }) !== rootKey;
  const body = bodyOf(path.regex.source);
  let depth = 0;
  for (const character of body.replace(/\[[^\]]*\]/g, '')) {
    if (character === '|' && depth === 0) return false;
    depth += Number(character === '(') - Number(character === ')');
  }
  return /^\^?\/(?:\.?\w|\\x2e|\((?:\w+\|)*\w+\))(?![?*{])/.test(body);
}

const isLiteral = ({ route }: Claim): boolean => route.path.type !== 'regex';

/** Whether `younger` cannot be served at all beside `older`. */
function excludes(older: Claim, younger: Claim): boolean {
  const { stream, host, path } = younger.route;
  // A stream takes all of a host, and an Ingress's wildcard hides all of a route's.
  if (stream || older.route.stream || (host.startsWith('+') && host !== older.route.host)) return true;
  if (older.isCatchAll) return !isBelowRoot(path);
  return isLiteral(older) && isLiteral(younger) ? younger.key.startsWith(older.key) : younger.key === older.key;
}

/** Whether `younger` could win some of the requests of `older`. */
const mayOutrank = (older: Claim, younger: Claim): boolean =>
  !older.isCatchAll &&
  younger.rank >= older.rank &&
  (!isLiteral(older) || !isLiteral(younger) || older.key.startsWith(younger.key));

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}

/** A guarded expression that is refused as too wide still holds for the paths of its own namespace. */
function confined<R extends Route>(guard: R, claims: readonly Claim[]): R[] {
  const pathsOf = (isForeign: boolean): PathMatch[] =>
    claims.flatMap(({ route, isCatchAll }) =>
      !isCatchAll && areStrangers(route, guard) === isForeign ? route.path : [],
    );
  const [within, except] = [pathsOf(false), pathsOf(true)];
  return within.length === 0 ? [] : [{ ...guard, within, except: except.length > 0 ? except : undefined }];
}

/** Drops or narrows the routes that would take requests from another namespace. Only a catch-all leaves the paths below it to others. */
export function withoutTakeovers<R extends Route>(routes: readonly R[]): { routes: R[]; problems: Problem[] } {
  const changed = new Map<R, R[]>();
  const problems: Problem[] = [];
  for (const site of groupBy(routes, siteKey).values()) {
    const [first] = site as [R];
    const isOneTenant =
      site.every((route) => namespaceOf(route) === namespaceOf(first)) ||
      site.every(({ admittedBy }) => admittedBy !== undefined && admittedBy === first.admittedBy);
    if (isOneTenant) continue;
    const claims: Claim[] = [];
    const guards: R[] = [];
    for (const route of site.sort(bySeniority)) {
      const { owner, host, path } = route;
      const claim = { route, key: pathKey(path), rank: pathRank(path), isCatchAll: isCatchAll(path) };
      // A path stays with its namespace, also for that namespace's canaries.
      const since = claims.findIndex(
        (older) =>
          older.key === claim.key &&
          older.route.host === host &&
          !route.stream &&
          namespaceOf(older.route) === namespaceOf(route),
      );
      const foreign = claims
        .slice(0, since < 0 ? undefined : since)
        .filter((older) => areStrangers(older.route, route));
      const winner = foreign.find((older) => excludes(older, claim));
      if (winner === undefined) {
        claims.push(claim);
        const except = foreign.filter((older) => mayOutrank(older, claim)).map((older) => older.route.path);
        changed.set(route, [{ ...route, except: except.length > 0 ? except : undefined }]);
        continue;
      }
      changed.set(route, []);
      if (winner.isCatchAll && !isLiteral(claim) && !claim.isCatchAll && isGuarded(route)) guards.push(route);
      const what = (path.type === 'regex' ? bodyOf(path.regex.source) : path.value).slice(0, 200);
      const message = `${nameOf(winner.route.owner)} already serves ${what} of host ${host.replace('+', '*')}`;
      if (!route.isLastResort) problems.push({ owner, reason: 'PathConflict', message });
    }
    for (const guard of guards) changed.set(guard, confined(guard, claims));
  }
  return { routes: routes.flatMap((route) => changed.get(route) ?? route), problems };
}

/** A name's certificate comes from the namespace of its oldest route or certificate. Among Ingresses, the record of hosts has decided. */
function ownCertificates(
  certificates: readonly Certificate[],
  sites: ReadonlyMap<string, readonly Route[]>,
  problems: Problem[],
): Certificate[] {
  const named = groupBy(
    certificates.flatMap((one) => one.names.map((host) => ({ ...one, host }))),
    siteKey,
  );
  return certificates.map((certificate) => {
    const { owner } = certificate;
    const names = certificate.names.filter((host) => {
      const key = siteKey({ ...certificate, host });
      const rivals: Pick<Route, 'owner' | 'admittedBy'>[] = [
        ...(host.startsWith('*') ? [] : (sites.get(key) ?? [])),
        ...(named.get(key) ?? []),
      ];
      const first = rivals.reduce((a, b) => (byAge(b.owner, a.owner) < 0 ? b : a));
      if (owner.kind === 'Ingress' && first.owner.kind === 'Ingress') return true;
      if ([namespaceOf(first), first.admittedBy].includes(namespaceOf(certificate))) return true;
      // A namespace that attaches a route to a Gateway asks for its certificate.
      if (rivals.some((one) => namespaceOf(one) === namespaceOf(first) && one.admittedBy === namespaceOf(certificate)))
        return true;
      problems.push({
        owner,
        reason: 'HostConflict',
        message: `its certificate is not used for host ${host}, which ${nameOf(first.owner)} had first`,
      });
      return false;
    });
    return { ...certificate, names };
  });
}

/** The hosts whose unmatched requests would go on to nothing but other namespaces' wildcards and default backends. */
function tenantBoundaries(sites: ReadonlyMap<string, readonly Route[]>): Site[] {
  return [...sites.values()].flatMap((own) => {
    const [site] = own as [Route];
    const wider = withLessSpecific(site.host)
      .slice(1)
      .map((host) => sites.get(siteKey({ ...site, host })) ?? []);
    const isWelcome = (other: Route): boolean => namespaceOf(other) === site.admittedBy || !areStrangers(site, other);
    return wider.some((routes) => routes.some(isWelcome)) || wider.every(({ length }) => length === 0) ? [] : site;
  });
}

/** One routing from those of several sources. Its problems are only the conflicts that the merge has found. */
export function mergeRoutings(all: readonly Routing[]): Routing {
  const { routes, problems } = withoutTakeovers(all.flatMap((one) => one.routes));
  const sites = groupBy(routes, siteKey);
  const isInUse = (site: Site): boolean =>
    !site.host.startsWith('+') || sites.get(siteKey(site))?.some(({ host }) => host === site.host) === true;
  return {
    listeners: all.flatMap(({ listeners }) => listeners),
    routes,
    boundaries: [...all.flatMap(({ boundaries }) => boundaries).filter(isInUse), ...tenantBoundaries(sites)],
    certificates: ownCertificates(
      all.flatMap(({ certificates }) => certificates),
      sites,
      problems,
    ),
    problems,
  };
}
