/**
 * How the frontend finds a request's backend. Maps, which HAProxy searches as trees and changes without a reload, give the sites of
 * its host and then the best route that has only a path. Routes with conditions or a regular expression are rules, tried in turn,
 * and only for hosts that have any.
 */

import { ambiguousPath, answer, type Backends, countingSuffix, limitedSuffix } from './backend-config.ts';
import { digest, fieldName, hex, hostPattern, integer, socketName, word } from './encoding.ts';
import {
  anyHost,
  type Condition,
  maxPathLength,
  type PathMatch,
  type Route,
  type Routing,
  type Site,
} from './routing.ts';
import { toBarePath } from './script.ts';
import { misdirectionRules } from './server-names.ts';

export interface RouteLookup {
  readonly rules: readonly string[];
  /** Host and port to sites: the host's own, then those that it falls through to, then flags. */
  readonly hosts: ReadonlyMap<string, string>;
  /** The lookup for `*.` hosts, from the longest: the order matters, so a change needs a reload. */
  readonly suffixes: ReadonlyMap<string, string>;
  /** Site and path to rank and backend. The rank of a guarded route starts with `+`. */
  readonly paths: ReadonlyMap<string, string>;
}

const siteId = (site: Site): string => `${hostPattern(site.host)}@${socketName(site)}`;

/** The bytes of a path, as the frontend has them in `txn.path`. A prefix loses its last slash. */
function normalized({ type, value }: { readonly type: string; readonly value: string }): Buffer {
  const path = Buffer.from(value)
    .toString('latin1')
    .replace(/%([\da-f]{2})/gi, (_, byte: string) => String.fromCharCode(Number.parseInt(byte, 16)))
    .replace(/\/+/g, '/');
  return Buffer.from(type === 'prefix' ? path.replace(/\/$/, '') : path, 'latin1');
}

export const segmentsOf = (prefix: string): number =>
  normalized({ type: 'prefix', value: prefix }).toString('latin1').split('/').length - 1;

/** Equal for paths that match the same requests. A request's key ends in `2F.`, so the longest match is the exact one if there is one. */
export const pathKey = (path: PathMatch): string =>
  path.type === 'regex'
    ? path.regex.source
    : `${hex(normalized(path))}${path.partial ? '' : '2F'}${path.type === 'exact' ? '.' : ''}`;

/** The higher rank wins. */
export function pathRank(path: PathMatch): number {
  if (path.type === 'regex') return 2 * integer(path.length, 0, maxPathLength + 1) + 1;
  return path.type === 'exact' ? 9999 : 2 * integer(normalized(path).length, 0, maxPathLength);
}

const rankOf = ({ host, path }: Route): number =>
  (host.startsWith(anyHost) ? host.length : host.startsWith('+') ? 299 : 300) * 10_000 + pathRank(path);

export function conditionAcl(condition: Condition): string {
  if (condition.type === 'chance')
    return `{ rand(${integer(condition.total, 1)}) -m int lt ${integer(condition.weight)} }`;
  if (condition.type === 'method') return `{ method,hex -m str ${hex(fieldName(condition.value))} }`;
  const name = fieldName(condition.name);
  const sample = { header: `req.fhdr(${name})`, query: `urlp(${name}),url_dec(1)`, cookie: `req.cook(${name})` }[
    condition.type
  ];
  const { value } = condition;
  if (typeof value !== 'string') return `{ ${sample} -m reg ${word(value.source)} }`;
  return value === '' ? `{ ${sample} -m len 0 }` : `{ ${sample},hex -m str ${hex(value)} }`;
}

const pathAcl = (path: PathMatch, reading: string): string =>
  path.type === 'regex'
    ? `{ var(txn.${reading}path) -m reg ${word(path.regex.source)} }`
    : `{ var(txn.${reading}key) -m beg ${pathKey(path)} }`;

/** One condition may be in hundreds of routes: one for each host, port and backend. */
const namedAcls = new WeakMap<Condition, { name: string; line: string }>();

/** A line has at most 64 words, so many conditions get names, whose lines are added to `declarations`. */
function conditionAcls({ conditions }: Route, declarations: Set<string>): string[] {
  if (conditions.length <= 4) return conditions.map(conditionAcl);
  return conditions.map((condition) => {
    const named = namedAcls.getOrInsertComputed(condition, () => {
      const acl = conditionAcl(condition).slice(2, -2);
      const name = `c.${digest(acl)}`;
      return { name, line: `acl ${name} ${acl}` };
    });
    declarations.add(named.line);
    return named.name;
  });
}

