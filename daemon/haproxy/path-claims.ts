/** Keeps the routes of one namespace from taking the requests that an older object of another namespace serves. */
import { socketName } from './encoding.ts';
import { beforeUpgrade } from './host-record.ts';
import { isGuarded, oneLabelWildcard, pathKey, pathRank, withLessSpecific } from './route-lookup.ts';
import {
  anyHost,
  bySeniority,
  challengePath,
  type Owner,
  type PathMatch,
  type Problem,
  type Route,
  type Site,
  type Tenant,
} from './routing.ts';
import { takesConnection } from './server-names.ts';

/** On an Ingress or route: the namespaces, or `*`, that may have longer paths of its hosts, and names below its wildcards. */
const shareAnnotation = 'balsa.io/share-hosts-with';

/** A route, with what is compared of its path. */
interface Claim {
  readonly route: Route;
  readonly key: string;
  readonly rank: number;
  readonly isCatchAll: boolean;
  /** The route is of a less specific host than the one that is being settled. */
  readonly isWider: boolean;
}

export const namespaceOf = ({ owner }: { readonly owner: Owner }): string | undefined => owner.metadata?.namespace;
export const nameOf = ({ kind, metadata }: Owner): string => `${kind} ${metadata?.namespace}/${metadata?.name}`;

/** The wildcards of an Ingress and of a Gateway's route compete for the same names. */
export const siteKey = (site: Site): string => `${site.host.replace('+', '*')} ${socketName(site)}`;

/** Gateway API prescribes how the routes that a Gateway admits are merged, whatever their namespaces. */
export const areStrangers = (a: Route, b: Route): boolean =>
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

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    if (groups.get(key)?.push(item) === undefined) groups.set(key, [item]);
  }
  return groups;
}

const claimOf = (route: Route, isWider = false): Claim => ({
  route,
  key: pathKey(route.path),
  rank: pathRank(route.path),
  isCatchAll: isCatchAll(route.path),
  isWider,
});

const textOf = (path: PathMatch): string =>
  (path.type === 'regex' ? bodyOf(path.regex.source) : path.value).slice(0, 200);

/** Whether `outer` is known to match all the paths of `inner`. */
const contains = (outer: Claim, inner: Claim): boolean =>
  outer.isCatchAll ||
  (isLiteral(outer) && isLiteral(inner) ? inner.key.startsWith(outer.key) : inner.key === outer.key);

const wereServedTogether = (a: Tenant, b: Tenant): boolean =>
  a.arrivedAt === beforeUpgrade && b.arrivedAt === beforeUpgrade;

/** Whether `older` has agreed to `younger`. A Gateway's namespace does so by `allowedRoutes`. */
export const sharesWith = (older: Route, younger: Tenant): boolean =>
  wereServedTogether(older, younger) ||
  namespaceOf(older) === younger.admittedBy ||
  (older.sharedWith?.some((name) => name === '*' || name === namespaceOf(younger)) ??
    (older.isTraefikClass === true && younger.isTraefikClass === true));

/** The annotation of one object speaks for all the routes of its namespace on a site, such as its canaries. */
function withSharing<R extends Route>(site: readonly R[]): (route: R) => R {
  const names = new Map<string | undefined, string[]>();
  for (const { metadata } of new Set(site.map(({ owner }) => owner))) {
    const own = metadata?.annotations?.[shareAnnotation]?.split(/[\s,]+/);
    if (own) names.set(metadata?.namespace, [...(names.get(metadata?.namespace) ?? []), ...own]);
  }
  return (route) => (names.size === 0 ? route : { ...route, sharedWith: names.get(namespaceOf(route)) });
}

/** Whether `older` leaves more specific paths to `younger`. A catch-all without a host, or without a backend, reserves nothing. */
const isOpenTo = ({ route, isCatchAll, isWider }: Claim, younger: Claim): boolean =>
  sharesWith(route, younger.route) ||
  (isCatchAll && !isWider && (route.host === anyHost || (route.action.to === 404 && !route.isPlaceholder)));

const isUnconditional = ({ route }: Claim): boolean => route.conditions.every(({ type }) => type === 'chance');

