// The network view: the fields that a node's proxy, DNS, routes, NetworkPolicies and HAProxy use of the whole cluster's objects.
// A change to the kept fields needs a new version in `networkViewType`, because agents and servers of two releases meet.
// Servers must then serve the previous version too, for the rolling upgrade.
import { isPodTerminal } from '../conditions.ts';
import type { KubernetesObject, Resource } from '../resource.ts';
import type { Container, Namespace, Node, Pod, Service } from '../types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../types/discovery-v1.ts';
import type { ObjectMeta } from '../types/meta-v1.ts';
import type { NetworkPolicy } from '../types/networking-v1.ts';

/** Returns the object as the view has it, or undefined if the object is not in the view. */
export type Reducer = (object: KubernetesObject) => KubernetesObject | undefined;

const lastAppliedAnnotation = 'kubectl.kubernetes.io/last-applied-configuration';

const identityOf = ({ name, namespace, uid, labels }: ObjectMeta): ObjectMeta => ({ name, namespace, uid, labels });

function metadataOf(metadata: ObjectMeta, keepsAnnotation: (name: string) => boolean): ObjectMeta {
  const { resourceVersion: _version, managedFields: _fields, annotations = {}, ...rest } = metadata;
  const kept = Object.entries(annotations).filter(([name]) => keepsAnnotation(name));
  return { ...rest, annotations: kept.length === 0 ? undefined : Object.fromEntries(kept) };
}

const isNotLastApplied = (name: string): boolean => name !== lastAppliedAnnotation;

/** Keeps the ports that a policy can name, and host ports. */
function reduceContainers(containers: readonly Container[] = []): Container[] {
  return containers.flatMap(({ ports: all = [], restartPolicy }) => {
    const ports = all.filter(({ name, hostPort }) => name || hostPort);
    return ports.length === 0 ? [] : { name: '', ports, restartPolicy };
  });
}

/** Keeps a pod that has, or will get, an address of its own. */
function reducePod(pod: Pod): Pod | undefined {
  const { metadata, spec, status } = pod;
  if (!spec?.nodeName || spec.hostNetwork === true) return undefined;
  const podIPs = status?.podIPs ?? (status?.podIP ? [{ ip: status.podIP }] : undefined);
  const initContainers = reduceContainers(spec.initContainers);
  return {
    metadata: identityOf(metadata),
    spec: {
      nodeName: spec.nodeName,
      containers: reduceContainers(spec.containers),
      ...(initContainers.length > 0 && { initContainers }),
    },
    status: isPodTerminal(pod) ? { phase: status?.phase } : { podIPs },
  };
}

/** The managers of the status tell which load balancer has written the addresses. */
function reduceService({ metadata, spec, status }: Service): Service {
  const managedFields = metadata.managedFields
    ?.filter(({ subresource }) => subresource === 'status')
    .map(({ manager, subresource, fieldsV1 }) => ({ manager, subresource, fieldsV1 }));
  return { metadata: { ...metadataOf(metadata, isNotLastApplied), managedFields }, spec, status };
}

/** A node that runs from its checkpoint finds the endpoints of its own pods by their UIDs. */
const reduceEndpoint = ({ targetRef, ...endpoint }: Endpoint): Endpoint => ({
  ...endpoint,
  targetRef: targetRef && { kind: targetRef.kind, uid: targetRef.uid },
});

const reduceSlice = ({ metadata, addressType, ports, endpoints }: EndpointSlice): EndpointSlice => ({
  metadata: metadataOf(metadata, isNotLastApplied),
  addressType,
  ports,
  endpoints: (endpoints ?? []).map(reduceEndpoint),
});

const nodeAnnotations: ReadonlySet<string> = new Set(
  ['node-ips', 'pod-routing', 'wireguard-public-key', 'wireguard-relays', 'haproxy', 'load-balancer-ports'].map(
    (name) => `balsa.io/${name}`,
  ),
);

const reduceNode = ({ metadata, spec, status }: Node): Node => ({
  metadata: metadataOf(metadata, (name) => nodeAnnotations.has(name)),
  spec,
  status: {
    addresses: status?.addresses,
    conditions: status?.conditions?.map(({ lastHeartbeatTime: _heartbeat, ...condition }) => condition),
  },
});

const reduceNamespace = ({ metadata }: Namespace): KubernetesObject => ({ metadata: identityOf(metadata) });

const reducePolicy = ({ metadata, spec }: NetworkPolicy): NetworkPolicy => ({ metadata: identityOf(metadata), spec });

const reducers: ReadonlyMap<string, (object: never) => KubernetesObject | undefined> = new Map(
  Object.entries({
    '/v1/pods': reducePod,
    '/v1/services': reduceService,
    '/v1/nodes': reduceNode,
    '/v1/namespaces': reduceNamespace,
    'discovery.k8s.io/v1/endpointslices': reduceSlice,
    'networking.k8s.io/v1/networkpolicies': reducePolicy,
  }),
);

/** Undefined: the resource has no network view. */
export const reducerOf = ({
  group,
  version,
  resource,
}: Pick<Resource, 'group' | 'version' | 'resource'>): Reducer | undefined =>
  reducers.get(`${group}/${version}/${resource}`) as Reducer | undefined;

const isolationOf = ({ spec }: NetworkPolicy): string => JSON.stringify([spec?.podSelector, spec?.policyTypes]);

/** Whether a policy comes, goes or selects other pods. That must not wait for a batch, because those pods may be about to start. */
export const mayIsolate = ({ kind }: Resource, before?: KubernetesObject, after?: KubernetesObject): boolean =>
  kind === 'NetworkPolicy' &&
  (before === undefined ||
    after === undefined ||
    isolationOf(before as NetworkPolicy) !== isolationOf(after as NetworkPolicy));
