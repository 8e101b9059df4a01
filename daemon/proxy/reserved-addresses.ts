import { networkInterfaces } from 'node:os';
import type { Config } from '../config/config.ts';
import { canonicalIp, IpRange, parseIp } from '../lib/ip.ts';
import { tunnels } from '../netlink/pod-tunnels.ts';
import type { ServicePortRule } from './service-rules.ts';

/** The addresses and ports that the cluster itself needs, and no Service may capture. Ports are written as `6443/TCP`. */
export interface Reserved {
  /** Cluster IPs, the API's and the DNS's among them, are allocated, not chosen. */
  readonly serviceRanges: readonly IpRange[];
  /** Reserved at every address: any may be a node's. */
  readonly nodePorts: readonly string[];
  /** Reserved at the addresses of the servers and of this host. */
  readonly serverPorts: readonly string[];
  /** This node's addresses, and the servers' shared API address. */
  readonly addresses: readonly string[];
}

const hostAddresses = (): string[] =>
  Object.values(networkInterfaces()).flatMap((link) => link?.map(({ address }) => address) ?? []);

/** Returns `rule` without what it may not capture, and tells `refuse` of each. `servers`: the API servers' addresses. */
export function withoutReserved(
  rule: ServicePortRule,
  reserved: Reserved,
  servers: readonly string[],
  refuse: (what: string) => void,
): ServicePortRule {
  const port = `${rule.port}/${rule.protocol}`;
  const isFree = (address: string, external: boolean): boolean => {
    // The node that announces a load balancer's address has it among its own, and that is no conflict.
    const others = (): string[] => (external ? hostAddresses() : []);
    const ip = parseIp(address);
    const taken =
      reserved.nodePorts.includes(port) ||
      (external && ip !== undefined && reserved.serviceRanges.some((range) => range.contains(ip))) ||
      (reserved.serverPorts.includes(port) &&
        [...reserved.addresses, ...servers, ...others()].map(canonicalIp).includes(canonicalIp(address)));
    if (taken) refuse(`${address} port ${port}`);
    return !taken;
  };
  const nodePort = `${rule.nodePort}/${rule.protocol}`;
  const nodePortTaken =
    rule.nodePort !== 0 && [reserved.nodePorts, reserved.serverPorts].some((ports) => ports.includes(nodePort));
  if (nodePortTaken) refuse(`node port ${nodePort}`);
  return {
    ...rule,
    externalIps: rule.externalIps.filter((address) => isFree(address, true)),
    loadBalancerIps: rule.loadBalancerIps.filter((address) => isFree(address, false)),
    nodePort: nodePortTaken ? 0 : rule.nodePort,
  };
}

export function reservedBy(config: Config, nodeIps: readonly string[]): Reserved {
  const tcp = (...ports: number[]): string[] => ports.map((port) => `${port}/TCP`);
  return {
    serviceRanges: config.serviceCidr.split(',').map((cidr) => new IpRange(cidr)),
    nodePorts: [
      ...tcp(config.kubeletPort, config.proxyHealthPort),
      ...Object.values(tunnels).map(({ port }) => `${port}/UDP`),
    ],
    serverPorts: tcp(
      config.apiPort,
      config.apiRelayPort,
      config.storeClientPort,
      config.storePeerPort,
      config.controlPort,
    ),
    addresses: [nodeIps, config.nodeExternalIp, config.apiAddress ?? []].flat(),
  };
}
