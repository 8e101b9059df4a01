import { externalAddressesOf } from '../../apimachinery/balsa/server-addresses.ts';
import { balancedTls, balancedUrl, isBalanced } from '../../lib/balanced-url.ts';
import { hostOf, httpsUrl } from '../../lib/host-port.ts';
import { pollUntil } from '../../lib/retry.ts';
import { dialTls } from '../../transport/dial.ts';
import { controlServerName } from '../../transport/grpc/channel-options.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';
import { commonNameOf } from '../../transport/tls/subject.ts';

export interface AdvertisedServers {
  readonly apiServers: readonly string[];
  /** The value of `externalAddressesAnnotation`. */
  readonly externalAddresses: string;
}

/** TCP and TLS take a round trip each, of up to a second. */
const probeTimeoutMs = 3500;
const joinProbes = 5;
const joinProbeIntervalMs = 100;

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
 * its external ones. A server with one address is not probed, nor is one that `isReached`. A load balancer in use stays in use.
 */
export function reachableServers(
  { apiServers, externalAddresses }: AdvertisedServers,
  inUse: readonly string[],
  ca: string,
  signal?: AbortSignal,
  isReached: (server: string) => boolean = () => false,
): Promise<string[]> {
  const balancer = inUse.find(isBalanced);
  const choose = async (server: string): Promise<string> => {
    const { host, port } = originOf(new URL(server));
    if (balancer !== undefined) return balancedUrl(balancer, host);
    const all = [host, ...externalAddressesOf(host, externalAddresses)];
    if (all.length === 1) return server;
    const hosts = [...new Set([...inUse.map(hostOf).filter((used) => all.includes(used)), ...all])];
    for (const each of hosts)
      if (isReached(httpsUrl(each, port)) || (await answers(each, port, ca, signal))) return httpsUrl(each, port);
    return httpsUrl(hosts[0]!, port);
  };
  return Promise.all(apiServers.map(choose));
}

/** Resolves at the first answer. */
function anyAnswers(servers: readonly string[], ca: string): Promise<boolean> {
  const probes = servers.map(async (server) => {
    const { host, port } = originOf(new URL(server));
    const socket = await dialTls({ host, port, ca, ...balancedTls(server) }, probeTimeoutMs);
    // The control port's certificate has the server's address too.
    const isControlPort = commonNameOf(socket.getPeerCertificate().subject) === controlServerName;
    socket.destroySoon();
    if (isControlPort) throw new Error(`${server} is not the API`);
  });
  return Promise.any(probes).then(
    () => true,
    () => false,
  );
}

/**
 * As `reachableServers`, and decides whether to go through a load balancer: the one at `joinUrl`, or the one in use. It is used
 * only if no server answers directly.
 */
export async function chooseServerUrls(
  advertised: AdvertisedServers,
  inUse: readonly string[],
  ca: string,
  joinUrl: string | undefined,
): Promise<string[]> {
  const direct = await reachableServers(
    advertised,
    inUse.filter((url) => !isBalanced(url)),
    ca,
  );
  const through = (balancer: string): string[] =>
    advertised.apiServers.map((url) => balancedUrl(balancer, hostOf(url)));
  // First, so that an outage that ends between the two probes does not look like a firewall.
  const isBalancer = joinUrl !== undefined && !direct.includes(joinUrl) && (await anyAnswers(through(joinUrl), ca));
  const balancer = isBalancer ? joinUrl : inUse.find(isBalanced);
  return balancer === undefined || (await anyAnswers(direct, ca)) ? direct : through(balancer);
}

/** Throws if an agent joins through an address that the servers do not advertise, and reaches none that they do. */
export async function requireReachableServer(servers: readonly string[], joinedAt: string, ca: string): Promise<void> {
  const isSameHost = joinedAt === '127.0.0.1';
  if (isSameHost || servers.map(hostOf).includes(joinedAt)) return;
  if (await pollUntil(() => anyAnswers(servers, ca), { intervalMs: joinProbeIntervalMs, maxAttempts: joinProbes }))
    return;
  throw new Error(
    `the cluster advertises its API at ${servers.join(', ')}, which does not answer from here: open that port, or restart the server with an address that this node reaches as --node-ip (behind NAT, as --node-external-ip)`,
  );
}
