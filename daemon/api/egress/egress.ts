import { networkInterfaces } from 'node:os';
import type { Duplex } from 'node:stream';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { Node, Service } from '../../apimachinery/types/core-v1.ts';
import { isPrivateIp } from '../../lib/global-unicast.ts';
import { isIpv6, unmappedIp } from '../../lib/ip.ts';
import { routeOfServerName } from '../../lib/tls-server-names.ts';
import { type DialTcp, dialTcp } from '../../transport/dial.ts';
import type { Dialer } from '../../transport/http/dialer.ts';
import { commonNameOf } from '../../transport/tls/subject.ts';
import { dialThrough, type TcpAddress } from '../../transport/tunnel/tunnel.ts';
import type { Registry } from '../registry/registry.ts';
import { cacheKey } from '../registry/stored-object.ts';
import { type Attempt, DialRace } from './dial-race.ts';
import type { NodeTunnels } from './node-tunnels.ts';
import { readyEndpoints } from './service-endpoints.ts';

interface Destination extends TcpAddress {
  /** The node that has the address, or runs the pod that has it. */
  readonly node: string | undefined;
}

/** How many of a Service's endpoints one dial tries. */
const maxEndpoints = 5;

export interface EgressOptions {
  readonly hasPodNetwork: boolean;
  /** The name of this server's own node. Unset: nodes may share this host. */
  readonly nodeName?: string | undefined;
  readonly dial?: DialTcp | undefined;
}

const isOfThisHost = (ip: string): boolean =>
  Object.values(networkInterfaces()).some((link) =>
    link?.some(({ address }) => unmappedIp(address) === unmappedIp(ip)),
  );

/**
 * How this server connects to nodes, pods and Services: directly where that works, else through a node's tunnel. A tunnel
 * is chosen by the name of the node, never by an address, since a node can claim any address in its status.
 */
export class Egress {
  readonly tunnels: NodeTunnels;
  readonly #registry: Registry;
  readonly #hasPodNetwork: boolean;
  readonly #nodeName: string | undefined;
  readonly #dialTcp: DialTcp;
  readonly #races = new Set<DialRace>();

  constructor(registry: Registry, tunnels: NodeTunnels, { hasPodNetwork, nodeName, dial = dialTcp }: EgressOptions) {
    this.#registry = registry;
    this.tunnels = tunnels;
    this.#hasPodNetwork = hasPodNetwork;
    this.#nodeName = nodeName;
    this.#dialTcp = dial;
  }

