import { isIP } from 'node:net';
import type { Service, ServicePort } from '../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { canonicalIp, isIpv6 } from '../lib/ip.ts';
import type { IpFamily } from '../netlink/ip-families.ts';
import type { Protocol } from '../netlink/protocols.ts';
import { type IsReachable, reachableOrAll } from '../node-loss/rules/endpoint-reachability.ts';
import type { HealthCheck, RuleEndpoint, ServicePortRule } from './service-rules.ts';

/** The facts of this node that the rules depend on. */
export interface NodeTopology {
  readonly nodeName: string;
  /** The value of the label `topology.kubernetes.io/zone`; empty: unknown. */
  readonly zone: string;
  readonly nodeIps: readonly string[];
  /** Absent: every endpoint is reachable. */
  readonly isReachable?: IsReachable;
  readonly nodeFrontends?: NodeFrontends;
  /** `--trusted-cidrs`. They may use the cluster IP, so no source range keeps them from the node port. */
  readonly trustedCidrs?: readonly string[] | undefined;
}

/** This node's addresses at which it is a Service's load balancer, by `namespace/name port/PROTOCOL`. */
export type NodeFrontends = ReadonlyMap<string, readonly string[]>;

const proxyNameLabel = 'service.kubernetes.io/service-proxy-name';
const headlessLabel = 'service.kubernetes.io/headless';
const defaultAffinitySeconds = 10800;

interface KnownEndpoint extends RuleEndpoint {
  /** True if the endpoint's slice names this node. Only such endpoints serve a Local policy. */
  readonly isOnNode: boolean;
  readonly ready: boolean;
  readonly serving: boolean;
  readonly terminating: boolean;
  readonly isReachable: boolean;
  readonly zones: readonly string[];
  readonly nodes: readonly string[];
}

/** Whether labels keep an object from this proxy: another serves it, or none shall. */
const isLeftAlone = (labels: Readonly<Record<string, string>> = {}): boolean =>
  labels[proxyNameLabel] !== undefined || labels[headlessLabel] !== undefined;

/** False for Services that a service proxy leaves alone: headless, ExternalName, or taken from it by label. */
export function isProxied(service: Service): boolean {
  const spec = service.spec;
  if (spec === undefined || spec.type === 'ExternalName') return false;
  if (spec.clusterIP === undefined || spec.clusterIP === '' || spec.clusterIP === 'None') return false;
  return !isLeftAlone(service.metadata?.labels);
}

const isProxiedSlice = ({ metadata }: EndpointSlice): boolean => !isLeftAlone(metadata.labels);

/** The rules of one Service on this node, given all its EndpointSlices. Pure. */
export function serviceRules(
  service: Service,
  slices: readonly EndpointSlice[],
  topology: NodeTopology,
): ServicePortRule[] {
  if (!isProxied(service)) return [];
  const spec = service.spec!;
  const clusterIps = spec.clusterIPs !== undefined && spec.clusterIPs.length > 0 ? spec.clusterIPs : [spec.clusterIP!];
  const rules: ServicePortRule[] = [];
  for (const clusterIp of clusterIps) {
    const family = familyOf(clusterIp);
    if (family === undefined) continue;
    for (const port of spec.ports ?? []) {
      rules.push(portRule(service, port, clusterIp, family, slices, topology));
    }
  }
  return rules;
}

/** The health check port that the Service asks every node to answer on; undefined: none. */
export function healthCheckOf(
  service: Service,
  slices: readonly EndpointSlice[],
  { nodeName }: NodeTopology,
): HealthCheck | undefined {
  const spec = service.spec;
  if (spec?.type !== 'LoadBalancer' || spec.externalTrafficPolicy !== 'Local') return undefined;
  if (spec.healthCheckNodePort === undefined || spec.healthCheckNodePort === 0) return undefined;
  // A node with only terminating endpoints fails the check, so that the load balancer moves on while they still serve.
  const count = (family: 'IPv4' | 'IPv6'): number => {
    // As in kube-proxy, a port of any name counts, so the check holds while a port is renamed.
    const ready = slices
      .filter((slice) => isProxied(service) && isProxiedSlice(slice))
      .filter(({ addressType, ports }) => addressType === family && ports?.some(({ port }) => port))
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter((endpoint) => endpoint.nodeName === nodeName && endpoint.conditions?.ready !== false);
    return new Set(ready.map(({ addresses }) => addresses[0])).size;
  };
  return {
    port: spec.healthCheckNodePort,
    namespace: service.metadata?.namespace ?? '',
    name: service.metadata?.name ?? '',
    localEndpoints: Math.max(count('IPv4'), count('IPv6')),
  };
}

