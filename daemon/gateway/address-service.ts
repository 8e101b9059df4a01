/**
 * The LoadBalancer Service that holds a Gateway's address. The service proxy ignores it, since HAProxy binds the address itself. Its
 * EndpointSlice names the nodes that have done so, and so may announce it.
 */

import { isDeepStrictEqual } from 'node:util';
import { type Gateway, gatewayGroup } from '../apimachinery/gateway-api.ts';
import { keyOf, splitKey } from '../apimachinery/object-key.ts';
import type { Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { digest } from '../haproxy/encoding.ts';
import type { References } from '../haproxy/referenced-objects.ts';
import type { ServingNode } from '../haproxy/serving-nodes.ts';
import { addressAnnotation, serviceNameOf, serviceOf } from './addresses.ts';
import { gatewayResource } from './gateway-objects.ts';
import type { GatewayState } from './listeners.ts';
import { nodesServing } from './statuses.ts';

export type Write = () => Promise<unknown>;
type Child = Service | EndpointSlice;

const manager = 'balsa-gateway';
const maxEndpoints = 1000;

function childOf({ metadata }: Gateway | Service, apiVersion: string, kind: string) {
  const { namespace = '', name = '', uid = '' } = metadata;
  return { namespace, name, ownerReferences: [{ apiVersion, kind, name, uid, controller: true }] };
}

function addressService({ gateway, own, listeners }: GatewayState): Service {
  const { labels, annotations = {} } = gateway.spec?.infrastructure ?? {};
  const { name = '' } = gateway.metadata;
  const ports = new Set(listeners.flatMap(({ unaccepted, spec }) => (unaccepted ? [] : spec.port)));
  return {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      ...childOf(gateway, gateway.apiVersion ?? '', 'Gateway'),
      name: serviceNameOf(gateway),
      annotations,
      labels: {
        ...labels,
        ...(name.length <= 63 && { [`${gatewayGroup}/gateway-name`]: name }),
        'service.kubernetes.io/service-proxy-name': manager,
      },
    },
    spec: {
      type: 'LoadBalancer',
      loadBalancerClass: 'balsa.io/pool',
      ...(own?.requested && { loadBalancerIP: own.requested }),
      allocateLoadBalancerNodePorts: false,
      externalTrafficPolicy: 'Local',
      ipFamilyPolicy: 'PreferDualStack',
      ports: [...ports].map((port) => ({ name: `port-${port}`, port, protocol: 'TCP' })),
    },
  };
}

function addressSlice(service: Service, nodes: readonly ServingNode[]): EndpointSlice {
  const metadata = childOf(service, 'v1', 'Service');
  return {
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: {
      ...metadata,
      labels: { 'kubernetes.io/service-name': metadata.name, 'endpointslice.kubernetes.io/managed-by': manager },
    },
    // Only `nodeName` is read. Nothing sends traffic to this type of address.
    addressType: 'FQDN',
    endpoints: nodes.slice(0, maxEndpoints).map(({ name }) => ({
      nodeName: name,
      addresses: [`${digest(name)}.node.invalid`],
      conditions: { ready: true },
    })),
  };
}

/** Others may add labels and annotations. Those that Balsa has applied and does not want must go. */
function hasMetadata({ metadata }: Child, { metadata: wanted }: Child): boolean {
  const entry = metadata.managedFields?.find((one) => one.manager === manager && one.operation === 'Apply');
  const applied = (entry?.fieldsV1 as Record<string, Record<string, object>> | undefined)?.['f:metadata'];
  const hasAll = (field: 'labels' | 'annotations'): boolean =>
    [
      ...Object.keys(wanted[field] ?? {}),
      ...Object.keys(applied?.[`f:${field}`] ?? {}).map((key) => key.slice(2)),
    ].every((key) => metadata[field]?.[key] === wanted[field]?.[key]);
  const isOwned = (metadata.ownerReferences ?? []).some(({ uid }) => uid === wanted.ownerReferences?.[0]?.uid);
  return isOwned && hasAll('labels') && hasAll('annotations');
}

function applying(client: ApiClient, wanted: Child): Write {
  const resource = wanted.kind === 'Service' ? services : endpointslices;
  const options = { type: 'apply', fieldManager: manager, force: true } as const;
  return () => client.patch<Child>(resource, splitKey(keyOf(wanted)), wanted, options);
}

function serviceWrite(client: ApiClient, wanted: Service, current: Service | undefined): Write | undefined {
  if (current === undefined) return applying(client, wanted);
  const spec = {
    selector: null,
    externalIPs: null,
    loadBalancerIP: null,
    loadBalancerSourceRanges: null,
    ...wanted.spec,
  };
  const ports = current.spec.ports?.map(({ name, port, protocol }) => ({ name, port, protocol }));
  const actual: Record<string, unknown> = { ...current.spec, ports };
  if (Object.entries(spec).every(([field, value]) => isDeepStrictEqual(actual[field] ?? null, value)))
    return hasMetadata(current, wanted) ? undefined : applying(client, wanted);
  // An apply would keep the ports and fields that others have added.
  const patch = { metadata: { resourceVersion: current.metadata.resourceVersion }, spec };
  return () => client.patch(services, splitKey(keyOf(wanted)), patch, { type: 'merge', fieldManager: manager });
}

function sliceWrite(client: ApiClient, wanted: EndpointSlice, current: EndpointSlice | undefined): Write | undefined {
  const isCurrent =
    current && hasMetadata(current, wanted) && isDeepStrictEqual(current.endpoints ?? [], wanted.endpoints);
  return isCurrent ? undefined : applying(client, wanted);
}

export interface AddressContext {
  readonly client: ApiClient;
  readonly references: References;
  readonly nodes: readonly ServingNode[];
  readonly hasPool: boolean;
}

/** Returns the next write that a Gateway's address needs, if any. `state` is undefined if the Gateway is not ours. */
export function addressWrite(
  gateway: Gateway,
  state: GatewayState | undefined,
  { client, references, nodes, hasPool }: AddressContext,
): Write | undefined {
  const { namespace = '', name = '', annotations, resourceVersion, deletionTimestamp } = gateway.metadata;
  if (deletionTimestamp) return undefined;
  const service = serviceOf(gateway, references);
  if (state?.own) {
    // A Gateway that becomes invalid keeps the address that it has.
    const isInvalid =
      state.unaccepted ||
      state.own.fault?.reason === 'AddressNotUsable' ||
      state.listeners.every(({ unaccepted }) => unaccepted);
    const wanted = addressService(state);
    const write = isInvalid ? undefined : serviceWrite(client, wanted, references.service(keyOf(wanted)));
    if (write || !service) return write;
    const slice = references.slicesOf(keyOf(service)).find(({ metadata }) => metadata.name === service.metadata.name);
    return sliceWrite(client, addressSlice(service, nodesServing(state, nodes)), slice);
  }
  if (service) {
    const preconditions = { uid: service.metadata.uid ?? '' };
    return () => client.delete(services, { namespace, name: serviceNameOf(gateway) }, { preconditions });
  }
  if (!state || !hasPool || annotations?.[addressAnnotation] === 'nodes') return undefined;
  // Only its status says that it stays at the nodes, and that is empty whenever none is Ready.
  const metadata = { resourceVersion, annotations: { [addressAnnotation]: 'nodes' } };
  return () =>
    client.patch(
      gatewayResource('Gateway', gateway.apiVersion?.split('/')[1]),
      { namespace, name },
      { metadata },
      { type: 'merge' },
    );
}