  /** To an address that a node reports for itself or a pod. Only this server's own node can lead to this host. */
  toNode(node: string | undefined, address: TcpAddress): Dialer {
    if (this.#nodeName === undefined || node === this.#nodeName) return this.#dialer(node, address);
    return this.#dialer(node, address, async (target, signal) => {
      if (isOfThisHost(target.host)) throw new Error(`address not allowed: ${target.host} is this server's`);
      return this.#dialTcp(target, signal);
    });
  }

  /** To a node's kubelet, which gets requests in this server's name, and so must prove that it is that node. */
  toKubelet(node: string, address: TcpAddress): Dialer {
    const check = (host: string, certificate: PeerCertificate): Error | undefined => {
      const name = commonNameOf(certificate.subject) ?? '';
      // The API and the control port have certificates of the same CA, and nodes at different sites can share an address.
      if (name !== `system:node:${node}`) {
        const shown = name.replace(/^system:node:/, 'the node ');
        return new Error(`${shown} answers at ${host}, and ${node} has no tunnel to this server`);
      }
      if (this.tunnels.isRevoked(node, certificate))
        return new Error(`a machine that was removed from the cluster answers at ${host}, and not the node ${node}`);
      return checkServerIdentity(host, certificate);
    };
    return { ...this.#dialer(node, address), key: ` kubelet ${node}`, tls: { checkServerIdentity: check } };
  }

  /** To a port of a cluster IP. Undefined for a Service without one. */
  toService(service: Service, port: number): Dialer | undefined {
    const host = service.spec?.clusterIP || 'None';
    const chosen = service.spec?.ports?.find((one) => one.port === port && (one.protocol ?? 'TCP') === 'TCP');
    if (host === 'None') return undefined;
    if (chosen === undefined) return this.#dialer(undefined, { host, port });
    const dial = async (signal?: AbortSignal): Promise<Duplex> => {
      const endpoints = readyEndpoints(this.#registry, service, chosen)
        .filter((endpoint) => isIpv6(endpoint.host) === isIpv6(host))
        .slice(0, maxEndpoints);
      // No service proxy is there to refuse the connection.
      if (endpoints.length === 0 && !this.#hasPodNetwork)
        throw new Error(`no endpoints available for service "${service.metadata.name}"`);
      return this.#dial({ host, port }, endpoints, this.#dialTcp, signal);
    };
    return { key: '', dial };
  }

  /** The address of the NAT that a node seems to be behind. */
  natAddressOf(node: string): string | undefined {
    const source = this.#foreignSourceOf(node);
    if (!source) return undefined;

    // A node names its server only when it dials a load balancer. A private source is then the load balancer's own.
    const serverName = this.tunnels.of(node)?.socket.servername || '';
    const isBalanced = routeOfServerName(serverName)?.server !== undefined;
    return isBalanced && isPrivateIp(source) ? undefined : source;
  }

  /** The address from which a node's tunnel comes, if that is not the node's own. */
  #foreignSourceOf(node: string): string | undefined {
    const source = this.tunnels.of(node)?.source;
    return source === undefined || this.#addressesOf(node).includes(source) ? undefined : source;
  }

  stop(): void {
    for (const race of this.#races) race.fail(new Error('the server is shutting down'));
  }

  #dialer(node: string | undefined, { host, port }: TcpAddress, direct: DialTcp = this.#dialTcp): Dialer {
    return { key: ` ${node}`, dial: (signal) => this.#dial({ host, port }, [{ node, host, port }], direct, signal) };
  }

  async #dial(
    address: TcpAddress,
    destinations: readonly Destination[],
    direct: DialTcp,
    signal?: AbortSignal,
  ): Promise<Duplex> {
    const race = new DialRace(this.#attempts(address, destinations, direct), signal);
    // After a restart of either side, or the loss of a NAT's mapping, the way opens while the dial waits.
    const unsubscribe = this.tunnels.onOpen((opened) => {
      const attempts = destinations.filter(({ node }) => node === opened).flatMap((one) => this.#tunnelTo(one) ?? []);
      for (const attempt of attempts) race.add(attempt);
    });
    this.#races.add(race);
    return race.winner.finally(() => {
      unsubscribe();
      this.#races.delete(race);
    });
  }

  #attempts(address: TcpAddress, destinations: readonly Destination[], direct: DialTcp): Attempt[] {
    const directlyTo =
      (target: TcpAddress): Attempt =>
      (signal) =>
        direct(target, signal);
    const tunnelled = destinations.flatMap((one) => this.#tunnelTo(one) ?? []);
    const isBehindClusterIp = destinations.some(({ host }) => host !== address.host);
    const hasNoProxy = isBehindClusterIp && !this.#hasPodNetwork;
    if (tunnelled.length === 0) return [...(hasNoProxy ? destinations : []), address].map(directlyTo);
    const isRouted = !hasNoProxy && destinations.every((one) => this.#isRouted(one));
    return isRouted ? [directlyTo(address), ...tunnelled] : tunnelled;
  }

  #tunnelTo(destination: Destination): Attempt | undefined {
    const tunnel = this.tunnels.of(destination.node ?? '');
    return tunnel && ((signal) => dialThrough(tunnel.connection, destination, signal));
  }

  /** False if the address means nothing on this server's network, or another host. */
  #isRouted({ node = '', host }: Destination): boolean {
    return this.#addressesOf(node).includes(host) ? this.#foreignSourceOf(node) === undefined : this.#hasPodNetwork;
  }

  #addressesOf(name: string): string[] {
    const stored = this.#registry.objects.cached(this.#registry.require('', 'v1', 'nodes'), cacheKey('', name));
    return stored === undefined ? [] : internalIpsOf(stored.object as Node);
  }
}
