import { BlockList, isIPv4, Socket } from 'node:net';

/** Reserved for benchmarks (RFC 2544). The API refuses loopback addresses as endpoints, so nodes cannot have those. */
const hostCidr = '198.18.0.0/23';
export const loadBalancerPool = '198.18.1.1-198.18.1.254';
export const serverIp = '198.18.0.254';
export const nodeIp = (index: number): string => `198.18.0.${index + 1}`;

/**
 * Keeps this process from sending anything to the made-up addresses of nodes, pods and Services, which may be real on the host's
 * network. The API server dials them for logs, metrics, proxies, webhooks and aggregated APIs. What `listeners` has, as
 * `address:port`, is reached at that port of loopback; every other connection is refused.
 */
export function confineNetwork(cidrs: readonly string[], listeners: ReadonlySet<string>): void {
  const simulated = new BlockList();
  for (const [network = '', bits] of [hostCidr, ...cidrs].map((cidr) => cidr.split('/')))
    simulated.addSubnet(network, Number(bits));
  const { connect } = Socket.prototype;
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    // `net.connect` passes its arguments in one array.
    const [options, ...rest] = (Array.isArray(args[0]) ? args[0] : args) as [{ host?: string; port?: number }];
    const { host = '', port } = options;
    if (!isIPv4(host) || !simulated.check(host)) return Reflect.apply(connect, this, args);
    if (listeners.has(`${host}:${port}`))
      return Reflect.apply(connect, this, [{ ...options, host: '127.0.0.1' }, ...rest]);
    const refused = Object.assign(
      new Error(`connect ECONNREFUSED ${host}:${port}: nothing listens in a simulated cluster`),
      { code: 'ECONNREFUSED' },
    );
    // A lookup that fails takes the same way as any failure to connect.
    const lookup = (_name: string, _options: object, done: (error: Error) => void) => setImmediate(done, refused);
    return Reflect.apply(connect, this, [{ ...options, host: 'simulated.invalid', lookup }, ...rest]);
  };
}
