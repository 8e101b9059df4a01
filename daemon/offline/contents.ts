import { publicKeyAnnotation, relaysAnnotation } from '../apimachinery/balsa/network-encryption.ts';
import { routingAnnotation } from '../apimachinery/balsa/pod-network.ts';
import { externalAddressesAnnotation } from '../apimachinery/balsa/server-addresses.ts';
import { isPodTerminal } from '../apimachinery/conditions.ts';
import { nodeIpsAnnotation } from '../apimachinery/node-addresses.ts';
import { splitKey } from '../apimachinery/object-key.ts';
import { referencesOf } from '../apimachinery/pod-references.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import { servedPortsOf } from '../apimachinery/served-ports.ts';
import type { CustomResourceDefinition } from '../apimachinery/types/apiextensions-v1.ts';
import type { TokenRequest } from '../apimachinery/types/authentication-v1.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import {
  configmaps,
  endpointslices,
  networkpolicies,
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  runtimeclasses,
  secrets,
  serviceaccounts,
  services,
} from '../apimachinery/types/resources.ts';
import type { ApiClient, ObjectKey } from '../client/api-client.ts';
import type { InformerOptions } from '../client/informer.ts';

/** Informers with the same resource and selectors share one collection. */
export const collectionKey = ({ resource }: Resource, options: InformerOptions = {}): string =>
  [resource, options.namespace, options.labelSelector, options.fieldSelector].join('|');

export const ownPodsKey = (nodeName: string): string =>
  collectionKey(pods, { fieldSelector: `spec.nodeName=${nodeName}` });

/** A checkpoint without one of these is neither written nor used. Any other collection that it lacks counts as empty. */
export const requiredCollections = (nodeName: string): string[] => [
  ownPodsKey(nodeName),
  ...[networkpolicies, nodes, services, endpointslices].map((resource) => collectionKey(resource)),
];

const identityOf = ({ metadata: { name, namespace, uid, labels } = {} }: KubernetesObject): object => ({
  name,
  namespace,
  uid,
  labels,
});

/** Returns what is kept of an object. A change to anything else causes no write. */
export type Trim = (object: never) => object;

export function withoutBookkeeping(object: KubernetesObject): object {
  const { resourceVersion: _version, managedFields: _fields, ...metadata } = object.metadata ?? {};
  return { ...object, metadata };
}

function annotationsOf({ metadata }: KubernetesObject, ...names: string[]): object {
  const kept = Object.entries(metadata?.annotations ?? {}).filter(([name]) => names.includes(name));
  return kept.length === 0 ? {} : { annotations: Object.fromEntries(kept) };
}

const trimNode = ({ apiVersion, kind, ...node }: Node): object => ({
  apiVersion,
  kind,
  metadata: {
    ...identityOf(node),
    ...annotationsOf(node, nodeIpsAnnotation, publicKeyAnnotation, relaysAnnotation, routingAnnotation),
  },
  spec: node.spec,
  status: { addresses: node.status?.addresses },
});

const trimSlice = (slice: EndpointSlice): object => ({
  ...slice,
  metadata: { ...identityOf(slice), ...annotationsOf(slice, externalAddressesAnnotation) },
});

/** Keeps only the fields that a NetworkPolicy can select. The environment of other nodes' pods stays off this disk. */
const trimPeerPod = ({ apiVersion, kind, metadata, spec, status }: Pod): object => ({
  apiVersion,
  kind,
  metadata: identityOf({ metadata }),
  spec: {
    nodeName: spec.nodeName,
    hostNetwork: spec.hostNetwork,
    containers: [{ name: '', ports: servedPortsOf({ metadata, spec }) }],
  },
  status: { phase: status?.phase, podIP: status?.podIP, podIPs: status?.podIPs },
});

/** Which versions are served. The schemas are most of a CRD. */
const trimCrd = ({ spec, status, ...crd }: CustomResourceDefinition): object => ({
  metadata: identityOf(crd),
  spec: { versions: spec.versions.map(({ name, served }) => ({ name, served })) },
  status: { conditions: status?.conditions },
});

export function trimOf(key: string): Trim {
  if (key.startsWith('customresourcedefinitions|')) return trimCrd;
  if (key === collectionKey(pods)) return trimPeerPod;
  if (key.startsWith('nodes|')) return trimNode;
  return key.startsWith('endpointslices|') ? trimSlice : withoutBookkeeping;
}

/** The resources that the kubelet reads by name to start a pod. */
const podResources: ReadonlyMap<string, Resource> = new Map(
  [configmaps, secrets, persistentvolumeclaims, persistentvolumes, runtimeclasses].map((one) => [one.resource, one]),
);

export const isPodResource = ({ resource }: Resource): boolean => podResources.has(resource);

export const objectKey = ({ resource }: Resource, { namespace, name }: ObjectKey): string =>
  `${resource} ${namespace === undefined ? '' : `${namespace}/`}${name}`;

export const tokenKey = ({ spec }: TokenRequest): string =>
  `token ${spec.boundObjectRef?.uid} ${spec.expirationSeconds} ${spec.audiences?.join()}`;

/** The pods that may need `key`: a token is for one pod alone. */
export function candidatesFor(key: string, ownPods: readonly Pod[]): readonly Pod[] {
  const [kind, uid] = key.split(' ');
  return kind === 'token' ? ownPods.filter(({ metadata }) => (metadata.uid ?? '') === uid) : ownPods;
}

export type Fetch = (client: ApiClient) => Promise<unknown>;

function tokenRequestsOf({ metadata: { name = '', uid = '' }, spec }: Pod): TokenRequest[] {
  return (spec.volumes ?? [])
    .flatMap(({ projected }) => projected?.sources ?? [])
    .flatMap(({ serviceAccountToken }) => serviceAccountToken ?? [])
    .map(({ audience, expirationSeconds = 3600 }) => ({
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      metadata: {},
      spec: {
        audiences: audience ? [audience] : [],
        expirationSeconds,
        boundObjectRef: { apiVersion: 'v1', kind: 'Pod', name, uid },
      },
    }));
}

/** The objects and tokens that these pods need to start, by key. `volumeOf` returns the PersistentVolume of a claim's key. */
export function neededBy(ownPods: readonly Pod[], volumeOf: (key: string) => string | undefined): Map<string, Fetch> {
  const needed = new Map<string, Fetch>();
  const need = (resource: Resource, key: ObjectKey): void =>
    void needed.set(objectKey(resource, key), (client) => client.get(resource, key));
  for (const pod of ownPods) {
    if (isPodTerminal(pod) || pod.metadata.deletionTimestamp !== undefined) continue;
    for (const reference of referencesOf(pod)) {
      const [plural = '', key = ''] = reference.split(' ');
      const resource = podResources.get(plural);
      if (resource !== undefined) need(resource, splitKey(key));
      const volume = volumeOf(reference);
      if (volume) need(persistentvolumes, { name: volume });
    }
    if (pod.spec.runtimeClassName) need(runtimeclasses, { name: pod.spec.runtimeClassName });
    const account = { namespace: pod.metadata.namespace ?? '', name: pod.spec.serviceAccountName ?? 'default' };
    for (const request of tokenRequestsOf(pod))
      needed.set(tokenKey(request), (client) => client.createSubresource(serviceaccounts, account, 'token', request));
  }
  return needed;
}
