import { checked, integer, urlText } from '../haproxy/encoding.ts';
import type { SafeRegex } from '../haproxy/regex.ts';
import { type ExternalAuth, InvalidValue, type Template, type Variable } from '../haproxy/routing.ts';
import { externalUpstream } from '../haproxy/upstreams.ts';
import { own } from '../lib/own-keys.ts';

const variables: Readonly<Record<string, Variable>> = {
  scheme: 'scheme',
  pass_access_scheme: 'scheme',
  host: 'host',
  http_host: 'hostAndPort',
  best_http_host: 'hostAndPort',
  uri: 'path',
  request_uri: 'pathAndQuery',
  escaped_request_uri: 'escapedPathAndQuery',
  args: 'query',
  query_string: 'query',
  request_method: 'method',
  remote_addr: 'client',
  proxy_add_x_forwarded_for: 'client',
  remote_user: 'user',
  is_args: '?',
  server_port: 'port',
  pass_port: 'port',
  req_id: 'requestId',
  request_id: 'requestId',
};

const fields = { http: 'header', cookie: 'cookie', arg: 'query' } as const;

/** The part of the request that a variable of nginx stands for. */
export function requestVariable(name: string): Template | undefined {
  const variable = own(variables, name);
  if (variable !== undefined) return [{ variable }];
  const [, kind = '', rest = ''] = /^([a-z]+)_([a-z\d]\w{0,63})$/i.exec(name) ?? [];
  const field = own(fields, kind);
  return field && [{ field, name: field === 'header' ? rest.replaceAll('_', '-') : rest }];
}

/** Parses text with nginx's variables. Throws InvalidValue for one that `resolve` does not know. */
export function substitute(text: string, resolve: (name: string) => Template | undefined): Template {
  return text.split(/\$(\d|\{\w+\}|\w*)/).flatMap((part, index): Template => {
    if (index % 2 === 0) return part === '' ? [] : [part];
    const name = part.replace(/[{}]/g, '');
    // nginx ignores the case of variables, but HAProxy not that of cookies and parameters.
    const value = resolve(/^(cookie|arg)_/.test(name) ? name : name.toLowerCase());
    if (value === undefined) throw new InvalidValue(`the variable $${name} is not supported`);
    return value;
  });
}

/** `$1` to `$9` are the groups of `regex`, and empty where it has none. */
export const template = (text: string, regex?: SafeRegex): Template =>
  substitute(text, (name) => {
    if (!/^[1-9]$/.test(name)) return requestVariable(name);
    return regex && Number(name) <= regex.groups ? [{ group: Number(name), regex }] : [];
  });

export function checkVariables(text: string): string {
  template(text);
  return text;
}

/** `$host` stands for the rule's `host` and not the request's: a client must not choose who authenticates it. */
export function parseAuthUrl(
  url: string,
  host: string,
): Pick<ExternalAuth, 'upstream' | 'hostHeader' | 'pathAndQuery'> {
  const [, scheme, authority = '', rest = ''] = /^(https?):\/\/([^/?]*)(.{0,2000})$/.exec(url) ?? [];
  if (scheme === undefined) throw new InvalidValue(`${JSON.stringify(url)} is not an http or https URL`);
  const hostHeader = authority.replace(/^\$(best_)?(http_)?host\b/, () => {
    if (!/^[a-z\d]/.test(host)) throw new InvalidValue('$host in auth-url needs a rule whose host is one name');
    return host;
  });
  checked(hostHeader, /^(?!.*\.\.)([a-z\d][\w.-]{0,252}|\[[\da-f:]+\])(:\d+)?$/i, 'host');
  const [, name = '', port = scheme === 'https' ? 443 : 80] = /^\[?(.*?)\]?(?::(\d+))?$/.exec(hostHeader) ?? [];
  return {
    upstream: externalUpstream(name, integer(Number(port), 1, 65_535), scheme === 'https' ? 'https' : 'http'),
    hostHeader: hostHeader.replace(/:\d+$/, ''),
    pathAndQuery: template(urlText(rest.startsWith('/') ? rest : `/${rest}`)),
  };
}
