// What a Kubernetes node asks of kube-apiserver: its kubelet, kube-proxy, and a policy agent that watches all pods.
import * as bodies from './agent-bodies.ts';

const policyAgent = 'policy-agent';

export const policyAgentRole: readonly string[] = [
  `create clusterrole ${policyAgent} --verb=list,watch --resource=pods,namespaces,networkpolicies`,
  `create clusterrolebinding ${policyAgent} --clusterrole=${policyAgent} --user=${policyAgent}`,
];

const get = (as: string, path: string): object => ({ as, method: 'GET', path });
const write = (method: string, path: string, body: object): object => ({ as: 'kubelet', method, path, body });

/** `message` has field numbers as its keys. Patches are JSON, as a kubelet's are. */
const writeProtobuf = (
  method: string,
  path: string,
  [apiVersion, kind]: readonly string[],
  message: object,
): object => ({
  as: 'kubelet',
  method,
  path,
  protobuf: { 1: { 1: apiVersion, 2: kind }, 2: message },
});

const nodes = '/api/v1/nodes';
const ownNode = `${nodes}?fieldSelector=metadata.name={node}`;
const services = '/api/v1/services?fieldSelector=spec.clusterIP!=None';
const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const podNamespace = '/api/v1/namespaces/{namespace}';
const pod = `${podNamespace}/pods/{pod}`;

const renewLease = writeProtobuf('PUT', `${leases}/{node}`, ['coordination.k8s.io/v1', 'Lease'], {
  1: { 1: '{node}', 3: 'kube-node-lease', 6: '{version}' },
  2: { 1: '{node}', 2: 40, 4: '{now}' },
});

const requestToken = writeProtobuf(
  'POST',
  `${podNamespace}/serviceaccounts/default/token`,
  ['authentication.k8s.io/v1', 'TokenRequest'],
  { 2: { 3: { 1: 'Pod', 2: 'v1', 3: '{pod}', 4: '{uid}' }, 4: 3607 } },
);

const podEvent = (reason: string): object =>
  writeProtobuf('POST', `${podNamespace}/events`, ['v1', 'Event'], {
    1: { 1: '{pod}.{id}' },
    2: { 1: 'Pod', 2: '{namespace}', 3: '{pod}', 4: '{uid}', 5: 'v1', 7: 'spec.containers{c}' },
    3: reason,
    4: `Container ${reason.toLowerCase()}`,
    5: { 1: 'kubelet', 2: '{node}' },
    6: '{now}',
    7: '{now}',
    8: 1,
    9: 'Normal',
    14: 'kubelet',
    15: '{node}',
  });

/** A kubelet reads a pod before each patch of its status. */
const reportStatus = (stage: 'admitted' | 'running'): object[] => [
  get('kubelet', pod),
  write('PATCH', `${pod}/status`, bodies.podStatus(stage)),
];

const nodeReady = write('PATCH', `${nodes}/{node}/status`, bodies.nodeReady);

export const kubernetesTraffic: object = {
  accept: 'application/vnd.kubernetes.protobuf,application/json',
  identities: [
    { name: 'kubelet', user: 'system:node:{node}', groups: ['system:nodes'] },
    { name: 'kube-proxy', user: 'system:kube-proxy' },
    { name: policyAgent, user: policyAgent },
  ],
  watches: [
    get('kubelet', '/api/v1/pods?fieldSelector=spec.nodeName={node}'),
    get('kubelet', ownNode),
    get('kubelet', services),
    get('kubelet', '/apis/storage.k8s.io/v1/csidrivers'),
    get('kubelet', '/apis/node.k8s.io/v1/runtimeclasses'),
    get('kube-proxy', ownNode),
    get('kube-proxy', `${services}&labelSelector=!service.kubernetes.io/service-proxy-name`),
    get('kube-proxy', '/apis/discovery.k8s.io/v1/endpointslices?labelSelector=!service.kubernetes.io/headless'),
    get('kube-proxy', '/apis/networking.k8s.io/v1/servicecidrs'),
    get(policyAgent, '/api/v1/pods'),
    get(policyAgent, '/api/v1/namespaces'),
    get(policyAgent, '/apis/networking.k8s.io/v1/networkpolicies'),
  ],
  namespaceWatches: [get('kubelet', `${podNamespace}/configmaps?fieldSelector=metadata.name=kube-root-ca.crt`)],
  registration: [
    write('POST', nodes, bodies.node),
    write('POST', '/apis/storage.k8s.io/v1/csinodes', bodies.csiNode),
    write('POST', leases, bodies.lease),
    nodeReady,
  ],
  periodic: [
    { ...renewLease, everyMs: 10_000 },
    { ...nodeReady, everyMs: 300_000 },
  ],
  podStart: [
    ...reportStatus('admitted'),
    requestToken,
    ...['Pulled', 'Created', 'Started'].map(podEvent),
    ...reportStatus('running'),
  ],
  // Those of client-go.
  windowBytes: 4 << 20,
  pingMs: 30_000,
  rarePingMs: 30_000,
  keepAliveMs: 30_000,
  connectTimeoutMs: 40_000,
};
