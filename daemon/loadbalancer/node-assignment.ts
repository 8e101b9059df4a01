// Which nodes' addresses each LoadBalancer Service gets, when there is no pool. Pure.

import { findCondition } from '../apimachinery/conditions.ts';
import { externalIpsOf, internalIpsOf, publicIpsOf } from '../apimachinery/node-addresses.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Node, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { canonicalIp, isIpv6 } from '../lib/ip.ts';
import { own } from '../lib/own-keys.ts';
import { reachableOrAll } from '../node-loss/rules/endpoint-reachability.ts';
import { isSuspectedDown } from '../node-loss/rules/node-loss.ts';
import { candidatesFor, eligibleNodes } from './announcing-node.ts';
import { asksForAwsController } from './aws-services.ts';
import { poolClass, wantsAddress } from './load-balancer-class.ts';
import {
  conditionType,
  hasForeignAddress,
  hasForeignStatus,
  isClassless,
  portKey,
  portStatesOf,
  portsOf,
} from './node-balancing.ts';

export interface ClusterView {
  readonly services: readonly Service[];
  readonly nodes: readonly Node[];
  /** Only Balsa's own service proxy serves a node's addresses. */
  readonly lacksProxy?: boolean;
  /** A Service's label `lbpool` chooses its nodes. */
  readonly hasNodePools?: boolean;
  slicesOf(service: Service): readonly EndpointSlice[];
  /** Returns a pod that has this port, such as `80/TCP`, as a hostPort on the node. */
  hostPortUser(nodeName: string, port: string): string | undefined;
  /** Evidence of another load balancer that concerns this Service, besides the addresses of others. */
  otherLoadBalancer(service: Service): string | undefined;
}

export interface Assignment {
  readonly addresses: readonly string[];
  readonly reason: 'Served' | 'Waiting' | 'HostPortConflict' | 'PortConflict' | 'AnotherLoadBalancer' | 'Unsupported';
  readonly message: string;
}

/** As in k3s: once a node has it, only nodes with the value `true` serve. */
const enableLabel = 'svccontroller.k3s.cattle.io/enablelb';
/** As in k3s: among those nodes, a Service with this label gets the ones with the same value. */
const poolLabel = 'svccontroller.k3s.cattle.io/lbpool';
/** As in k3s 1.37: a node is also in each pool for which it has this label, ending in the pool's name, with the value `true`. */
const poolLabelPrefix = 'lbpool.svccontroller.k3s.cattle.io/';
/** A Service with one of these reasons keeps its ports, even while it has no address. */
const holdingReasons = ['Served', 'Waiting', 'HostPortConflict'];
const conflictsShown = 3;

const portUsers: Readonly<Record<string, string>> = {
  cluster: 'is reserved for Balsa itself',
  ingress: "is used by Balsa's Ingress or another program",
  host: 'is used by a program of the host',
};

const refused = (reason: Assignment['reason'], message: string): Assignment => ({ addresses: [], reason, message });

/** Lower goes first: a Service cannot take a port from another by being changed. */
function rankOf(service: Service): number {
  const served = service.status?.loadBalancer?.ingress?.[0]?.ports?.map(portKey) ?? [];
  if (portsOf(service).every((port) => served.includes(port))) return 0;
  return holdingReasons.includes(findCondition(service.status?.conditions, conditionType)?.reason ?? '') ? 1 : 2;
}

function inOrder(services: readonly Service[]): Service[] {
  const keys = new Map(services.map((one) => [one, `${rankOf(one)} ${one.metadata.creationTimestamp} ${keyOf(one)}`]));
  return [...services].sort((a, b) => (keys.get(a)! < keys.get(b)! ? -1 : 1));
}

/** The ports that Services have on the nodes in other ways: node ports, and `externalIPs` that are a node's. */
function takenPorts({ services, nodes }: ClusterView): Map<string, Service> {
  const nodeIps = new Set(nodes.flatMap((node) => [...internalIpsOf(node), ...externalIpsOf(node)]));
  const taken = new Map<string, Service>();
  for (const service of services) {
    const isOnNode = service.spec.externalIPs?.some((ip) => nodeIps.has(canonicalIp(ip)));
    for (const port of service.spec.ports ?? []) {
      if (port.nodePort) taken.set(portKey({ ...port, port: port.nodePort }), service);
      if (isOnNode) taken.set(portKey(port), service);
    }
  }
  return taken;
}

interface Candidate {
  readonly pools: readonly string[];
  readonly addresses: readonly string[];
  readonly ports: ReadonlyMap<string, string>;
  readonly isReachable: boolean;
}

const hasEnableLabel = ({ metadata }: Node): boolean => metadata.labels?.[enableLabel] !== undefined;

function poolsOf({ metadata: { labels = {} } }: Node): string[] {
  return Object.entries(labels).flatMap(([key, value]) => {
    if (key === poolLabel) return [value];
    return key.startsWith(poolLabelPrefix) && value === 'true' ? [key.slice(poolLabelPrefix.length)] : [];
  });
}

function candidateNodes(nodes: readonly Node[]): Map<string, Candidate> {
  const isLimited = nodes.some(hasEnableLabel);
  const eligible = new Set(eligibleNodes(nodes));
  return new Map(
    nodes
      .filter(
        ({ metadata: { name = '', labels } }) => eligible.has(name) && (!isLimited || labels?.[enableLabel] === 'true'),
      )
      .map((node) => [
        node.metadata.name ?? '',
        {
          pools: poolsOf(node),
          addresses: publicIpsOf(node),
          ports: portStatesOf(node),
          isReachable: !isSuspectedDown(node),
        },
      ]),
  );
}

