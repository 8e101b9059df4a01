// The names of a cluster, after the Kubernetes DNS specification 1.1. The responder itself derives those of pods.
import { isIP } from 'node:net';
import type { Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { isIpv6 } from '../lib/ip.ts';
import type { IsReachable } from '../node-loss/rules/endpoint-reachability.ts';
import { type Answer, isValidName, type NameRecords, reverseNameOf } from './zone-format.ts';

/** Seconds. Short, because endpoints come and go. */
const ttl = 30;
/** Seconds that a client which asked too early waits for a new Service. */
const negativeTtl = 5;
const specVersion = '1.1.0';

interface Port {
  readonly name?: string;
  readonly protocol?: string;
  readonly port?: number;
}

/** A host with a name below `svc`: a Service with a cluster IP, or an endpoint. */
interface Target {
  readonly name: string;
  readonly ips: readonly string[];
  readonly ports: readonly Port[];
}

/** Returns the Service that a slice belongs to, as `namespace/name`. */
export function serviceKeyOf({ metadata }: EndpointSlice): string | undefined {
  const name = metadata.labels?.['kubernetes.io/service-name'];
  return name === undefined ? undefined : `${metadata.namespace}/${name}`;
}

export function clusterIpsOf({ spec }: Service): string[] {
  return (spec?.clusterIPs?.length ? spec.clusterIPs : [spec?.clusterIP ?? '']).filter((ip) => isIP(ip) !== 0);
}

const serviceName = (key: string, domain: string): string => `${key.split('/').reverse().join('.')}.svc.${domain}`;
const nameOf = ({ metadata }: Service, domain: string): string =>
  `${metadata?.name}.${metadata?.namespace}.svc.${domain}`;

const addressRecords = (name: string, ips: readonly string[]): Answer[] =>
  [...new Set(ips)].map((ip) => ({ name, type: isIpv6(ip) ? 'AAAA' : 'A', ttl, data: ip }));

/** The ready endpoints of a slice, one for each address. */
export function endpointsOf(slice: EndpointSlice, domain: string): Target[] {
  const key = serviceKeyOf(slice);
  if (key === undefined) return [];
  const base = serviceName(key, domain);
  return (slice.endpoints ?? [])
    .filter(({ conditions }) => conditions?.ready !== false)
    .flatMap(({ addresses, hostname }) =>
      addresses.map((ip) => ({
        name: `${hostname?.toLowerCase() || ip.replaceAll(/[.:]/g, '-')}.${base}`,
        ips: [ip],
        ports: slice.ports ?? [],
      })),
    )
    .filter(({ name, ips }) => isValidName(name) && isIP(ips[0]!) !== 0);
}

/** The addresses of `hosts`, and SRV records with equal weights for the ports of `targets`. */
function recordsOf(name: string, hosts: readonly Target[], targets: readonly Target[]): NameRecords {
  const pairs = new Map<string, { target: string; port: number }>();
  const additionals: Answer[] = [];
  for (const { name: target, ips, ports } of targets) {
    for (const { port = 0 } of ports) pairs.set(`${target} ${port}`, { target, port });
    if (ports.length > 0) additionals.push(...addressRecords(target, ips));
  }
  const weight = Math.max(1, Math.floor(100 / pairs.size));
  const srv = [...pairs.values()].map(
    (pair): Answer => ({ name, type: 'SRV', ttl, data: { priority: 0, weight, ...pair } }),
  );
  const ips = hosts.flatMap((host) => host.ips);
  return { name, answers: [...addressRecords(name, ips), ...srv], additionals: { for: 'SRV', records: additionals } };
}

/** `_port._protocol.<base>`, and `_protocol.<base>` with all ports of that protocol. */
function portRecords(base: string, targets: readonly Target[]): NameRecords[] {
  const namesOf = ({ name, protocol = 'TCP' }: Port): string[] => {
    const parent = `_${protocol.toLowerCase()}.${base}`;
    return name ? [parent, `_${name}.${parent}`] : [parent];
  };
  const portsByName = new Map<string, Map<Target, Port[]>>();
  for (const target of targets)
    for (const port of target.ports)
      for (const name of namesOf(port)) {
        const byTarget = portsByName.get(name) ?? new Map<Target, Port[]>();
        const ports = byTarget.get(target) ?? [];
        ports.push(port);
        portsByName.set(name, byTarget.set(target, ports));
      }
  return [...portsByName].map(([name, byTarget]) => {
    const matching = [...byTarget].map(([target, ports]) => ({ ...target, ports }));
    return recordsOf(name, [], matching);
  });
}

/**
 * The endpoints that a headless Service's own name and SRV records lead to; undefined for all. A Service that
 * publishes unready addresses lists the members of a cluster, and so keeps those on unreachable nodes too.
 */
function reachableTargets(
  service: Service,
  slices: readonly EndpointSlice[],
  domain: string,
  isReachable?: IsReachable,
): Target[] | undefined {
  if (isReachable === undefined || service.spec?.publishNotReadyAddresses) return undefined;
  const reachable = slices.flatMap((slice) =>
    endpointsOf(
      { ...slice, endpoints: (slice.endpoints ?? []).filter((endpoint) => isReachable(endpoint, slice)) },
      domain,
    ),
  );
  return reachable.length > 0 ? reachable : undefined;
}

/** All names of a Service; its own comes first. */
export function serviceRecords(
  service: Service,
  slices: readonly EndpointSlice[],
  domain: string,
  isReachable?: IsReachable,
): NameRecords[] {
  const name = nameOf(service, domain);
  if (service.spec?.type === 'ExternalName') {
    const target = service.spec.externalName?.replace(/\.$/, '').toLowerCase() ?? '';
    return [name, target].every(isValidName) ? [{ name, answers: [{ name, type: 'CNAME', ttl, data: target }] }] : [];
  }
  const endpoints = slices.flatMap((slice) => endpointsOf(slice, domain));
  const byName = Map.groupBy(endpoints, (endpoint) => endpoint.name);
  const isHeadless = service.spec?.clusterIP === 'None';
  const targets = isHeadless
    ? (reachableTargets(service, slices, domain, isReachable) ?? endpoints)
    : [{ name, ips: clusterIpsOf(service), ports: service.spec?.ports ?? [] }];
  if (targets.length === 0) return [];
  return [
    recordsOf(name, targets, targets),
    ...portRecords(name, targets),
    ...[...byName].map(([own, hosts]) => recordsOf(own, hosts, hosts)),
  ].filter((records) => isValidName(records.name));
}

/** The PTR records of an address: the Services that have it, or else the endpoints. Undefined if none has. */
export function reverseRecords(
  ip: string,
  services: readonly Service[],
  slices: readonly EndpointSlice[],
  domain: string,
): NameRecords | undefined {
  const withIp = (slice: EndpointSlice): EndpointSlice => ({
    ...slice,
    endpoints: (slice.endpoints ?? []).filter(({ addresses }) => addresses.includes(ip)),
  });
  const endpoints = slices.flatMap((slice) => endpointsOf(withIp(slice), domain)).filter(({ ips }) => ips[0] === ip);
  const targets = services.length > 0 ? services.map((one) => nameOf(one, domain)) : endpoints.map(({ name }) => name);
  const { name } = reverseNameOf(ip);
  const answers = [...new Set(targets)].filter(isValidName).map((data): Answer => ({ name, type: 'PTR', ttl, data }));
  return answers.length === 0 ? undefined : { name, answers };
}

/** The names of the domain that belong to no namespace. */
export function apexRecords(domain: string, dnsAddress: string, serial: number): NameRecords[] {
  const server = `ns.dns.${domain}`;
  const version = `dns-version.${domain}`;
  const addresses = addressRecords(server, [dnsAddress]);
  const [refresh, retry, expire] = [7200, 1800, 86400];
  const soa = { mname: server, rname: `hostmaster.${domain}`, numbers: [serial, refresh, retry, expire, negativeTtl] };
  return [
    {
      name: domain,
      answers: [
        { name: domain, type: 'SOA', ttl: negativeTtl, data: soa },
        { name: domain, type: 'NS', ttl, data: server },
      ],
      additionals: { for: 'NS', records: addresses },
    },
    { name: server, answers: addresses },
    { name: version, answers: [{ name: version, type: 'TXT', ttl, data: specVersion }] },
    ...['dns', 'svc', 'pod'].map((label) => ({ name: `${label}.${domain}`, answers: [] })),
  ];
}