export function familyOf(ip: string): IpFamily | undefined {
  const version = isIP(ip);
  return version === 4 ? 'ip' : version === 6 ? 'ip6' : undefined;
}

/** IPv6 addresses have many spellings, and rules are compared with what the kernel lists. */
const canonical = (ip: string): string => (isIpv6(ip) ? canonicalIp(ip) : ip);

function portRule(
  service: Service,
  port: ServicePort,
  clusterIp: string,
  family: IpFamily,
  slices: readonly EndpointSlice[],
  topology: NodeTopology,
): ServicePortRule {
  const spec = service.spec!;
  const namespace = service.metadata?.namespace ?? '';
  const name = service.metadata?.name ?? '';
  const protocol = (port.protocol ?? 'TCP') as Protocol;
  const ofFamily = (ip: string) => familyOf(ip) === family;
  const externalIps = (spec.externalIPs ?? []).filter(ofFamily);
  // `ipMode: Proxy` means that traffic must go through the load balancer itself.
  const loadBalancerIps = (service.status?.loadBalancer?.ingress ?? [])
    .filter((ingress) => ingress.ipMode !== 'Proxy')
    .flatMap((ingress) => (ingress.ip !== undefined && ofFamily(ingress.ip) ? [ingress.ip] : []));
  loadBalancerIps.push(
    ...(topology.nodeFrontends?.get(`${namespace}/${name} ${port.port}/${protocol}`) ?? []).filter(ofFamily),
  );
  const nodePort = port.nodePort ?? 0;
  const externallyReachable = nodePort !== 0 || externalIps.length > 0 || loadBalancerIps.length > 0;
  const internalLocal = spec.internalTrafficPolicy === 'Local';
  const externalLocal = externallyReachable && spec.externalTrafficPolicy === 'Local';
  const known = endpointsOf(slices, port.name ?? '', protocol, family, topology);
  const cluster = !internalLocal || externallyReachable ? clusterEndpoints(known, topology) : [];
  const local = internalLocal || externalLocal ? localEndpoints(known) : [];
  const sourceRanges = sourceRangesOf(service, family);
  const nodePortSources = [...sourceRanges, ...rangesIn(family, topology.trustedCidrs ?? [])];
  return {
    key: `${namespace}/${name}:${port.name ?? ''}/${protocol}/${family}`,
    namespace,
    name,
    portName: port.name ?? '',
    family,
    protocol,
    clusterIp: canonical(clusterIp),
    port: port.port,
    externalIps: externalIps.map(canonical),
    loadBalancerIps: loadBalancerIps.map(canonical),
    nodePort,
    sourceRanges,
    ...(nodePort !== 0 && sourceRanges.length > 0 && { nodePortSources }),
    affinitySeconds:
      spec.sessionAffinity === 'ClientIP'
        ? (spec.sessionAffinityConfig?.clientIP?.timeoutSeconds ?? defaultAffinitySeconds)
        : 0,
    internalLocal,
    externalLocal,
    clusterEndpoints: cluster.map(plain),
    localEndpoints: local.map(plain),
    hasAnyEndpoints: known.some(isUsable),
  };
}

const rangesIn = (family: IpFamily, ranges: readonly string[]): string[] =>
  ranges.filter((range) => familyOf(range.split('/')[0] ?? '') === family);

/** No client has the unspecified address. */
const nobody = { ip: '0.0.0.0/32', ip6: '::/128' };

/**
 * Returns the ranges that may reach a load balancer in one IP family, or none if all may. The annotation is the older
 * form of the field. Ranges of only one family close the other, unless they admit everybody, as many charts' defaults do.
 */
function sourceRangesOf({ metadata, spec }: Service, family: IpFamily): readonly string[] {
  const annotated = metadata.annotations?.['service.beta.kubernetes.io/load-balancer-source-ranges']?.split(',') ?? [];
  const given = spec.loadBalancerSourceRanges?.length ? spec.loadBalancerSourceRanges : annotated;
  const all = given.map((range) => range.trim()).filter((range) => range !== '');
  const ranges = rangesIn(family, all);
  const isOpen = all.length === 0 || all.some((range) => range.endsWith('/0'));
  return ranges.length > 0 || isOpen ? ranges : [nobody[family]];
}

