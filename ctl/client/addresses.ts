// The addresses of the control API, from --server or from a kubeconfig.
import { isIP } from 'node:net';
import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { hostOf, unbracketHost } from '../../daemon/lib/host-port.ts';
import { defaultApiPort } from '../../daemon/lib/tls-server-names.ts';
import { originOf } from '../../daemon/transport/http/proxy-environment.ts';
import { UsageError } from '../command-line/usage-error.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
  /** Absent if the user has named the port. */
  readonly controlPort?: number | undefined;
}

const defaultControlPort = 6440;

export function apiAddressOf(url: string, controlPort = defaultControlPort): Address {
  const { host, port } = originOf(new URL(url));
  return { host, port, controlPort };
}

const defaultAddress = (host: string): Address => ({ host, port: defaultApiPort, controlPort: defaultControlPort });

/** A test cluster answers only at its control port, and so does a server of 0.6.0 while it waits for a quorum. */
export const withControlPorts = (addresses: readonly Address[]): Address[] => [
  ...addresses,
  ...addresses.flatMap(({ host, controlPort: port }) => (port === undefined ? [] : { host, port })),
];

/** Reads `--server`: `host`, `host:port`, the API's URL, or a gRPC target such as `dns:///host:port` or `ipv4:a:port,b:port`. */
export function addressesOfFlag(server: string): Address[] {
  if (server.startsWith('https://') && URL.canParse(server)) return [apiAddressOf(server)];
  const list = /^(?:dns|ipv[46]):\/*(?!\d+$)(.+)$/.exec(server)?.[1]?.split(',') ?? [server];
  return list.map((text) => {
    if (isIP(text) === 6) return defaultAddress(text);
    const [, host, port] = /^([^\s:/,@]+|\[[^\]]+\])(?::(\d+))?$/.exec(text) ?? [];
    if (host === undefined || Number(port) < 1 || Number(port) > 65535)
      throw new UsageError(`--server ${server}: expected an https:// URL or host[:port], with a port from 1 to 65535`);
    return port === undefined ? defaultAddress(unbracketHost(host)) : { host: unbracketHost(host), port: Number(port) };
  });
}

/**
 * The hosts of a cluster that are of one address family, in the order to try them. Those of each server go first: an address that
 * the servers share moves with the lead, and what changes the lead could not answer.
 */
export function addressesOfContext({
  server,
  servers = [],
  controlPort,
}: Pick<KubeconfigContext, 'server' | 'servers' | 'controlPort'>): Address[] {
  const family = isIP(hostOf(server));
  const urls = new Set([...(family === 0 ? [] : servers), server]);
  return [...urls].map((url) => apiAddressOf(url, controlPort)).filter(({ host }) => isIP(host) === family);
}
