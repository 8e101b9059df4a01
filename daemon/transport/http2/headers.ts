// RFC 9113, section 8: which fields make a message. Requests are passed on to servers of HTTP/1.1, where a line break in a value,
// or a length that is not true, would begin another request.

const repeated = Symbol('repeated');

/** Header fields by lower-case name; those that came several times are joined. */
export interface Headers {
  readonly [name: string]: string | undefined;
  readonly [repeated]?: ReadonlyMap<string, readonly string[]>;
}

export interface Field {
  readonly name: string;
  readonly value: string;
  /** Whether a message may have it. */
  readonly isAllowed: boolean;
}

const fieldName = /^(?:[a-z0-9!#$%&'*+.^_`|~-]+|:(?:method|scheme|authority|path|status))$/;
const fieldValue = /^[\t\x20-\x7e\x80-\xff]*$/;
const never = /(?!)/;

/** The values of fields that may not have any. */
const valueForms: ReadonlyMap<string, RegExp> = new Map([
  [':method', /^[\w!#$%&'*+.^`|~-]+$/],
  [':path', /^(?:\/[\x21-\x7e\x80-\xff]*|\*)$/],
  [':scheme', /^[a-zA-Z][a-zA-Z0-9+.-]*$/],
  ['content-length', /^\d{1,15}$/],
  ['te', /^trailers$/i],
  ['connection', never],
  ['keep-alive', never],
  ['proxy-connection', never],
  ['transfer-encoding', never],
  ['upgrade', never],
]);

/** These headers have a single value. If one is repeated the first counts, as in HTTP/1.1. */
const singletons: ReadonlySet<string> = new Set(['authorization', 'content-type', 'host', 'user-agent']);

export function field(name: string, value: string): Field {
  return {
    name,
    value,
    isAllowed: valueForms.get(name)?.test(value) ?? (fieldName.test(name) && fieldValue.test(value)),
  };
}

/** Lends no names. V8 makes a hash table of an object that has no prototype at all, which is slower to fill. */
const bare: object = Object.create(null);

/** Returns undefined if the headers are malformed. */
export function headersOf(fields: readonly Field[]): Headers | undefined {
  const headers: { [name: string]: string; [repeated]?: Map<string, string[]> } = Object.create(bare);
  let mayBePseudo = true;
  for (const { name, value, isAllowed } of fields) {
    const isPseudo = name[0] === ':';
    if (!isAllowed || (isPseudo && !mayBePseudo)) return undefined;
    mayBePseudo = isPseudo;
    const before = headers[name];
    if (before === undefined) {
      headers[name] = value;
      continue;
    }
    if (isPseudo || name === 'content-length') return undefined;
    headers[repeated] ??= new Map();
    const values = headers[repeated].get(name) ?? [before];
    values.push(value);
    headers[repeated].set(name, values);
    if (!singletons.has(name)) headers[name] = `${before}${name === 'cookie' ? ';' : ','} ${value}`;
  }
  return headers;
}

/** Each value as it came: a comma within one does not make it two. */
export function valuesOf(headers: Headers, name: string): readonly string[] {
  const value = headers[name];
  return value === undefined ? [] : (headers[repeated]?.get(name) ?? [value]);
}

/** CONNECT, which has no path, is not served. */
export function isRequest(headers: Headers): boolean {
  const { ':method': method, ':scheme': scheme, ':path': path, ':status': status } = headers;
  if (method === undefined || scheme === undefined || path === undefined || status !== undefined) return false;
  return method !== 'CONNECT' && (path !== '*' || method === 'OPTIONS');
}

export function areTrailers(headers: Headers): boolean {
  return !Object.keys(headers).some((name) => name[0] === ':');
}