function onNodes(service: Service, nodes: ReadonlyMap<string, Candidate>, view: ClusterView): Assignment {
  const { ipFamilies = ['IPv4'], loadBalancerIP: wish, externalTrafficPolicy } = service.spec;
  const fits = (ip: string): boolean =>
    ipFamilies.includes(isIpv6(ip) ? 'IPv6' : 'IPv4') && (!wish || ip === canonicalIp(wish));
  const fitting = [...nodes].filter(([, node]) => node.addresses.some(fits)).map(([name]) => name);
  if (wish && fitting.length === 0)
    return refused(
      'Unsupported',
      `spec.loadBalancerIP ${wish} is no Ready node's address: remove it, or set --load-balancer-pool`,
    );
  const serving: Candidate[] = [];
  const conflicts: string[] = [];
  const names = candidatesFor(service, view.slicesOf(service), fitting.sort());
  for (const name of names) {
    const node = nodes.get(name)!;
    const conflict = portsOf(service).flatMap((port) => {
      const pod = view.hostPortUser(name, port);
      const user = pod === undefined ? own(portUsers, node.ports.get(port) ?? '') : `is a hostPort of the pod ${pod}`;
      return user === undefined ? [] : [`port ${port} on the node ${name} ${user}`];
    })[0];
    if (conflict !== undefined) conflicts.push(conflict);
    else if (portsOf(service).every((port) => node.ports.get(port) === 'free')) serving.push(node);
  }
  const published = reachableOrAll(serving, (node) => node.isReachable);
  const addresses = new Set(published.flatMap((node) => node.addresses.filter(fits)));
  if (conflicts.length > 0) {
    const more = conflicts.length > conflictsShown ? `; and ${conflicts.length - conflictsShown} more nodes` : '';
    const message = `${conflicts.slice(0, conflictsShown).join('; ')}${more}: choose another port, or set --load-balancer-pool`;
    return { addresses: [...addresses], reason: 'HostPortConflict', message };
  }
  if (addresses.size > 0)
    return { addresses: [...addresses], reason: 'Served', message: "Served on the nodes' addresses" };
  if (names.length > 0) return refused('Waiting', 'waiting for a node to report that the ports are free');
  const isLocal = externalTrafficPolicy === 'Local' && fitting.length > 0;
  return refused(
    'Waiting',
    isLocal
      ? 'externalTrafficPolicy is Local, and no node has a ready endpoint'
      : 'no Ready node may serve load balancers',
  );
}

/** Returns an assignment for each Service that is ours to look after. */
export function assignNodes(view: ClusterView): Map<Service, Assignment> {
  const assignments = new Map<Service, Assignment>();
  const foreign = view.services.find((one) => isClassless(one) && hasForeignStatus(one) && !asksForAwsController(one));
  const taken = takenPorts(view);
  const nodes = candidateNodes(view.nodes);
  const hasPools = view.hasNodePools === true && view.nodes.some(hasEnableLabel);
  const poolOf = ({ metadata }: Service): string => (hasPools && metadata.labels?.[poolLabel]) || '';
  const shareNode = (first: string, second: string): boolean =>
    first === second || view.nodes.map(poolsOf).some((pools) => pools.includes(first) && pools.includes(second));
  /** By port, the Services that have it within a pool. */
  const takenInPools = new Map<string, Service[]>();
  const assign = (service: Service): Assignment => {
    if (!isClassless(service)) return refused('Unsupported', `the class ${poolClass} needs --load-balancer-pool`);
    const other = view.otherLoadBalancer(service) ?? (foreign && `it gave ${keyOf(foreign)} an address`);
    // A Service that is served stays so until the other one gives it an address.
    if (other !== undefined && (service.status?.loadBalancer?.ingress?.length ?? 0) === 0)
      return refused('AnotherLoadBalancer', `left to another load balancer, because ${other}`);
    if (view.lacksProxy)
      return refused(
        'Unsupported',
        'with --disable proxy, an address needs --load-balancer-pool or another load balancer',
      );
    const pool = poolOf(service);
    for (const port of portsOf(service)) {
      const owner =
        taken.get(port) ?? takenInPools.get(port)?.find((one) => !pool || shareNode(poolOf(one), pool)) ?? service;
      if (owner !== service)
        return refused(
          'PortConflict',
          `port ${port} of the nodes is used by the Service ${keyOf(owner)}: choose another port, or set --load-balancer-pool`,
        );
    }
    const ofPool = pool ? new Map([...nodes].filter(([, node]) => node.pools.includes(pool))) : nodes;
    const assignment =
      pool && ofPool.size === 0
        ? refused('Waiting', `no Ready node has the labels ${enableLabel}=true and ${poolLabel}=${pool}`)
        : onNodes(service, ofPool, view);
    for (const port of holdingReasons.includes(assignment.reason) ? portsOf(service) : [])
      if (pool) takenInPools.getOrInsert(port, []).push(service);
      else taken.set(port, service);
    return assignment;
  };
  // A Service that is being deleted keeps its ports until it is gone.
  const ours = view.services.filter((one) => (isClassless(one) || wantsAddress(one)) && !hasForeignAddress(one));
  for (const service of inOrder(ours)) assignments.set(service, assign(service));
  return assignments;
}
