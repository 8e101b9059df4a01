import { parseDuration } from '../apimachinery/duration.ts';
import type {
  GatewayListener,
  HeaderModifier,
  PathModifier,
  RouteFilter,
  RouteRule,
} from '../apimachinery/gateway-api.ts';
import { changeableHeader, checked, headerValue, integer, urlText } from '../haproxy/encoding.ts';
import { segmentsOf } from '../haproxy/route-lookup.ts';
import { type Action, type HeaderChange, InvalidValue, type PathMatch, type Template } from '../haproxy/routing.ts';
import { corsOf } from './cors.ts';
import { pathText } from './matches.ts';

export type Filters = Omit<Action, 'to'>;
type Port = Pick<GatewayListener, 'protocol' | 'port'>;

const hostName = (text: string): string => checked(text, /^[a-z\d][a-z\d.-]{0,252}$/, 'hostname');

function headerChanges({ set = [], add = [], remove = [] }: HeaderModifier = {}): HeaderChange[] {
  const change = (operation: HeaderChange['operation'], name: string, value = ''): HeaderChange => ({
    operation,
    name: changeableHeader(name),
    value: headerValue(value),
  });
  return [
    ...remove.map((name) => change('remove', name)),
    ...set.map(({ name, value }) => change('set', name, value)),
    ...add.map(({ name, value }) => change('add', name, value)),
  ];
}

function pathAndQuery(modifier: PathModifier | undefined, match: PathMatch): Template {
  if (modifier === undefined) return [{ variable: 'pathAndQuery' }];
  const written = (text = ''): string =>
    pathText(urlText(text.startsWith('/') ? text : `/${text}`).replace(/[?#]/g, encodeURIComponent));
  if (modifier.type === 'ReplaceFullPath') return [written(modifier.replaceFullPath), { variable: '?query' }];
  if (modifier.type !== 'ReplacePrefixMatch') throw new InvalidValue(`path modifier ${modifier.type} is not supported`);
  if (match.type !== 'prefix') throw new InvalidValue('ReplacePrefixMatch needs a PathPrefix match');
  const prefix = written(modifier.replacePrefixMatch).replace(/\/$/, '');
  return [prefix, { afterSegments: segmentsOf(match.value), orSlash: prefix === '' }, { variable: '?query' }];
}

function redirectOf(
  filter: RouteFilter['requestRedirect'] = {},
  match: PathMatch,
  listener: Port,
): NonNullable<Action['redirect']> {
  const { hostname, path, statusCode: status = 302 } = filter;
  const scheme = checked(filter.scheme ?? listener.protocol.toLowerCase(), /^https?$/, 'scheme');
  const usualPort = scheme === 'https' ? 443 : 80;
  const port = integer(filter.port ?? (filter.scheme === undefined ? listener.port : usualPort), 1, 65_535);
  if (![301, 302, 303, 307, 308].includes(status))
    throw new InvalidValue(`status ${status} is not a supported redirect`);
  const host = hostname === undefined ? ({ variable: 'host' } as const) : hostName(hostname);
  return {
    status,
    location: [`${scheme}://`, host, port === usualPort ? '' : `:${port}`, ...pathAndQuery(path, match)],
  };
}

/** Throws InvalidValue. Of two redirects or rewrites, the later one counts. */
export function filtersOf(filters: readonly RouteFilter[], match: PathMatch, listener: Port): Filters {
  const requestHeaders: HeaderChange[] = [];
  const responseHeaders: HeaderChange[] = [];
  let others: Filters = {};
  for (const filter of filters) {
    if (filter.type === 'RequestHeaderModifier') requestHeaders.push(...headerChanges(filter.requestHeaderModifier));
    else if (filter.type === 'ResponseHeaderModifier')
      responseHeaders.push(...headerChanges(filter.responseHeaderModifier));
    else if (filter.type === 'RequestRedirect')
      others = { ...others, redirect: redirectOf(filter.requestRedirect, match, listener) };
    else if (filter.type === 'CORS') others = { ...others, cors: corsOf(filter.cors) };
    else if (filter.type === 'URLRewrite') {
      const { hostname, path } = filter.urlRewrite ?? {};
      if (hostname !== undefined) requestHeaders.push({ operation: 'set', name: 'host', value: hostName(hostname) });
      if (path !== undefined) others = { ...others, rewrite: { pathAndQuery: pathAndQuery(path, match) } };
    } else throw new InvalidValue(`filters of type ${filter.type} are not supported`);
  }
  return { ...others, requestHeaders, responseHeaders };
}

/** Gateway API allows a subset of Go's durations. */
function durationMs(text: string): number {
  return parseDuration(checked(text, /^(\d{1,5}(h|ms|m|s)){1,4}$/, 'duration'))!;
}

/** A request is sent once, so the shorter timeout decides. */
export function timeoutOf({ timeouts }: RouteRule): Filters {
  const given = [timeouts?.request, timeouts?.backendRequest].flatMap((text) =>
    text === undefined ? [] : durationMs(text),
  );
  if (given.length === 0) return {};
  const shortest = Math.min(...given.filter((ms) => ms > 0));
  const timeoutMs = shortest < 2 ** 31 ? shortest : 0;
  return { responseTimeoutMs: timeoutMs, clientTimeoutMs: timeoutMs };
}

/** A GRPCRoute has no field for timeouts, and gRPC clients set deadlines of their own. Its streams may idle as long as a WebSocket. */
export const grpcTimeouts: Filters = { responseTimeoutMs: 3_600_000, clientTimeoutMs: 3_600_000 };
