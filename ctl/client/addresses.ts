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
  /** compat(0.3.0): The port of the Kubernetes API, which has no control API on servers of 0.3.0 and earlier. */
  readonly isApiPort?: boolean;
}

export const defaultControlPort = 6440;

export function apiAddressOf(url: string): Address {
  const { host, port } = originOf(new URL(url));
  return { host, port, isApiPort: true };
}

const defaultAddresses = (host: string): Address[] => [
  { host, port: defaultControlPort },
  { host, port: defaultApiPort, isApiPort: true },
];

/** Reads `--server`: `host`, `host:port`, the API's URL, or a gRPC target such as `dns:///host:port` or `ipv4:a:port,b:port`. */
export function addressesOfFlag(server: string): Address[] {
  if (server.startsWith('https://') && URL.canParse(server))
    return [apiAddressOf(server), { host: hostOf(server), port: defaultControlPort }];
  const list = /^(?:dns|ipv[46]):\/*(?!\d+$)(.+)$/.exec(server)?.[1]?.split(',') ?? [server];
  return list.flatMap((text) => {
    if (isIP(text) === 6) return defaultAddresses(text);
    const [, host, port] = /^([^\s:/,@]+|\[[^\]]+\])(?::(\d+))?$/.exec(text) ?? [];
    if (host === undefined || Number(port) < 1 || Number(port) > 65535)
      throw new UsageError(`--server ${server}: expected an https:// URL or host[:port], with a port from 1 to 65535`);
    return port === undefined
      ? defaultAddresses(unbracketHost(host))
      : { host: unbracketHost(host), port: Number(port) };
  });
}

/**
 * The hosts of a cluster that are of one address family, in the order to try them. Those of each server go first: an address that
 * the servers share moves with the lead, and what changes the lead could not answer. The API's port follows the control port,
 * which also answers while a server waits for its quorum.
 */
export function addressesOfContext({
  server,
  servers = [],
  controlPort: port = defaultControlPort,
}: Pick<KubeconfigContext, 'server' | 'servers' | 'controlPort'>): Address[] {
  const named = hostOf(server);
  const family = isIP(named);
  const hosts = family === 0 ? [named] : [...new Set([...servers.map(hostOf), named])];
  const apis = [...new Set([...(family === 0 ? [] : servers), server])].map(apiAddressOf);
  return [...hosts.map((host) => ({ host, port })), ...apis].filter(({ host }) => isIP(host) === family);
}