function plain(endpoint: KnownEndpoint): RuleEndpoint {
  return { ip: endpoint.ip, port: endpoint.port, local: endpoint.local };
}

/** Of two endpoints with one address, one may be a terminating pod whose address a new pod has got. The new pod counts. */
const rankOf = ({ terminating, ready }: KnownEndpoint): number => (terminating ? 0 : 2) + Number(ready);

/** Endpoints of one port from all slices, sorted, each address once: while it moves between slices it may be in two. */
function endpointsOf(
  slices: readonly EndpointSlice[],
  portName: string,
  protocol: Protocol,
  family: IpFamily,
  topology: NodeTopology,
): KnownEndpoint[] {
  const addressType = family === 'ip' ? 'IPv4' : 'IPv6';
  const known = new Map<string, KnownEndpoint>();
  for (const slice of slices) {
    if (slice.addressType !== addressType || !isProxiedSlice(slice)) continue;
    for (const port of slice.ports ?? []) {
      if ((port.name ?? '') !== portName || (port.protocol ?? 'TCP') !== protocol || port.port === undefined) continue;
      for (const endpoint of slice.endpoints ?? []) {
        // Consumers use the first address of an endpoint only.
        const ip = canonical(endpoint.addresses[0] ?? '');
        if (familyOf(ip) !== family) continue;
        const candidate = knownEndpoint(endpoint, slice, ip, port.port, topology);
        const key = `${ip} ${port.port}`;
        const other = known.get(key);
        if (other === undefined || rankOf(candidate) > rankOf(other)) known.set(key, candidate);
      }
    }
  }
  return [...known.values()].sort((a, b) => (a.ip < b.ip ? -1 : a.ip > b.ip ? 1 : a.port - b.port));
}

function knownEndpoint(
  endpoint: Endpoint,
  slice: EndpointSlice,
  ip: string,
  port: number,
  topology: NodeTopology,
): KnownEndpoint {
  const ready = endpoint.conditions?.ready ?? true;
  return {
    ip,
    port,
    local: !endpoint.nodeName || endpoint.nodeName === topology.nodeName,
    isOnNode: endpoint.nodeName === topology.nodeName,
    ready,
    serving: endpoint.conditions?.serving ?? true,
    terminating: endpoint.conditions?.terminating ?? false,
    isReachable: topology.isReachable?.(endpoint, slice) ?? true,
    zones: (endpoint.hints?.forZones ?? []).map((zone) => zone.name),
    nodes: (endpoint.hints?.forNodes ?? []).map((node) => node.name),
  };
}

const isUsable = ({ ready, serving, terminating }: KnownEndpoint): boolean => ready || (serving && terminating);

/** Ready endpoints that the topology hints give to this node; with none ready, those still serving while they terminate. */
function clusterEndpoints(known: readonly KnownEndpoint[], topology: NodeTopology): readonly KnownEndpoint[] {
  const usable = reachableOrAll(known.filter(isUsable), (endpoint) => endpoint.isReachable);
  const ready = usable.filter((endpoint) => endpoint.ready);
  if (ready.length === 0) return usable;
  return (
    hinted(ready, (endpoint) => endpoint.nodes, topology.nodeName) ??
    hinted(ready, (endpoint) => endpoint.zones, topology.zone) ??
    ready
  );
}

/** The endpoints hinted for `here`. Undefined unless every endpoint has a hint and one is for `here`: hints are all or nothing. */
function hinted(
  ready: readonly KnownEndpoint[],
  hintsOf: (endpoint: KnownEndpoint) => readonly string[],
  here: string,
): KnownEndpoint[] | undefined {
  if (here === '' || ready.some((endpoint) => hintsOf(endpoint).length === 0)) return undefined;
  const mine = ready.filter((endpoint) => hintsOf(endpoint).includes(here));
  return mine.length === 0 ? undefined : mine;
}

function localEndpoints(known: readonly KnownEndpoint[]): KnownEndpoint[] {
  const ready = known.filter((endpoint) => endpoint.isOnNode && endpoint.ready);
  if (ready.length > 0) return ready;
  return known.filter((endpoint) => endpoint.isOnNode && endpoint.serving && endpoint.terminating);
}
