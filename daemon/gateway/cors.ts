import type { RouteFilter } from '../apimachinery/gateway-api.ts';
import { checked, headerValue, integer } from '../haproxy/encoding.ts';
import { safeRegex } from '../haproxy/regex.ts';
import type { Cors, HeaderChange, Template } from '../haproxy/routing.ts';

/** Browsers leave a scheme's usual port out of `Origin`. */
function originPattern(origin: string): string {
  if (origin === '*') return '.+';
  return checked(origin, /^https?:\/\/(\*|(\*\.)?[a-z\d.-]+)(:\d{1,5})?$/i, 'origin')
    .replace(origin.startsWith('https') ? /:443$/ : /:80$/, '')
    .replaceAll('.', '\\.')
    .replace('*', '[\\w.-]+');
}

/** A wildcard repeats what the browser asks for, since `*` does not count for a request with credentials. */
const allowed = (list: readonly string[], asked: string): Template =>
  list.includes('*') ? [{ field: 'header', name: `access-control-request-${asked}` }] : [headerValue(list.join(', '))];

/** Throws InvalidValue. */
export function corsOf(filter: RouteFilter['cors'] = {}): Cors {
  const { allowOrigins = [], allowMethods = [], allowHeaders = [], exposeHeaders = [], maxAge = 5 } = filter;
  const headers = {
    'allow-credentials': filter.allowCredentials ? 'true' : '',
    'expose-headers': headerValue(exposeHeaders.join(', ')),
  };
  return {
    origins: safeRegex(allowOrigins.map(originPattern).join('|'), 'whole', true),
    headers: Object.entries(headers)
      .filter(([, value]) => value)
      .map(([name, value]): HeaderChange => ({ operation: 'set', name: `access-control-${name}`, value })),
    preflight: [
      { name: 'access-control-allow-methods', value: allowed(allowMethods, 'method') },
      { name: 'access-control-allow-headers', value: allowed(allowHeaders, 'headers') },
      { name: 'access-control-max-age', value: [String(integer(maxAge))] },
    ].filter(({ value }) => value[0] !== ''),
  };
}
