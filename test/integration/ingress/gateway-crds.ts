import { gatewayGroup as group } from '../../../daemon/apimachinery/gateway-api.ts';
import { type GatewayKind, gatewayResource } from '../../../daemon/gateway/gateway-objects.ts';

const kinds: readonly GatewayKind[] = [
  'GatewayClass',
  'Gateway',
  'HTTPRoute',
  'GRPCRoute',
  'TLSRoute',
  'TCPRoute',
  'ListenerSet',
  'BackendTLSPolicy',
  'ReferenceGrant',
];

/** Older releases serve ReferenceGrant only as v1beta1. */
export const resourceOf = (kind: GatewayKind) => gatewayResource(kind, kind === 'ReferenceGrant' ? 'v1beta1' : 'v1');

/** In the namespace `default`, unless `metadata` names another. */
export function gatewayObject(kind: GatewayKind, name: string, spec: object, metadata: object = {}) {
  const { version, namespaced } = resourceOf(kind);
  const place = namespaced ? { namespace: 'default', name, ...metadata } : { name };
  return { apiVersion: `${group}/${version}`, kind, metadata: place, spec };
}

/** The CRDs of Gateway API without their schemas, and so without defaults and validation. */
export const gatewayCrds = kinds.map(resourceOf).map(({ version, resource, kind, namespaced }) => ({
  apiVersion: 'apiextensions.k8s.io/v1',
  kind: 'CustomResourceDefinition',
  metadata: { name: `${resource}.${group}`, annotations: { 'api-approved.kubernetes.io': 'unapproved, for tests' } },
  spec: {
    group,
    scope: namespaced ? 'Namespaced' : 'Cluster',
    names: { kind, plural: resource },
    versions: [
      {
        name: version,
        served: true,
        storage: true,
        subresources: { status: {} },
        schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
      },
    ],
  },
}));
