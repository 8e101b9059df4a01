// Each part of an agent that reads the network view has to come to the same result as with whole objects.
import * as fc from 'fast-check';
import t from 'tap';
import { publicKeyAnnotation, relaysAnnotation } from '../apimachinery/balsa/network-encryption.ts';
import { brokenPathsCondition, routingAnnotation } from '../apimachinery/balsa/pod-network.ts';
import { externalAddressesAnnotation, externalAddressesOn } from '../apimachinery/balsa/server-addresses.ts';
import { applyDelta, deltaOf } from '../apimachinery/network-view/deltas.ts';
import { reducerOf } from '../apimachinery/network-view/reduce.ts';
import { internalIpsOf, nodeIpsAnnotation } from '../apimachinery/node-addresses.ts';
import { endpointslices, namespaces, nodes, pods, services } from '../apimachinery/types/resources.ts';
import { serviceRecords } from '../dns/records.ts';
import { ownAddresses } from '../gateway/addresses.ts';
import { mayReach } from '../haproxy/reachability.ts';
import { reportAnnotation, servingNodes } from '../haproxy/serving-nodes.ts';
import { serviceUpstream } from '../haproxy/upstreams.ts';
import { parsePrefix } from '../lib/ip.ts';
import { candidatesFor, eligibleNodes } from '../loadbalancer/announcing-node.ts';
import { conditionType, hasForeignAddress, portStatesOf, portsAnnotation } from '../loadbalancer/node-balancing.ts';
import { findingsOn } from '../network/paths/node-writer.ts';
import { peersOf } from '../network/paths/peers.ts';
import { policyRules } from '../network/policy/policy-rules.ts';
import { StartingPods } from '../network/policy/starting-pods.ts';
import { wireguardInputsOf } from '../network/wireguard/node-report.ts';
import { wireguardPeers } from '../network/wireguard/peers.ts';
import { withLocalEndpoints } from '../offline/local-endpoints.ts';
import { healthCheckOf, serviceRules } from '../proxy/service-port-rules.ts';

const cluster = fc.iterator(fc.nat(99), { minLength: Number.POSITIVE_INFINITY }).map((numbers) => {
  const any = (...values) => values[numbers.next().value % values.length];
  const four = (make) => [1, 2, 3, 4].map(make);
  const time = () => any('2026-01-01T00:00:00Z', '2026-01-02T00:00:00Z');
  const metadata = (name, annotations = {}, labels = { app: any('a', 'b') }) => ({
    name,
    namespace: any('ns1', 'ns1', 'ns2'),
    uid: `uid-${name}`,
    labels,
    annotations,
    creationTimestamp: time(),
    deletionTimestamp: any(undefined, undefined, time()),
  });
  const ports = () => [
    {
      name: any('web', 'admin', undefined),
      hostPort: any(8080, undefined),
      containerPort: any(80, 81),
      protocol: any('TCP', 'UDP'),
    },
  ];
  return {
    namespaces: four((n) => ({ metadata: metadata(`ns${n}`) })),
    nodes: four((n) => ({
      metadata: metadata(`n${n}`, {
        [nodeIpsAnnotation]: `192.0.2.${n}`,
        [routingAnnotation]: JSON.stringify({
          mode: 'auto',
          subnets: ['192.0.2.0/24'],
          reached: any([], ['10.42.1.0/24']),
        }),
        [publicKeyAnnotation]: Buffer.alloc(32, any(n, n, 9)).toString('base64'),
        [relaysAnnotation]: 'n1',
        [reportAnnotation]: '{"ports":{"ingress":[80]}}',
        [portsAnnotation]: '80/TCP=served',
      }),
      spec: { podCIDRs: [`10.42.${n}.0/24`] },
      status: {
        addresses: [{ type: any('InternalIP', 'ExternalIP'), address: `198.51.100.${n}` }],
        conditions: [
          { type: 'Ready', status: any('True', 'False') },
          { ...brokenPathsCondition, message: 'no path' },
        ],
      },
    })),
    pods: four((n) => ({
      metadata: metadata(`p${n}`),
      spec: {
        nodeName: any('n1', 'n2'),
        hostNetwork: any(false, false, true),
        containers: [{ ports: ports() }],
        initContainers: [{ ports: ports(), restartPolicy: any('Always', undefined) }],
      },
      status: {
        phase: any('Running', 'Pending', 'Failed'),
        podIPs: any([], [{ ip: `10.42.1.${n}` }], [{ ip: `10.42.1.${n}` }, { ip: `fd00::${n}` }]),
      },
    })),
    services: [
      {
        metadata: {
          ...metadata('web', { 'service.beta.kubernetes.io/load-balancer-source-ranges': '192.0.2.0/24' }),
          ownerReferences: [{ uid: any('gateway', 'other') }],
          managedFields: [
            { manager: any('other', undefined), subresource: any('status', undefined), fieldsV1: { 'f:ingress': {} } },
          ],
        },
        spec: {
          type: 'LoadBalancer',
          clusterIP: any('10.43.0.1', 'None'),
          ports: [{ name: 'web', port: 80 }],
          externalTrafficPolicy: any('Local', 'Cluster'),
          healthCheckNodePort: 30000,
        },
        status: {
          loadBalancer: { ingress: [{ ip: '192.0.2.1', ipMode: 'Proxy' }] },
          conditions: [{ type: conditionType }],
        },
      },
    ],
    endpointslices: [
      {
        metadata: metadata(
          'web-1',
          { [externalAddressesAnnotation]: '10.42.1.1=192.0.2.9' },
          { 'kubernetes.io/service-name': 'web' },
        ),
        addressType: 'IPv4',
        ports: [{ name: 'web', port: 8080 }],
        endpoints: four((n) => ({
          addresses: [`10.42.1.${n}`],
          conditions: { ready: any(true, false), serving: any(true, false), terminating: any(true, false) },
          hostname: any(`p${n}`, undefined),
          nodeName: any('n1', 'n2'),
          hints: { forZones: [{ name: any('east', 'west') }] },
          targetRef: { kind: 'Pod', name: `p${n}`, uid: `uid-p${n}` },
        })),
      },
    ],
  };
});

