// What one agent asks of the servers. agent.go plays this table, and check-agent.ts compares it with a real agent.
import { networkViewType } from '../../../daemon/apimachinery/network-view/frames.ts';
import { defaultPing, rarePing } from '../../../daemon/client/http2-liveness.ts';
import { renewalStepMs } from '../../../daemon/kubelet/node/node-lease.ts';
import { natKeepaliveMs } from '../../../daemon/lib/tcp-keepalive.ts';
import { type AgentLeafName, agentLeafRows } from '../../../daemon/pki/layout.ts';
import * as bodies from './agent-bodies.ts';

export interface AgentRequest {
  readonly as: AgentLeafName;
  readonly method: string;
  readonly path: string;
  /** Default: JSON. */
  readonly accept?: string;
  /** A watch that begins with the state, and has neither a list nor bookmarks. */
  readonly isBare?: boolean;
  readonly body?: object;
  readonly everyMs?: number;
  /** It is sent at a multiple of this on the clock. */
  readonly stepMs?: number;
}

const get = (as: AgentLeafName, path: string): AgentRequest => ({ as, method: 'GET', path });
const view = (as: AgentLeafName, path: string): AgentRequest => ({
  ...get(as, path),
  accept: `${networkViewType}, application/json`,
});
const bare = (path: string): AgentRequest => ({ ...get('kubelet', path), isBare: true });
const write = (method: string, path: string, body: object = {}): AgentRequest => ({
  as: 'kubelet',
  method,
  path,
  body,
});
const every = (seconds: number, request: AgentRequest): AgentRequest => ({ ...request, everyMs: seconds * 1000 });
const named = (path: string, name: string): string => `${path}?fieldSelector=metadata.name=${name}`;

const [nodes, services, namespaces] = ['/api/v1/nodes', '/api/v1/services', '/api/v1/namespaces'];
const [discovery, networking] = ['/apis/discovery.k8s.io/v1', '/apis/networking.k8s.io/v1'];
const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const leases = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const ownNode = `${nodes}/{node}`;
const podNamespace = `${namespaces}/{namespace}`;
const podStatus = `${podNamespace}/pods/{pod}/status`;

/** Each has a connection of its own. There is also a tunnel to each server. */
export const identities = agentLeafRows.map(({ name, commonName, organizations }) => ({
  name,
  user: commonName('{node}'),
  groups: organizations,
}));

export const watches: readonly AgentRequest[] = [
  get('kubelet', '/api/v1/pods?fieldSelector=spec.nodeName={node}'),
  bare(named(nodes, '{node}')),
  view('kube-proxy', nodes),
  get('kube-proxy', named(nodes, '{node}')),
  view('kube-proxy', services),
  view('kube-proxy', `${discovery}/endpointslices`),
  get(
    'kube-proxy',
    `${discovery}/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name=kubernetes`,
  ),
  get('coredns', named(`${namespaces}/kube-system/configmaps`, 'coredns-custom')),
  get('balsa-network', named(`${namespaces}/kube-system/configmaps`, 'balsa-network-encryption')),
  view('balsa-network', `${networking}/networkpolicies`),
  view('balsa-network', namespaces),
  get('balsa-ingress', `${networking}/ingresses`),
  get('balsa-ingress', `${networking}/ingressclasses`),
  get('balsa-ingress', named(crds, 'gateways.gateway.networking.k8s.io')),
];

/** Further ones, in a cluster that has a NetworkPolicy. */
export const policyWatches: readonly AgentRequest[] = [view('balsa-network', '/api/v1/pods')];

/** Without a starting node's Events, and its reads of its own objects. */
export const registration: readonly AgentRequest[] = [
  write('POST', nodes, bodies.node),
  write('POST', '/apis/storage.k8s.io/v1/csinodes', bodies.csiNode),
  write('POST', leases, bodies.lease),
  write('PATCH', ownNode, bodies.haproxyReport),
  write('PATCH', `${ownNode}/status`, bodies.nodeReady),
];

export const periodic: readonly AgentRequest[] = [
  { ...every(10, write('PATCH', `${leases}/{node}`, { spec: { renewTime: '{microNow}' } })), stepMs: renewalStepMs },
  every(300, write('PATCH', `${ownNode}/status`, bodies.nodeReady)),
  // After another client has changed the Node.
  every(300, get('kubelet', ownNode)),
];

/** For the node's first pod in a namespace. */
export const namespaceStart: readonly AgentRequest[] = [get('kubelet', `${podNamespace}/configmaps/kube-root-ca.crt`)];

export const podStart: readonly AgentRequest[] = [
  write('PATCH', podStatus, bodies.podStatus('admitted')),
  write('POST', `${podNamespace}/serviceaccounts/default/token`, bodies.tokenRequest),
  write('PATCH', podStatus, bodies.podStatus('sandbox')),
  ...['Pulled', 'Created', 'Started'].map((reason) => write('POST', `${podNamespace}/events`, bodies.podEvent(reason))),
  write('PATCH', podStatus, bodies.podStatus('running')),
];

export const podStop: readonly AgentRequest[] = [
  write('POST', `${podNamespace}/events`, bodies.podEvent('Killing')),
  write('PATCH', podStatus, bodies.podEnded('Running')),
  write('PATCH', podStatus, bodies.podEnded('Succeeded')),
  write('DELETE', `${podNamespace}/pods/{pod}`, { gracePeriodSeconds: 0 }),
];

/** One for each node that has pods, in the namespace of any of them. */
export const rootCaWatch: AgentRequest = bare(named(`${podNamespace}/configmaps`, 'kube-root-ca.crt'));

// These are not in an audit log: see http2-pool.ts and agent-tunnels.ts in daemon/. A ping follows so long a silence.
export const pingMs = defaultPing.every;
/** Of the connections other than the kubelet's. */
export const rarePingMs = rarePing.idleEvery;
export const tunnelPingMs = 55_000;
export const keepAliveMs = natKeepaliveMs;
export const connectTimeoutMs = 13_000;
