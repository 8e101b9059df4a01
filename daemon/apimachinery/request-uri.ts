import { goQuoted } from './go-value.ts';

/** The parts of a URL as Go's `net/url` reads them: unlike a browser it mends nothing, and leaves `..` and default ports. */
export interface RequestUri {
  readonly scheme: string;
  /** With its port. */
  readonly host: string;
  /** As written. */
  readonly path: string;
  readonly query: string;
}

const badEscape = (text: string): string | undefined => {
  const found = /%(?![\da-fA-F]{2}).{0,2}/s.exec(text);
  return found === null ? undefined : `invalid URL escape ${goQuoted(found[0])}`;
};

function authorityProblem(user: string, host: string): string | undefined {
  if (host.startsWith('[') && !host.includes(']')) return "missing ']' in host";
  const port = host.startsWith('[')
    ? host.slice(host.lastIndexOf(']') + 1)
    : host.includes(':')
      ? host.slice(host.lastIndexOf(':'))
      : '';
  if (!/^(:\d*)?$/.test(port)) return `invalid port ${goQuoted(port)} after host`;
  const odd = /[ #/?@\\^`{|}]/.exec(host);
  if (odd !== null) return `invalid character ${goQuoted(odd[0])} in host name`;
  return /[^\w\-.:~!$&'()*+,;=%@]/.test(user) ? 'net/url: invalid userinfo' : badEscape(host + user);
}

function read(text: string): RequestUri | string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: no URL may have them
  if (/[\x00-\x1f\x7f]/.test(text)) return 'net/url: invalid control character in URL';
  if (text === '') return 'empty url';
  if (text.startsWith(':')) return 'missing protocol scheme';
  const [, name = '', rest = '', query = ''] = /^(?:([a-z][a-z\d+.-]*):)?([^?]*)(?:\?(.*))?$/is.exec(text)!;
  const scheme = name.toLowerCase();
  if (!rest.startsWith('/'))
    return scheme === '' && text !== '*' ? 'invalid URI for request' : { scheme, host: '', path: '', query };
  const [, authority = '', path = rest] = (scheme === '' ? null : /^\/\/([^/]*)(.*)$/s.exec(rest)) ?? [];
  const at = authority.lastIndexOf('@');
  const host = authority.slice(at + 1);
  return authorityProblem(authority.slice(0, at + 1), host) ?? badEscape(path) ?? { scheme, host, path, query };
}

/** An absolute URL or an absolute path, as `url.ParseRequestURI` takes them; else why it is none, in Go's words. */
export function parseRequestUri(text: string): RequestUri | string {
  const result = read(text);
  return typeof result === 'string' ? `parse ${goQuoted(text)}: ${result}` : result;
}