function scopeAcls(route: Route, declarations: Set<string>): string[] {
  const { within, except, exceptHosts } = route;
  const anyOf = (tests: readonly string[]): string => {
    const name = `any.${digest(tests.join(' '))}`;
    // Lines with the same name are alternatives.
    for (const test of tests) declarations.add(`acl ${name} ${test}`);
    return name;
  };
  const ofPath = (path: PathMatch): string => pathAcl(path, '').slice(2, -2);
  const ofHost = (host: string): string => `var(txn.sites) -m beg |${siteId({ ...route, host })}|`;
  const excluded = [...(except ?? []).map(ofPath), ...(exceptHosts ?? []).map(ofHost)];
  return [...(within ? [anyOf(within.map(ofPath))] : []), ...(excluded.length > 0 ? [`!${anyOf(excluded)}`] : [])];
}

/** With keys of over 2,000 bytes, the site included, a map of HAProxy's returns a shorter match than the longest. */
const maxPathKeyLength = 1600;

/** Whether a map can hold a route. */
const hasOnlyPath = ({ path, conditions, within, except, exceptHosts }: Route): boolean =>
  path.type !== 'regex' &&
  conditions.length === 0 &&
  (within ?? except ?? exceptHosts) === undefined &&
  pathKey(path).length <= maxPathKeyLength;

/** `+.b.c` for `a.b.c` */
export const oneLabelWildcard = (host: string): string => host.replace(/^[^.*]+/, '+');

/** `a.b.c`, `*.b.c`, `*.c`, `*` */
export function withLessSpecific(host: string): string[] {
  const labels = host.split('.');
  const suffixes = labels.slice(1).map((_, index) => `*.${labels.slice(index + 1).join('.')}`);
  return [...new Set([host, ...suffixes, anyHost])];
}

export const isGuarded = ({
  action: { allow, deny, basicAuth, externalAuth, clientAuth, script, to },
}: Pick<Route, 'action'>): boolean =>
  (allow ?? deny ?? basicAuth ?? externalAuth ?? clientAuth) !== undefined ||
  to === 403 ||
  script?.guardsPaths === true;

const hasGuard = '{ var(txn.sites) -m sub |G }';

/** Some backends read `/admin;a=b/x` as `/admin/x`. A guarded route also gets the requests that match it when read so. */
function barePathRules(rounds: number): string[] {
  const ifBare = 'if { var(txn.bare_path) -m found }';
  return [
    `http-request set-var(txn.bare_path) var(txn.path),${toBarePath} if ${hasGuard} { var(txn.path) -m sub ; \\x5c }`,
    `http-request set-var(txn.bare_key) var(txn.bare_path),bytes(0,${maxPathLength + 2}),hex,concat(2F.)`,
    ...Array.from(
      { length: rounds },
      (_, round) =>
        `http-request set-var(txn.bare_found) var(txn.sites),word(${rounds - round},|),concat(:,txn.bare_key),map_beg(paths.map) ${ifBare}`,
    ),
    'http-request set-var(txn.bare_rank) var(txn.bare_found),field(1,|) if { var(txn.bare_found) -m beg + }',
    `http-request set-var(txn.found) var(txn.bare_found) ${ifBare} { var(txn.found),field(1,|),sub(txn.bare_rank) -m int lt 0 }`,
  ];
}

