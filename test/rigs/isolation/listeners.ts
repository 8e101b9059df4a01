// Finds a node's TCP listeners in its kernel's table, so that a new one is tried without being listed here.
import { defaultApiPort, type PortService, serverNameFor } from '../../../daemon/lib/tls-server-names.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { Cluster } from './cluster.ts';

/** A port, and what a client asks for there. */
export interface Endpoint {
  /** For findings. It has no address, which differs from run to run. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  readonly service?: PortService;
  readonly servername?: string;
}

export interface Listener extends Endpoint {
  readonly node: TestNode;
}

const services = ['api', 'join', 'control'] as const;

/** Returns the ports that other hosts can reach at the node's address. */
async function openPortsOf({ namespace }: TestNode): Promise<number[]> {
  const table = await namespace.exec(['ss', '--no-header', '--listening', '--tcp', '--numeric']);
  const reachable = ['*', '0.0.0.0', '[::]', namespace.address, `[::ffff:${namespace.address}]`];
  const ports = [...table.matchAll(/(\S+):(\d+)\s/g)]
    .filter(([, address]) => reachable.includes(address))
    .map(([, , port]) => Number(port));
  return [...new Set(ports)].sort((a, b) => a - b);
}

/**
 * The first server has both roles, so of the other nodes only the ports that it lacks are returned. The API's port
 * comes once for each of its services, and once more as the second server's way to the first.
 */
export async function findListeners(cluster: Cluster): Promise<Listener[]> {
  const listeners: Listener[] = [];
  for (const node of [cluster.server, cluster.secondServer, cluster.agent])
    for (const port of await openPortsOf(node)) {
      if (listeners.some((known) => known.port === port)) continue;

      if (port !== defaultApiPort) listeners.push({ name: `port ${port}`, node, host: node.namespace.address, port });
      else for (const service of services) listeners.push({ ...waysTo(cluster, service).direct, node });
    }
  if (listeners.length === 0) throw new Error('ss shows no listener');
  return [...listeners, { ...waysTo(cluster, 'api').forwarded, node: cluster.secondServer }];
}

/** The ways to a service of the API's port. */
export function waysTo({ server, secondServer, balancerAddress }: Cluster, service: PortService) {
  const [first, second] = [server.namespace.address, secondServer.namespace.address];
  const way = (how: string, host: string, wantedServer?: string): Endpoint => ({
    name: `port ${defaultApiPort} (${service}${how})`,
    host,
    port: defaultApiPort,
    service,
    servername: serverNameFor(service, wantedServer),
  });
  return {
    direct: way('', first),
    second: way(', on the second server', second),
    forwarded: way(', forwarded by a server', second, first),
    balanced: way(', through the load balancer', balancerAddress),
  };
}

export const allWays = (cluster: Cluster): Endpoint[] =>
  services.flatMap((service) => Object.values(waysTo(cluster, service)));
