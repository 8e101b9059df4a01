// The API's port also leads to the join API, the control API and the other servers. A client chooses by TLS server name (SNI).

export type PortService = 'api' | 'join' | 'control';

export interface PortRoute {
  readonly service: PortService;
  /** The `serverLabel` of the wanted server. Undefined: the server that gets the connection. */
  readonly server: string | undefined;
}

export const defaultApiPort = 6443;

/** A server's own IP address as a DNS label. */
export const serverLabel = (ip: string): string => `ip-${ip.replace(/[.:]/g, '-')}`;

/**
 * Returns the SNI name that selects a service, and optionally a server. No real host has a name under `.invalid`, so an
 * ordinary client of the Kubernetes API never sends such a name. No certificate contains these names either.
 */
export const serverNameFor = (service: PortService, serverIp?: string): string =>
  `${serverIp === undefined ? '' : `${serverLabel(serverIp)}.`}${service}.balsa.invalid`;

/** The inverse of `serverNameFor`. Undefined for any other name. */
export function routeOfServerName(name: string): PortRoute | undefined {
  const [, server, service] = /^(?:(ip-[0-9a-f-]+)\.)?(api|join|control)\.balsa\.invalid$/.exec(name) ?? [];
  return service === undefined ? undefined : { service: service as PortService, server };
}
