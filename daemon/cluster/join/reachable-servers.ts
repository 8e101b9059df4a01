import { externalAddressesOf } from '../../apimachinery/server-addresses.ts';
import { hostOf, httpsUrl } from '../../lib/host-port.ts';
import { dialTls } from '../../transport/dial.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';

export interface AdvertisedServers {
  readonly apiServers: readonly string[];
  /** The value of `externalAddressesAnnotation`. */
  readonly externalAddresses: string;
}

const probeTimeoutMs = 2000;

/** With a handshake: at this node's site, a server's private address can be another host's. */
const answers = (host: string, port: number, ca: string, signal: AbortSignal | undefined): Promise<boolean> =>
  dialTls({ host, port, ca }, probeTimeoutMs, signal).then(
    (socket) => {
      socket.destroySoon();
      return true;
    },
    () => false,
  );

/**
 * One URL for each server, in the same order: the one in use while it answers, else the first that does of its own address and
 * its external ones. A server with one address is not probed.
 */
export function reachableServers(
  { apiServers, externalAddresses }: AdvertisedServers,
  inUse: readonly string[],
  ca: string,
  signal?: AbortSignal,
): Promise<string[]> {
  const choose = async (server: string): Promise<string> => {
    const { host, port } = originOf(new URL(server));
    const all = [host, ...externalAddressesOf(host, externalAddresses)];
    if (all.length === 1) return server;
    const hosts = [...new Set([...inUse.map(hostOf).filter((used) => all.includes(used)), ...all])];
    for (const each of hosts) if (await answers(each, port, ca, signal)) return httpsUrl(each, port);
    return httpsUrl(hosts[0]!, port);
  };
  return Promise.all(apiServers.map(choose));
}