/** Whether `younger` cannot be served at all beside `older`. */
function excludes(older: Claim, younger: Claim, isOpen: boolean): boolean {
  const { stream, host, path, admittedBy } = younger.route;
  if (older.isWider) return !isOpen && (contains(older, younger) || [older.route, younger.route].some(takesConnection));
  // A stream takes all of a host, and an Ingress's wildcard hides all of a route's.
  if (stream || older.route.stream) return true;
  if (!isOpen) return contains(older, younger) || (host.startsWith('+') && host !== older.route.host);
  if (wereServedTogether(older.route, younger.route))
    return (
      older.key === younger.key && isUnconditional(older) && (admittedBy === undefined || isUnconditional(younger))
    );
  if (host.startsWith('+') && host !== older.route.host) return true;
  return older.isCatchAll ? !isBelowRoot(path) : older.key === younger.key;
}

/** Whether `younger` could win requests of `older` that are not shared with it. */
function mayOutrank(older: Claim, younger: Claim): boolean {
  const mayOverlap = !isLiteral(older) || !isLiteral(younger) || contains(younger, older);
  return mayOverlap && (older.isWider || younger.rank >= older.rank) && !isOpenTo(older, younger);
}

/** Whether a path starts with the first segments of an older one, where either is an expression. Users' expressions are run only by HAProxy. */
function isBelowExpression(older: Claim, younger: Claim): boolean {
  const startOf = ({ route }: Claim): string => `${/^(\/[\w-]+)*/.exec(textOf(route.path))?.[0]}/`;
  if (isLiteral(older) && isLiteral(younger)) return false;
  return startOf(older) !== '/' && startOf(younger).startsWith(startOf(older)) && !isOpenTo(older, younger);
}

/** Those of the `older` claims that have a say in the requests of `claim`. */
function rivalsOf(claim: Claim, older: readonly Claim[]): Claim[] {
  const { route } = claim;
  const isOwn = (other: Claim | undefined): boolean =>
    other !== undefined && namespaceOf(other.route) === namespaceOf(route);
  // A path stays with its namespace, also for that namespace's canaries and longer paths.
  const held = older.flatMap((own, place) =>
    isOwn(own) && !route.stream && (own.isWider || own.route.host === route.host) && contains(own, claim)
      ? { own, place }
      : [],
  );
  const yieldsTo = (own: Claim, other: Claim): boolean =>
    !isOpenTo(own, other) || (!own.isWider && (own.key === claim.key || other.rank < own.rank));
  // The namespace that provides a host's certificate must be able to renew it.
  const isChallenge = isLiteral(claim) && challengePath.test(textOf(route.path));
  return older.filter(
    (other, index) =>
      areStrangers(other.route, route) &&
      !held.some(({ own, place }) => place < index && yieldsTo(own, other)) &&
      !(isChallenge && other.isCatchAll && (isOwn(older[0]) || other.route.admittedBy === namespaceOf(route))),
  );
}

/** A guard that is refused as too wide still holds for the paths of its own namespace. */
function confined<R extends Route>(guard: R, claims: readonly Claim[]): R[] {
  const pathsOf = (isForeign: boolean): PathMatch[] =>
    claims.flatMap(({ route, isCatchAll }) =>
      !isCatchAll && areStrangers(route, guard) === isForeign ? route.path : [],
    );
  const [within, except] = [pathsOf(false), pathsOf(true)];
  const mayOverlap = [guard.path, ...within].some(({ type }) => type === 'regex');
  return within.length > 0 && mayOverlap ? [{ ...guard, within, except: except.length > 0 ? except : undefined }] : [];
}

export const sharingAdvice = ({ owner: { kind, metadata }, sharedWith = [] }: Route, younger: Tenant): string =>
  `To share the host: kubectl annotate --overwrite -n ${metadata?.namespace} ${kind?.toLowerCase()} ${metadata?.name} ` +
  `${shareAnnotation}=${[...sharedWith.filter((name) => /^[a-z0-9-]+$/.test(name)), namespaceOf(younger)].join()}`;

function conflict(older: Claim, younger: Claim, isPartial: boolean): Problem {
  const { owner, host, path } = younger.route;
  const what = isPartial ? `what ${textOf(older.route.path)} matches of ${textOf(path)}` : textOf(path);
  const advice = excludes(older, younger, true)
    ? 'Use another host or path, or remove it there'
    : sharingAdvice(older.route, younger.route);
  const message = `${nameOf(older.route.owner)} already serves ${what} of host ${host.replace('+', '*')}. ${advice}`;
  return { owner, reason: 'PathConflict', message };
}