const peer = { podSelector: { matchLabels: { app: 'a' } }, namespaceSelector: { matchLabels: { app: 'b' } } };
const ports = [{ port: 'web' }];
const policy = {
  metadata: { namespace: 'ns1', name: 'p' },
  spec: {
    podSelector: {},
    ingress: [{ from: [peer, { ipBlock: { cidr: '192.0.2.0/30' } }], ports }],
    egress: [{ ports }],
  },
};
const topology = { nodeName: 'n1', zone: 'east', nodeIps: ['192.0.2.1'] };
const uplink = { onLink: [parsePrefix('192.0.2.0/24')] };
const running = (uid) => ({ status: { podIPs: [{ ip: uid === 'uid-p1' ? '10.42.1.1' : '' }] } });

const users = {
  proxy: ({ services: [service], endpointslices }) => [
    serviceRules(service, endpointslices, topology),
    healthCheckOf(service, endpointslices, topology),
    externalAddressesOn(endpointslices),
  ],
  dns: ({ services: [service], endpointslices }) => serviceRecords(service, endpointslices, 'cluster.local'),
  haproxy: ({ services: [service], endpointslices, nodes }) => [
    serviceUpstream(service, service.spec.ports[0], { slicesOf: () => endpointslices }),
    servingNodes(nodes),
  ],
  gateway: ({ services: [service] }) =>
    ownAddresses({ metadata: { uid: 'gateway' } }, ['192.0.2.0/24'], { service: () => service }) ?? null,
  "HAProxy's guard": ({ pods, services, endpointslices }) => {
    const network = {
      policies: [{ ...policy, spec: { ...policy.spec, policyTypes: ['Ingress'] } }],
      pods,
      services,
      slicesOf: () => endpointslices,
      labelsOf: () => ({ app: 'b' }),
      isNodeAddress: (address) => address === '192.0.2.2',
    };
    const targets = [
      ['192.0.2.2', 8080],
      ['192.0.2.1', 80],
      ['10.42.1.1', 81],
    ];
    return targets.map(([address, port]) => mayReach('ns2', { address, port }, network));
  },
  'starting pods': ({ pods }) => {
    const starting = new StartingPods();
    const running = pods.filter(
      ({ spec, status }) => !spec.hostNetwork && status.phase !== 'Failed' && status.podIPs.length > 0,
    );
    for (const pod of running) starting.add(pod, [`10.42.1.${pod.metadata.name[1]}`]);
    return starting.applyTo(running).map((pod) => [pod.metadata.uid, running.includes(pod)]);
  },
  'load balancers': ({ services: [service], endpointslices, nodes }) => [
    candidatesFor(service, endpointslices, eligibleNodes(nodes)),
    hasForeignAddress(service),
    nodes.map(portStatesOf),
  ],
  routes: ({ nodes }) => [peersOf(nodes[0], nodes, uplink), nodes.map(findingsOn), nodes.map(internalIpsOf)],
  wireguard: ({ nodes }) => [
    wireguardPeers(nodes[0], nodes, { publicKey: '', peers: [] }),
    nodes.map(wireguardInputsOf),
  ],
  policies: (objects) => policyRules({ ...objects, nodeName: 'n1', policies: [policy] }),
  checkpoint: ({ endpointslices: [slice] }) =>
    withLocalEndpoints(slice, { nodeName: 'n1', pod: running, publishNotReady: new Set() }).endpoints.map(
      ({ addresses, conditions }) => [addresses, conditions],
    ),
};

const inView = (objects) =>
  Object.fromEntries(
    [pods, services, endpointslices, nodes, namespaces].map((resource) => [
      resource.resource,
      objects[resource.resource]
        .flatMap((object) => reducerOf(resource)(object) ?? [])
        .map((object) => applyDelta(undefined, JSON.parse(JSON.stringify(deltaOf('', object))))),
    ]),
  );

/** A whole object within a result stands for its name. */
const textOf = (result) =>
  JSON.stringify(result, (_key, value) => (value instanceof Map ? [...value] : (value?.metadata?.name ?? value)));

const samples = (await fc.sample(cluster, { numRuns: 100 })).map((objects) => [objects, inView(objects)]);
for (const [name, use] of Object.entries(users)) {
  t.test(name, async (t) => {
    const results = samples.map((sample) => sample.map((objects) => textOf(use(objects))));
    t.equal(results.find(([whole, reduced]) => whole !== reduced)?.join('\n'), undefined);
    t.ok(new Set(results.flat()).size > 1, 'the samples differ in what this part reads');
  });
}
