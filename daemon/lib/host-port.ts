import { isIpv6 } from './ip.ts';

/** A host as it is written before a port or in a URL: an IPv6 address gets brackets. */
export const bracketHost = (host: string): string => (isIpv6(host) ? `[${host}]` : host);

/** `10.0.0.1:443`, `example.com:443` or `[fd00::1]:443`. */
export const hostPort = (host: string, port: number | string): string => `${bracketHost(host)}:${port}`;

export const httpsUrl = (host: string, port: number): string => `https://${hostPort(host, port)}`;

/** The inverse of `bracketHost`. Sockets take an IPv6 address without the brackets that `URL.hostname` keeps. */
export const unbracketHost = (host: string): string => host.replace(/^\[|\]$/g, '');

/** The host of a URL; an IPv6 address without its brackets. */
export const hostOf = (url: string): string => unbracketHost(new URL(url).hostname);

/** Whether listening on `host` means on all addresses. */
export const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';
