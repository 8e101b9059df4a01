/** From the annotations of an Ingress to what HAProxy does with the requests of one of its paths. */
import type { SafeRegex } from '../haproxy/regex.ts';
import type { Action, Affinity, Cors, ExternalAuth, HeaderChange, RateLimit } from '../haproxy/routing.ts';
import type { Settings } from './annotations.ts';
import { parseAuthUrl, template } from './nginx-variables.ts';

export type Filters = Omit<Action, 'to'>;

const set = (name: string, value: unknown): HeaderChange[] =>
  typeof value === 'string' ? [{ operation: 'set', name, value }] : [];

export function sourceRanges(settings: Settings): Filters {
  const allow = settings['allowlist-source-range'] ?? settings['whitelist-source-range'];
  const deny = settings['denylist-source-range'];
  // cert-manager's solvers allow everybody.
  const allowsAll = allow?.includes('0.0.0.0/0') === true && allow.includes('::/0');
  return { ...(allow && !allowsAll && { allow }), ...(deny && { deny }) };
}

/** Throws InvalidValue. */
export function externalAuth(settings: Settings, host: string): ExternalAuth | undefined {
  const { 'auth-url': url, 'auth-signin': signIn, 'auth-signin-redirect-param': parameter = 'rd' } = settings;
  if (url === undefined) return undefined;
  const back = `${signIn?.includes('?') ? '&' : '?'}${parameter}=$scheme://$http_host$escaped_request_uri`;
  const hasBack = signIn?.split(/[?&]/).some((part) => part.startsWith(`${parameter}=`));
  const own = Object.entries({
    ...(settings['auth-method'] && { 'x-original-uri': '$request_uri', 'x-scheme': '$scheme' }),
    'x-auth-request-redirect': settings['auth-request-redirect'],
  }).flatMap(([name, value]) => (value === undefined ? [] : { name, value: template(value) }));
  return {
    ...parseAuthUrl(url, host),
    method: settings['auth-method'] ?? 'GET',
    headers: settings['auth-response-headers'] ?? [],
    requestHeaders: [...own, ...(settings['auth-snippet']?.headers ?? [])],
    ...(signIn !== undefined && { signIn: template(hasBack ? signIn : signIn + back) }),
  };
}

/** nginx lets a burst of several periods' requests through, which is the same rate over a longer window. */
function rateLimit(settings: Settings, scope: string): RateLimit | undefined {
  const { 'limit-connections': concurrent = 0, 'limit-burst-multiplier': burst = 5 } = settings;
  const windows = [
    { requests: (settings['limit-rps'] ?? 0) * burst, seconds: burst },
    { requests: (settings['limit-rpm'] ?? 0) * burst, seconds: 60 * burst },
  ].filter(({ requests }) => requests > 0);
  if (windows.length === 0 && concurrent === 0) return undefined;
  const exempt = settings['limit-allowlist'] ?? settings['limit-whitelist'] ?? [];
  return { scope, windows, exempt, ...(concurrent > 0 && { concurrent }) };
}

function cors(settings: Settings): Cors {
  const { 'cors-allow-origin': origins = 'any' } = settings;
  const usualHeaders =
    'DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization';
  return {
    ...(origins !== 'any' && { origins }),
    headers: [
      ...set('access-control-allow-credentials', settings['cors-allow-credentials'] === false ? undefined : 'true'),
      ...set(
        'access-control-allow-methods',
        settings['cors-allow-methods'] ?? 'GET, PUT, POST, DELETE, PATCH, OPTIONS',
      ),
      ...set('access-control-allow-headers', settings['cors-allow-headers'] ?? usualHeaders),
      ...set('access-control-expose-headers', settings['cors-expose-headers']),
      ...set('access-control-max-age', String(settings['cors-max-age'] ?? 1_728_000)),
    ],
  };
}

function affinity(settings: Settings, path: string): Affinity {
  const sameSite = settings['session-cookie-samesite'];
  const attributes = Object.entries({
    Path: settings['session-cookie-path'] ?? (/^\/[\w./~-]+$/.test(path) ? path.replace(/\/$/, '') : undefined),
    Domain: settings['session-cookie-domain'],
    'Max-Age': settings['session-cookie-max-age'] ?? settings['session-cookie-expires'],
    SameSite: sameSite,
  }).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`));
  if (settings['session-cookie-secure'] || sameSite === 'None') attributes.push('Secure');
  return { cookie: settings['session-cookie-name'] ?? 'INGRESSCOOKIE', attributes };
}

/** The redirect or the rewrite. `regex` is the path's. */
export function destination(settings: Settings, target: string | undefined, regex: SafeRegex | undefined): Filters {
  const { 'temporal-redirect': temporal, 'permanent-redirect': permanent } = settings;
  const redirect = (status: number, url: string): Filters => ({ redirect: { status, location: template(url, regex) } });
  if (temporal !== undefined) return redirect(settings['temporal-redirect-code'] ?? 302, temporal);
  if (permanent !== undefined) return redirect(settings['permanent-redirect-code'] ?? 301, permanent);
  if (target === undefined) return {};
  // As in nginx, the request's query follows unless the target ends in a question mark.
  const query = target.endsWith('?') ? [] : [{ variable: target.includes('?') ? '&query' : '?query' } as const];
  const parts = [...template(target.replace(/\?$/, ''), regex), ...query];
  if (/^(https?|\$scheme):\/\//.test(target)) return { redirect: { status: 302, location: parts } };
  return { rewrite: { pathAndQuery: parts, ...(regex && { from: regex }) } };
}

/** Returns the filters other than access checks and redirects. `scope` names the Ingress. */
export function proxyFilters(settings: Settings, scope: string, path: string): Filters {
  const limit = rateLimit(settings, scope);
  const { 'proxy-body-size': maxBodyBytes = 0, 'proxy-connect-timeout': connect } = settings;
  const silence = Math.max(settings['proxy-read-timeout'] ?? 0, settings['proxy-send-timeout'] ?? 0);
  // One timeout serves both directions, and a short send timeout must not cut the wait for the response.
  const response = settings['proxy-read-timeout'] ?? Math.max(60, silence);
  return {
    ...(limit && { rateLimit: limit }),
    ...(settings['enable-cors'] && { cors: cors(settings) }),
    ...(maxBodyBytes > 0 && { maxBodyBytes }),
    ...(settings['proxy-buffer-size'] && { maxHeaderBytes: settings['proxy-buffer-size'] }),
    ...(settings.affinity && { affinity: affinity(settings, path) }),
    ...(connect !== undefined && { connectTimeoutMs: connect * 1000 }),
    ...(silence > 0 && { responseTimeoutMs: response * 1000, clientTimeoutMs: silence * 1000 }),
    requestHeaders: [
      ...set('host', settings['upstream-vhost']),
      ...set('x-forwarded-prefix', settings['x-forwarded-prefix']),
    ],
  };
}