export function routeLookup({ listeners, routes, boundaries }: Routing, backends: Backends): RouteLookup {
  const sites = new Map<string, Site & Pick<Route, 'isBelowWildcard'>>(boundaries.map((site) => [siteId(site), site]));
  const ends = new Set(sites.keys());
  const guarded = new Set<string>();
  const withRules = new Set<string>();
  const paths = new Map<string, string>();
  const declarations = new Set<string>();
  const conditional: { rank: number; rule: string }[] = [];
  for (const route of routes) {
    const id = siteId(route);
    sites.set(id, route);
    if (isGuarded(route)) guarded.add(id);
    const rank = rankOf(route);
    if (hasOnlyPath(route)) {
      const key = `${id}:${pathKey(route.path)}`;
      if (!paths.has(key)) paths.set(key, `${isGuarded(route) ? '+' : ''}${rank}|${backends.nameOf(route)}`);
      continue;
    }
    withRules.add(id);
    const name = backends.nameOf(route);
    const acls = (reading: string): string[] => [
      `{ var(txn.sites) -m sub |${id}| }`,
      pathAcl(route.path, reading),
      `{ var(txn.rank) -m int le ${rank} }`,
      ...scopeAcls(route, declarations),
      ...conditionAcls(route, declarations),
    ];
    const twin = name.endsWith(limitedSuffix) ? '%[var(txn.twin)]' : '';
    for (const reading of isGuarded(route) ? ['', 'bare_'] : [''])
      conditional.push({ rank, rule: `use_backend ${name}${twin} if ${acls(reading).join(' ')}` });
  }

  const hosts = new Map<string, string>();
  const suffixes: [string, string][] = [];
  let rounds = 2;
  for (const [id, site] of sites) {
    const { host } = site;
    const all = (site.isBelowWildcard ? [host, oneLabelWildcard(host)] : withLessSpecific(host))
      .map((other) => `${other}@${socketName(site)}`)
      .filter((other) => sites.has(other));
    const chain = all.slice(0, all.findIndex((other) => ends.has(other)) + 1 || undefined);
    rounds = Math.max(rounds, chain.length);
    const has = (set: ReadonlySet<string>): boolean => chain.some((other) => set.has(other));
    const value = `|${chain.join('|')}|${has(guarded) ? 'G' : ''}${has(withRules) ? 'R' : ''}`;
    if (host.startsWith('*.')) suffixes.push([id.slice(1), value]);
    else hosts.set(id, value);
  }

  const unlessFound = (name: string): string => `unless { var(txn.${name}) -m found }`;
  const rules = [
    'http-request set-var(txn.port) so_name,field(1,.)',
    'http-request set-var(txn.name) req.fhdr(host),field(1,:),lower,rtrim(.),concat(@,txn.port)',
    ...misdirectionRules(listeners, backends.files),
    'http-request set-var(txn.sites) var(txn.name),map_str(hosts.map)',
    `http-request set-var(txn.sites) var(txn.name),regsub(^[^.]+,+),map_str(hosts.map) ${unlessFound('sites')}`,
    `http-request set-var(txn.sites) var(txn.name),map_end(suffixes.map) ${unlessFound('sites')}`,
    `http-request set-var(txn.sites) str(*@),concat(,txn.port),map_str(hosts.map) ${unlessFound('sites')}`,
    'http-request set-var(txn.path) path,url_dec',
    `${answer(400)} if ${hasGuard} !{ var(txn.path) -m found } || ${hasGuard} { var(txn.path) -m reg ${ambiguousPath} }`,
    `http-request set-var(txn.path) path ${unlessFound('path')}`,
    'http-request set-var(txn.path) var(txn.path),regsub(/+,/,g) if { var(txn.path) -m sub // }',
    `http-request set-var(txn.key) var(txn.path),bytes(0,${maxPathLength + 2}),hex,concat(2F.)`,
    ...Array.from(
      { length: rounds },
      (_, round) =>
        `http-request set-var(txn.found) var(txn.sites),word(${round + 1},|),concat(:,txn.key),map_beg(paths.map) ${unlessFound('found')}`,
    ),
    `http-request set-var(txn.found) str(0|not.found) ${unlessFound('found')}`,
    ...(guarded.size > 0 ? barePathRules(rounds) : []),
  ];
  if ([...backends.backends.keys()].some((name) => name.endsWith(limitedSuffix)))
    rules.push(
      `http-request set-var(txn.twin) str(${countingSuffix}) if { req.hdr(transfer-encoding) -m found } || !{ req.hdr(content-length) -m found } !{ method GET HEAD OPTIONS }`,
      `http-request set-var(txn.found) var(txn.found),concat(,txn.twin) if { var(txn.found) -m end ${limitedSuffix} }`,
    );
  const useFound = 'use_backend %[var(txn.found),field(2,|)]';
  if (conditional.length > 0)
    rules.push(
      'http-request set-var(txn.rank) var(txn.found),field(1,|)',
      `${useFound} unless { var(txn.sites) -m end R }`,
      ...declarations,
      ...conditional.sort((a, b) => b.rank - a.rank).map(({ rule }) => rule),
    );
  rules.push(useFound);
  return { rules, hosts, paths, suffixes: new Map(suffixes.sort(([a], [b]) => b.length - a.length)) };
}
