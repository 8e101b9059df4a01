import { isPodTerminal } from '../../apimachinery/conditions.ts';
import type { Pod, Service, ServicePort } from '../../apimachinery/types/core-v1.ts';
import { endpointslices } from '../../apimachinery/types/resources.ts';
import type { TcpAddress } from '../../transport/tunnel/tunnel.ts';
import type { Registry } from '../registry/registry.ts';

export interface ServiceEndpoint extends TcpAddress {
  /** Whether the endpoint refers to a pod of the Service's namespace that really has this address. */
  readonly isPod: boolean;
  /** The node of the endpoint's pod. A tunnel bypasses NetworkPolicies, so it is used only for endpoints that are pods. */
  readonly node: string | undefined;
}

/** The ready endpoints of a Service's port, beginning at a random one. */
export function readyEndpoints(
  registry: Registry,
  { metadata }: Service,
  { name = '' }: ServicePort,
): ServiceEndpoint[] {
  const pods = registry.require('', 'v1', 'pods');
  const endpoints = registry
    .allCached(endpointslices, metadata.namespace)
    .filter((slice) => slice.metadata.labels?.['kubernetes.io/service-name'] === metadata.name)
    .flatMap((slice) => {
      const port = slice.ports?.find((candidate) => (candidate.name ?? '') === name)?.port;
      if (port === undefined || slice.addressType === 'FQDN') return [];
      return (slice.endpoints ?? [])
        .filter(({ conditions }) => conditions?.ready !== false)
        .flatMap(({ addresses, targetRef: ref }) => {
          const key = ref?.namespace === metadata.namespace ? `${ref?.namespace}/${ref?.name}` : '';
          const pod = registry.objects.cached(pods, key)?.object as Pod | undefined;
          const ips = pod === undefined || isPodTerminal(pod) ? [] : (pod.status?.podIPs ?? []);
          return addresses.map((host) => {
            const isPod = ips.some(({ ip }) => ip === host);
            return { host, port, isPod, node: isPod ? pod?.spec?.nodeName : undefined };
          });
        });
    });
  const first = Math.floor(Math.random() * endpoints.length);
  return [...endpoints.slice(first), ...endpoints.slice(0, first)];
}
