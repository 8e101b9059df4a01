import { createHash } from 'node:crypto';
import type { Service } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../../../../daemon/apimachinery/types/discovery-v1.ts';
import { Lab, nodeIp, nodeIp6 } from '../../../integration/network/lab/lab.ts';

export interface GeneratedService {
  readonly service: Service;
  readonly slices: readonly EndpointSlice[];
}

export const topology = { nodeName: 'node0', zone: 'a', nodeIps: [nodeIp, nodeIp6] };
export const targetPort = 8081;

/** `neighbour` belongs to another host, and `pool` to nobody, on the node's subnet. Endpoints are three pods and one on the host network. */
export const addresses = {
  IPv4: {
    node: nodeIp,
    loopback: '127.0.0.1',
    neighbour: '192.0.2.101',
    pool: '192.0.2.200',
    routed: '198.51.100.',
    cluster: '10.96.1.',
    endpoints: [...[0, 1, 2].map(Lab.podIp), nodeIp],
  },
  IPv6: {
    node: nodeIp6,
    loopback: '::1',
    neighbour: '2001:db8::100',
    pool: '2001:db8::200',
    routed: '2001:db8:1::',
    cluster: 'fd00:10:96::',
    endpoints: [...[0, 1, 2].map(Lab.podIp6), nodeIp6],
  },
} as const;
export type Family = keyof typeof addresses;

/** What a Service keeps from seed to seed, so that the next seed is an update of it. */
const identities: readonly (readonly [protocol: string, ...families: Family[]])[] = [
  ['TCP', 'IPv4'],
  ['TCP', 'IPv4'],
  ['TCP', 'IPv4'],
  ['TCP', 'IPv6'],
  ['TCP', 'IPv4', 'IPv6'],
  ['UDP', 'IPv4'],
  ['UDP', 'IPv6', 'IPv4'],
];

const ready = [{}, { ready: true, serving: true, terminating: false }];
const notReady = [
  { ready: false, serving: false, terminating: false },
  { ready: false, serving: true, terminating: true },
  { ready: false, serving: false, terminating: true },
  { ready: false, terminating: true },
];
const sourceRanges = [
  ['192.0.2.100/32', '2001:db8::100/128'],
  ['192.0.2.0/24', ' 192.0.2.96/28'],
  ['10.244.0.0/16', 'fd00:10:244::/56'],
  ['0.0.0.0/0', '2001:db8:2::/48'],
];

type Pick = <T>(...choices: readonly T[]) => T;

/** The Services of one seed. A change here needs a new recording. */
export function generateServices(seed: number): GeneratedService[] {
  let draws = 0;
  const pick: Pick = (...choices) =>
    choices[createHash('sha256').update(`${seed} ${draws++}`).digest().readUInt32BE() % choices.length]!;
  return identities.map(([protocol, ...families], index) => {
    const service = generateService(pick, 10 + index, protocol, families);
    return { service, slices: generateSlices(pick, service, families) };
  });
}

function generateService(pick: Pick, id: number, protocol: string, families: Family[]): Service {
  const type = pick('ClusterIP', 'NodePort', 'LoadBalancer', 'LoadBalancer');
  const at = (where: 'cluster' | 'routed' | 'node' | 'neighbour' | 'pool', host = ''): string[] =>
    families.map((family) => addresses[family][where] + host);
  const clusterIPs = at('cluster', `${id}`);
  const externalIPs = pick([], [], at('routed', `${id}`), at('neighbour'), at('node'));
  const isBalancer = type === 'LoadBalancer';
  const externalPolicy = type !== 'ClusterIP' || externalIPs.length > 0 ? pick('Cluster', 'Local') : undefined;
  const ipMode = pick('VIP', 'VIP', 'VIP', 'Proxy');
  const balancerIps = isBalancer ? pick(at('routed', `1${id}`), at('routed', `1${id}`), at('pool')) : [];
  return {
    metadata: { name: `s${id}`, namespace: 'default' },
    spec: {
      type,
      clusterIP: clusterIPs[0]!,
      clusterIPs,
      ipFamilies: families,
      ipFamilyPolicy: families.length === 1 ? 'SingleStack' : 'RequireDualStack',
      ports: [{ name: 'main', protocol, port: 100 + id, ...(type !== 'ClusterIP' && { nodePort: 30_000 + id }) }],
      externalIPs,
      internalTrafficPolicy: pick('Cluster', 'Cluster', 'Local'),
      sessionAffinity: pick('None', 'None', 'None', 'ClientIP'),
      ...(externalPolicy && { externalTrafficPolicy: externalPolicy }),
      ...(isBalancer && { loadBalancerSourceRanges: pick([], pick(...sourceRanges)) }),
      ...(isBalancer && externalPolicy === 'Local' && { healthCheckNodePort: 31_000 + id }),
    },
    status: { loadBalancer: { ingress: balancerIps.map((ip) => ({ ip, ipMode })) } },
  };
}

/** Two slices for each family. An endpoint is in one, both or none. */
function generateSlices(pick: Pick, { metadata, spec }: Service, families: Family[]): EndpointSlice[] {
  const conditions = pick(ready, ready, [...ready, ...notReady], notReady);
  const [byZone, byNode] = [pick(false, false, true), pick(false, false, false, true)];
  const members = [0, 1, 2, 3].map((index) => {
    const endpoint: Omit<Endpoint, 'addresses'> = {
      conditions: pick(...conditions),
      // The first is also a client, and the last is the node: these two cannot pass for another node's.
      nodeName: index === 0 || index === 3 ? 'node0' : pick('node0', 'node1', 'node1'),
      hints: {
        ...(byZone && pick(true, true, true, false) && { forZones: [{ name: pick('a', 'b') }] }),
        ...(byNode && { forNodes: [{ name: pick('node0', 'node1') }] }),
      },
    };
    return { index, endpoint, slices: index === 3 ? pick('', '', '', 'a') : pick('', '', 'a', 'b', 'ab') };
  });
  const portNames = { a: 'main', b: pick('main', 'main', 'main', 'other') };
  return families.flatMap((family) =>
    Object.entries(portNames).map(([slice, name]) => ({
      metadata: {
        name: `${metadata.name}-${family.toLowerCase()}-${slice}`,
        namespace: 'default',
        labels: { 'kubernetes.io/service-name': metadata.name! },
      },
      addressType: family,
      ports: [{ name, port: targetPort, protocol: spec.ports![0]!.protocol! }],
      endpoints: members
        .filter(({ slices }) => slices.includes(slice))
        .map(({ index, endpoint }) => ({ ...endpoint, addresses: [addresses[family].endpoints[index]!] })),
    })),
  );
}
