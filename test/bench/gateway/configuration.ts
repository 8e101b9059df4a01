import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { gatewayCrds } from '../../integration/ingress/gateway-crds.ts';

const group = 'gateway.networking.k8s.io';
const apiVersion = `${group}/v1`;
export const gatewayPorts = { balsa: { http: 80, https: 443 }, traefik: { http: 8000, https: 8443 } };
const upstreamPorts = { one: 9001, two: 9002 };

export const hostOf = (index: number): string => `r${index}.bench.test`;

/** An HAProxy that answers with the Service's name and the header `x-tag`. */
export const upstreamConfig = (address: string): string =>
  `global\n  nbthread 1\n  maxconn 4000\ndefaults\n  mode http\n  timeout client 5m\n${Object.entries(upstreamPorts)
    .map(
      ([name, port]) =>
        `frontend ${name}\n  bind ${address}:${port}\n  http-request return content-type text/plain lf-string ${name}%[req.hdr(x-tag)]\n`,
    )
    .join('')}`;

export const gatewayObjects = (address: string, { cert, key }: KeyPair): object[] => [
  {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'bench' },
    type: 'kubernetes.io/tls',
    stringData: { 'tls.crt': cert, 'tls.key': key },
  },
  ...Object.entries(upstreamPorts).flatMap(([name, port]) => [
    { apiVersion: 'v1', kind: 'Service', metadata: { name }, spec: { ports: [{ port: 80 }] } },
    {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: { name, labels: { 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      ports: [{ port }],
      endpoints: [{ addresses: [address], conditions: { ready: true } }],
    },
  ]),
  {
    apiVersion,
    kind: 'GatewayClass',
    metadata: { name: 'traefik' },
    spec: { controllerName: 'traefik.io/gateway-controller' },
  },
  ...Object.entries(gatewayPorts).map(([name, { http, https }]) => {
    const allowedRoutes = { namespaces: { from: 'Same' } };
    const tls = { mode: 'Terminate', certificateRefs: [{ group: '', kind: 'Secret', name: 'bench' }] };
    const listeners = [
      { name: 'http', port: http, protocol: 'HTTP', allowedRoutes },
      { name: 'https', port: https, protocol: 'HTTPS', allowedRoutes, tls },
    ];
    return { apiVersion, kind: 'Gateway', metadata: { name }, spec: { gatewayClassName: name, listeners } };
  }),
];

/** A route of both Gateways. It spells out the defaults, which the CRDs of the tests lack. */
export function httpRoute(index: number, service: string, tagged: boolean): object {
  const tag = {
    type: 'RequestHeaderModifier',
    requestHeaderModifier: { set: [{ name: 'x-tag', value: String(index) }] },
  };
  const rule = {
    matches: [{ path: { type: 'PathPrefix', value: '/' } }],
    backendRefs: [{ group: '', kind: 'Service', name: service, port: 80, weight: 1 }],
    filters: tagged ? [tag] : [],
  };
  const parentRefs = Object.keys(gatewayPorts).map((name) => ({ group, kind: 'Gateway', name }));
  const spec = { parentRefs, hostnames: [hostOf(index)], rules: [rule] };
  return { apiVersion, kind: 'HTTPRoute', metadata: { name: `r${index}` }, spec };
}

/** Traefik waits for all kinds of the standard channel. */
export const crds = Object.entries({
  GatewayClass: 'gatewayclasses',
  Gateway: 'gateways',
  HTTPRoute: 'httproutes',
  GRPCRoute: 'grpcroutes',
  TLSRoute: 'tlsroutes',
  ReferenceGrant: 'referencegrants',
  BackendTLSPolicy: 'backendtlspolicies',
}).map(([kind, plural]) => {
  const [{ metadata, spec, ...crd }] = gatewayCrds;
  const versions = ['v1', 'v1beta1'].map((name) => ({ ...spec.versions[0], name, storage: name === 'v1' }));
  const scope = kind === 'GatewayClass' ? 'Cluster' : 'Namespaced';
  return {
    ...crd,
    metadata: { ...metadata, name: `${plural}.${group}` },
    spec: { group, scope, names: { kind, plural }, versions },
  };
});