/** The routes of less specific hosts that match the names of a site. */
export const widerRoutes = ({ host, port, address }: Site, sites: ReadonlyMap<string, readonly Route[]>): Route[] =>
  withLessSpecific(host.replace('+', '*'))
    .slice(1)
    .flatMap((wider) => sites.get(siteKey({ host: wider, port, address })) ?? [])
    .filter((route) => !route.host.startsWith('+') || route.host === oneLabelWildcard(host));

export const isOlderWildcard = (wider: Route, than: Tenant): boolean =>
  wider.host !== anyHost && bySeniority(wider, than) < 0;

/** Returns what is left of each route of a site, and the routes of wider hosts that keep requests for it. `site`: from the oldest. */
function settle<R extends Route>(
  site: readonly R[],
  wider: readonly Route[],
  problems: Problem[],
): { left: R[][]; keepers: Route[] } {
  const [first] = site as [R];
  const isOfSameGateway = ({ admittedBy }: Route): boolean =>
    admittedBy !== undefined && admittedBy === first.admittedBy;
  const wildcards = wider.filter((route) => isOlderWildcard(route, first));
  const all = [...wildcards, ...site];
  if (all.every((route) => namespaceOf(route) === namespaceOf(first)) || all.every(isOfSameGateway))
    return { left: site.map((route) => [route]), keepers: [] };

  const inherited = wildcards.sort(bySeniority).map((route) => claimOf(route, true));
  // What the routes of a Gateway's host do not match goes on to that Gateway's less specific ones.
  const fallbacks = wider.filter(isOfSameGateway).map((route) => claimOf(route, true));
  const claims: Claim[] = [];
  const guards = new Set<R>();
  const kept = site.map((route): R[] => {
    const claim = claimOf(route);
    const isIntruder = areStrangers(first, route) && !sharesWith(first, route);
    const behind = isIntruder ? fallbacks.filter((older) => bySeniority(older.route, route) < 0) : [];
    const rivals = rivalsOf(claim, [...inherited, ...claims, ...behind]);
    const winner = rivals.find((older) => excludes(older, claim, isOpenTo(older, claim)));
    const blamed = winner ?? rivals.find((older) => isBelowExpression(older, claim));
    if (blamed && !route.isLastResort) problems.push(conflict(blamed, claim, winner === undefined));
    if (winner?.isCatchAll && !claim.isCatchAll && isGuarded(route)) guards.add(route);
    if (winner) return [];
    claims.push(claim);
    const except = rivals.filter((older) => mayOutrank(older, claim)).map((older) => older.route.path);
    return [except.length > 0 ? { ...route, except } : route];
  });
  const holder = claims[0]?.route ?? first;
  const keepers = inherited.filter(({ route }) => areStrangers(route, holder) && !sharesWith(route, holder));
  return {
    left: site.map((route, index) => (guards.has(route) ? confined(route, [...keepers, ...claims]) : kept[index]!)),
    keepers: keepers.map(({ route }) => route),
  };
}

export interface Settlement<R> {
  readonly routes: R[];
  readonly problems: Problem[];
  /** By `siteKey`, the routes of other namespaces' older wildcards, which keep their requests for the site. */
  readonly keepers: ReadonlyMap<string, readonly Route[]>;
}

/** Drops or narrows the routes that would take requests from another namespace. */
export function withoutTakeovers<R extends Route>(routes: readonly R[]): Settlement<R> {
  const changed = new Map<R, R[]>();
  const problems: Problem[] = [];
  const settled = new Map<string, R[]>();
  const keepers = new Map<string, Route[]>();
  const specificity = (key: string): number => (key.startsWith(anyHost) ? key.indexOf(' ') : 300);
  for (const [key, site] of [...groupBy(routes, siteKey)].sort(([a], [b]) => specificity(a) - specificity(b))) {
    site.sort(bySeniority);
    const result = settle(site.map(withSharing(site)), widerRoutes(site[0]!, settled), problems);
    for (const [index, route] of site.entries()) changed.set(route, result.left[index]!);
    settled.set(key, result.left.flat());
    if (result.keepers.length > 0) keepers.set(key, result.keepers);
  }
  return { routes: routes.flatMap((route) => changed.get(route) ?? []), problems, keepers };
}
