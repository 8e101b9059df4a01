/**
 * The rule that keeps namespaces apart: an older route keeps every request that it matches, unless it shares its host.
 *
 * A new route is compared with each older route (`settlement.ts` lists them), and the first row that applies is the verdict.
 * One `refuse` drops the new route. `narrow` leaves it only the requests that the older route does not match.
 *
 *  #   when                                                                                              verdict
 *  1   both are of one namespace, or attached to one Gateway                                             serve
 *  2   the new path lies within a path that its namespace had earlier still, and has not given away      serve
 *  3   the new path is an ACME challenge of the host's owner, and the older path is a catch-all          serve
 *  4   same host: either route is a TCP or TLS stream                                                    refuse
 *  5   same host: a release without this rule served both, and the new route is no duplicate             serve
 *  6   same host: an Ingress's wildcard would hide the older wildcard of a Gateway's route               refuse
 *  7   same host, shared: the paths are equal, or the new one could take all of an older catch-all       refuse
 *  8   shared                                                                                            serve
 *  9   the older path contains the new path                                                              refuse
 *  10  the older route is of a wildcard, and either route is a stream or verifies client certificates    refuse
 *  11  otherwise                                                                                         narrow
 *
 * `parsed-path.ts` defines "catch-all" and "contains". Only HAProxy runs users' regular expressions, so where this code cannot
 * tell what an expression matches, row 11 has HAProxy test the older path on each request.
 */
import { areSameTenant, namespaceOf, sharesWith, wereServedTogether } from './host-sharing.ts';
import { contains, mayOverlap, type ParsedPath } from './parsed-path.ts';
import { anyHost, type Route } from './routing.ts';
import { takesConnection } from './server-names.ts';

/** A route's claim to requests for one host. */
export interface Claim {
  readonly route: Route;
  readonly path: ParsedPath;
  /** False: the route is of a less specific host, such as a wildcard, that matches this host too. */
  readonly isSameHost: boolean;
}

type Verdict = 'serve' | 'refuse' | 'narrow';

interface Pair {
  readonly older: Claim;
  readonly newer: Claim;
  readonly isShared: boolean;
  /** The host's first claim. */
  readonly first: Claim;
  /** The claims of `newer`'s namespace that enclose it and come before `older`. */
  readonly enclosing: readonly Claim[];
}

/** Rows 1 to 10. */
const rows: readonly (readonly [row: number, verdict: Verdict, applies: (pair: Pair) => boolean])[] = [
  [1, 'serve', ({ older, newer }) => areSameTenant(older.route, newer.route)],
  [2, 'serve', (pair) => pair.enclosing.some((own) => !hasGivenAway(own, pair))],
  [3, 'serve', (pair) => pair.newer.path.isAcmeChallenge && pair.older.path.isCatchAll && ownsHost(pair)],
  [4, 'refuse', ({ older, newer }) => older.isSameHost && (isStream(older) || isStream(newer))],
  [5, 'serve', (pair) => pair.older.isSameHost && predateRule(pair) && !isDuplicate(pair)],
  [6, 'refuse', (pair) => pair.older.isSameHost && hidesWildcard(pair)],
  [7, 'refuse', (pair) => pair.older.isSameHost && pair.isShared && couldTakeAll(pair)],
  [8, 'serve', ({ isShared }) => isShared],
  [9, 'refuse', ({ older, newer }) => contains(older.path, newer.path)],
  [10, 'refuse', ({ older, newer }) => !older.isSameHost && [older.route, newer.route].some(takesConnection)],
];

const verdictOf = (pair: Pair): Verdict => rows.find(([, , applies]) => applies(pair))?.[1] ?? 'narrow';

/** "Shared": the older namespace agrees, or its route is a catch-all that reserves nothing, having no host or no backend. */
function isSharedWith({ route, path, isSameHost }: Claim, newer: Route): boolean {
  const reservesNothing = route.host === anyHost || (route.action.to === 404 && !route.isPlaceholder);
  return sharesWith(route, newer) || (path.isCatchAll && isSameHost && reservesNothing);
}

/** Row 2. A stream takes the whole host, so no path encloses it. */
const encloses = (own: Claim, newer: Claim): boolean =>
  namespaceOf(own.route) === namespaceOf(newer.route) &&
  (!own.isSameHost || own.route.host === newer.route.host) &&
  !isStream(newer) &&
  contains(own.path, newer.path);

/** Row 2. A namespace that shares gives away more specific hosts and paths, but never its very path, which its canaries have too. */
function hasGivenAway(own: Claim, { older, newer }: Pair): boolean {
  if (!isSharedWith(own, older.route)) return false;
  return !own.isSameHost || (older.path.rank >= own.path.rank && newer.path.key !== own.path.key);
}

/** Row 3. The host's first namespace, or the Gateway's, provides the certificate, and must be able to renew it. */
const ownsHost = ({ first, older, newer }: Pair): boolean =>
  [namespaceOf(first.route), older.route.admittedBy].includes(namespaceOf(newer.route));

/** Rows 2 and 4. */
const isStream = ({ route }: Claim): boolean => route.stream !== undefined;

/** Row 5. */
const predateRule = ({ older, newer }: Pair): boolean => wereServedTogether(older.route, newer.route);

/** Row 5. Weights are no condition. A Gateway's route with conditions is no duplicate, but an Ingress's canary is. */
function isDuplicate({ older, newer }: Pair): boolean {
  const hasConditions = ({ route }: Claim): boolean => route.conditions.some(({ type }) => type !== 'chance');
  const isGatewayRoute = newer.route.admittedBy !== undefined;
  return older.path.key === newer.path.key && !hasConditions(older) && !(isGatewayRoute && hasConditions(newer));
}

/** Row 6. An Ingress's `*.example` is the host `+.example`, which HAProxy prefers to a route's `*.example`. */
const hidesWildcard = ({ older, newer }: Pair): boolean =>
  newer.route.host.startsWith('+') && newer.route.host !== older.route.host;

/** Row 7. */
const couldTakeAll = ({ older, newer }: Pair): boolean =>
  older.path.key === newer.path.key || (older.path.isCatchAll && !newer.path.isBelowRoot);

/** Row 11. Narrowing is needed only where HAProxy would otherwise prefer the new route. */
const couldOutrank = (newer: Claim, older: Claim): boolean =>
  mayOverlap(older.path, newer.path) && (!older.isSameHost || newer.path.rank >= older.path.rank);

export type Decision =
  /** `sharingHelps`: the new route would be served if the older route shared its host. */
  | { readonly refusedBy: Claim; readonly sharingHelps: boolean }
  /** `except`: those of `narrowedBy` whose paths HAProxy must exclude from the new route. */
  | { readonly narrowedBy: readonly Claim[]; readonly except: readonly Claim[] };

/** Applies the rule to a new route. `olderClaims`: in the order of their right to the host. */
export function decide(newer: Claim, olderClaims: readonly Claim[]): Decision {
  const enclosing: Claim[] = [];
  const narrowedBy: Claim[] = [];
  for (const older of olderClaims) {
    const pair = { older, newer, isShared: isSharedWith(older, newer.route), first: olderClaims[0]!, enclosing };
    const verdict = verdictOf(pair);
    if (verdict === 'refuse')
      return { refusedBy: older, sharingHelps: verdictOf({ ...pair, isShared: true }) === 'serve' };
    if (verdict === 'narrow') narrowedBy.push(older);
    if (encloses(older, newer)) enclosing.push(older);
  }
  return { narrowedBy, except: narrowedBy.filter((older) => couldOutrank(newer, older)) };
}
