/**
 * The only ways from users' text into HAProxy's configuration. Text is encoded so that no parser of HAProxy sees syntax in it. Names
 * and numbers, which cannot be encoded, are checked: these functions throw InvalidValue.
 */
import { createHash } from 'node:crypto';
import { bytesToNumber, formatIp, parsePrefix } from '../lib/ip.ts';
import { hopsHeader } from './loops.ts';
import { InvalidValue, type Socket, type Template, type TemplatePart, type Variable } from './routing.ts';

/** One word of a configuration line, whatever it holds. */
export const word = (text: string): string =>
  Buffer.from(text)
    .toString('latin1')
    .replace(/[^\w%()*+,./:=?@[\]^|!&-]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);

/** As HAProxy's converter `hex` writes it. */
export const hex = (text: string | Buffer): string => Buffer.from(text).toString('hex').toUpperCase();

export const digest = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 20);

/** Returns the name of the file with this content, and adds it to `files`. */
export function pemFile(pem: string, files?: Map<string, string>): string {
  const name = `${digest(pem)}.pem`;
  files?.set(name, pem);
  return name;
}

export const socketName = ({ port, address }: Socket): string =>
  `${integer(port, 1, 65_535)}${address ? `_${checked(address, /^[\da-f:.]+$/, 'address').replace(/[:.]/g, '-')}` : ''}`;

export const hostPattern = (host: string): string => checked(host, /^(\*|([*+]\.)?[a-z\d][a-z\d.-]{0,252})$/, 'host');

export function checked(text: string, syntax: RegExp, what: string): string {
  if (typeof text === 'string' && syntax.test(text)) return text;
  throw new InvalidValue(`${JSON.stringify(text)} is not a supported ${what}`);
}

/** The name of a header, a cookie or a query parameter. */
export const fieldName = (text: string): string => checked(text, /^\w[\w.~-]{0,255}$/, 'name');

/** The name of a header that a route may change. Those that frame a message would let it corrupt the connection. */
export function changeableHeader(name: string): string {
  if (/^(content-length|transfer-encoding)$/i.test(name) || name.toLowerCase().replaceAll('_', '-') === hopsHeader)
    throw new InvalidValue(`the header ${name} cannot be changed`);
  return fieldName(name);
}

export const headerValue = (text: string): string => checked(text, /^(?:\t|\P{Cc}){0,4096}$/u, 'header value');

export function integer(value: number, min = 0, max = 2 ** 31 - 1): number {
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new InvalidValue(`${JSON.stringify(value)} is not a whole number from ${min} to ${max}`);
}

/** An address or a CIDR, as a canonical CIDR. */
export function cidr(text: string): string {
  const prefix = /^[\da-f:.]+(\/\d+)?$/i.test(text) ? parsePrefix(text) : undefined;
  if (prefix === undefined) throw new InvalidValue(`${JSON.stringify(text)} is not an IP address or a CIDR`);
  const family = prefix.first.length === 4 ? 4 : 6;
  return `${formatIp({ family, value: bytesToNumber(prefix.first) })}/${prefix.length}`;
}

/** Percent-encodes what a URL cannot hold. */
export const urlText = (text: string): string => text.replace(/[^!-~]+/g, (run) => hex(run).replace(/../g, '%$&'));

/** Single quotes keep a converter's arguments whole. No regular expression here has one. */
const regsub = (regex: string, replacement: string): string => `regsub('${regex}','${replacement}')`;

const variables: Readonly<Record<Variable, string>> = {
  scheme: 'var(txn.scheme)',
  method: 'method',
  client: 'var(txn.client)',
  host: `req.fhdr(host),${regsub(':\\d*$', '')},lower,rtrim(.)`,
  hostAndPort: 'req.fhdr(host)',
  ':hostPort': `req.fhdr(host),${regsub('^[^:]*(:\\d+)?.*', '\\1')}`,
  path: 'path',
  pathAndQuery: 'pathq',
  escapedPathAndQuery: 'pathq,url_enc',
  query: 'query',
  port: 'dst_port',
  requestId: 'uuid,regsub(-,,g)',
  user: `http_auth_user,${regsub('[^!-~][\\s\\S]*', '?')}`,
  '?': `query,${regsub('.+', '?')}`,
  '?query': `query,${regsub('^', '?')}`,
  '&query': `query,${regsub('^', '&')}`,
};

const fieldSamples = { header: 'req.fhdr', cookie: 'req.cook', query: 'urlp' };

export const localVariable = (local: string): string => `txn.l_${hex(local)}`;

/** Any text, in HAProxy's log format. */
export const literal = (text: string): string =>
  /^[\w./:=?&-]*$/.test(text) ? text : `%[str(${Buffer.from(text).toString('base64')}),b64dec]`;

function formatPart(part: TemplatePart): string {
  if (typeof part === 'string') return literal(/^[\w./:=?&-]*$/.test(part) ? part : headerValue(part));
  if ('variable' in part) return `%[${variables[part.variable]}]`;
  if ('local' in part) return `%[var(${localVariable(part.local)})]`;
  if ('field' in part) return `%[${fieldSamples[part.field]}(${fieldName(part.name)})]`;
  if ('group' in part) {
    const subject = part.of === undefined ? 'path' : `var(${localVariable(part.of)})`;
    return `%[${subject},${regsub(`${part.regex.source}.*`, `\\${integer(part.group, 1, 9)}`)}]`;
  }
  // Segments are counted as the path was matched: decoded, and without empty ones.
  const segments = `^(?:(?:/|%2[fF])++(?:(?!%2[fF])[^/])++){${integer(part.afterSegments)}}`;
  return `%[path,${regsub(segments, '')}${part.orSlash ? `,${regsub('^/?', '/')}` : ''}]`;
}

/** Each reference to a group repeats the whole expression. */
const maxFormatLength = 128 * 1024;

/** A template as one word in HAProxy's log format. */
export function format(template: Template): string {
  let text = '';
  for (const part of template) {
    text += formatPart(part);
    if (text.length > maxFormatLength)
      throw new InvalidValue('a rewrite, redirect or header is too long: use fewer references such as $1');
  }
  return word(text) || '%[str()]';
}
