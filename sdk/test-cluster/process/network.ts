import { BlockList, isIPv4 } from 'node:net';
import { type DialTcp, dialTcp } from '../../../daemon/transport/dial.ts';

/** Reserved for benchmarks (RFC 2544). The API refuses loopback addresses as endpoints, so nodes cannot have those. */
const hostCidr = '198.18.0.0/23';
export const loadBalancerPool = '198.18.1.1-198.18.1.254';
export const serverIp = '198.18.0.254';
export const nodeIp = (index: number): string => `198.18.0.${index + 1}`;

/**
 * Keeps the API server from sending anything to the made-up addresses of nodes, pods and Services, which may be real on the host's
 * network. It dials them for logs, metrics, proxies, webhooks and aggregated APIs. An `address:port` of `listeners` is reached at
 * that port of loopback, and every other made-up address is refused.
 */
export function simulatedNetwork(cidrs: readonly string[], listeners: ReadonlySet<string>): DialTcp {
  const simulated = new BlockList();
  for (const [network = '', bits] of [hostCidr, ...cidrs].map((cidr) => cidr.split('/')))
    simulated.addSubnet(network, Number(bits));
  return async ({ host, port }, signal) => {
    if (!isIPv4(host) || !simulated.check(host)) return dialTcp({ host, port }, signal);
    if (listeners.has(`${host}:${port}`)) return dialTcp({ host: '127.0.0.1', port }, signal);
    const message = `connect ECONNREFUSED ${host}:${port}: nothing listens in a simulated cluster`;
    throw Object.assign(new Error(message), { code: 'ECONNREFUSED' });
  };
}
