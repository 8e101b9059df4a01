// HTTP_PROXY, HTTPS_PROXY and NO_PROXY, by the rules of Go's golang.org/x/net/http/httpproxy.
import { unescape as percentDecode } from 'node:querystring';
import { domainToASCII } from 'node:url';
import { unbracketHost } from '../../lib/host-port.ts';
import { type IpNumber, IpRange, isIpv4Mapped, parseCidr, parseIp } from '../../lib/ip.ts';

export interface Origin {
  readonly protocol: 'http' | 'https';
  /** An IPv6 address has no brackets. */
  readonly host: string;
  readonly port: number;
}

export interface HttpProxy extends Origin {
  /** `user:password`. Keep it out of logs and errors. */
  readonly credentials: string | undefined;
}

export function originOf(url: URL): Origin {
  const protocol = url.protocol === 'http:' ? 'http' : 'https';
  return { protocol, host: unbracketHost(url.hostname), port: Number(url.port || (protocol === 'http' ? 80 : 443)) };
}

export const credentialsOf = ({ username, password }: URL): string | undefined =>
  username === '' && password === '' ? undefined : percentDecode(`${username}:${password}`);

const variable = (env: NodeJS.ProcessEnv, name: string): string => env[name] || env[name.toLowerCase()] || '';

/** The proxy variables that `env` sets, by their upper-case names, which take precedence. */
export const proxyVariables = (env: NodeJS.ProcessEnv): Record<string, string> =>
  Object.fromEntries(
    ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'].map((name) => [name, variable(env, name)]).filter(([, value]) => value),
  );

const clusterHosts = new Set<() => readonly string[]>();

/** Adds entries to this process's NO_PROXY until `stop`. `entries` is called for each connection that a proxy could carry. */
export function bypassProxyFor(entries: () => readonly string[]): { stop(): void } {
  clusterHosts.add(entries);
  return { stop: () => void clusterHosts.delete(entries) };
}

/** The proxy variables for a Go program, with the hosts that this process reaches directly. */
export function proxyVariablesForChild(): Record<string, string> {
  const { NO_PROXY = '', ...proxies } = proxyVariables(process.env);
  if (Object.keys(proxies).length === 0) return {};
  return { ...proxies, NO_PROXY: [NO_PROXY, ...[...clusterHosts].flatMap((list) => list())].join(',') };
}

/** Returns the proxy for `origin`, or undefined for a direct connection. Throws if that proxy cannot be used. */
export function proxyFor(origin: Origin, env: NodeJS.ProcessEnv = process.env): HttpProxy | undefined {
  const name = `${origin.protocol.toUpperCase()}_PROXY`;
  const value = variable(env, name);
  const host = asciiName(origin.host.toLowerCase());
  if (value === '' || host === 'localhost') return undefined;
  const entries = ['127.0.0.0/8', '::1', variable(env, 'NO_PROXY'), ...[...clusterHosts].flatMap((list) => list())];
  const ip = addressOf(host);
  const isDirect = entries
    .flatMap((list) => list.split(','))
    .some((entry) => matches(entry.trim().toLowerCase(), ip ?? host, origin.port));
  return isDirect ? undefined : parseProxy(name, value);
}

/** The errors quote nothing of `value`, which may hold a password. */
export function parseProxy(name: string, value: string): HttpProxy {
  const text = value.includes('://') ? value : `http://${value}`;
  if (!/^https?:/i.test(text))
    throw new Error(`${name} must name an http:// or https:// proxy: change it, or add this host to NO_PROXY`);
  const url = URL.canParse(text) ? new URL(text) : undefined;
  // A "/" in a password ends the CA, and the start of the password would pass for a port.
  if (url === undefined || `${url.pathname}${url.search}${url.hash}`.includes('@'))
    throw new Error(`${name} is not a URL such as http://proxy:3128: percent-encode the user and the password`);
  return { ...originOf(url), credentials: credentialsOf(url) };
}

const asciiName = (name: string): string => (/^[ -~]*$/.test(name) ? name : domainToASCII(name) || name);

function addressOf(host: string): IpNumber | undefined {
  const ip = parseIp(host);
  return ip !== undefined && isIpv4Mapped(ip) ? { family: 4, value: ip.value & 0xffff_ffffn } : ip;
}

/** Whether one entry of NO_PROXY covers a name or an address. Names are not resolved. */
function matches(entry: string, target: string | IpNumber, targetPort: number): boolean {
  if (entry === '*') return true;
  if (parseCidr(entry) !== undefined) return typeof target !== 'string' && new IpRange(entry).contains(target);
  const [, host = entry, port = ''] = /^\[(.*)\]:([^:]*)$/.exec(entry) ?? /^([^:]*):([^:]*)$/.exec(entry) ?? [];
  if (host === '' || (port !== '' && port !== String(targetPort))) return false;
  const ip = addressOf(host);
  if (typeof target !== 'string') return ip?.family === target.family && ip.value === target.value;
  const domain = asciiName(host.replace(/^\*?\./, ''));
  return ip === undefined && (target.endsWith(`.${domain}`) || target === asciiName(host));
}
