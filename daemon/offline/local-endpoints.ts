import { isPodReady } from '../apimachinery/conditions.ts';
import { serviceKeyOf } from '../apimachinery/endpoint-slices.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import type { Endpoint, EndpointSlice } from '../apimachinery/types/discovery-v1.ts';

export interface LocalPods {
  readonly nodeName: string;
  /** Returns a pod of this node with its current status, unless it does not run here. */
  readonly pod: (uid: string) => Pod | undefined;
  /** The Services with `publishNotReadyAddresses`, as `namespace/name`. */
  readonly publishNotReady: ReadonlySet<string>;
}

export const isLocalEndpoint = ({ nodeName, targetRef }: Endpoint, ownName: string): boolean =>
  nodeName === ownName && targetRef?.kind === 'Pod';

/** Does the EndpointSlice controller's job for this node's pods: their endpoints follow their readiness, or go if the pod is not there. */
export function withLocalEndpoints(slice: EndpointSlice, { nodeName, pod, publishNotReady }: LocalPods): EndpointSlice {
  const service = serviceKeyOf(slice);
  const endpoints = (slice.endpoints ?? []).flatMap((endpoint): Endpoint[] => {
    if (!isLocalEndpoint(endpoint, nodeName)) return [endpoint];
    const local = pod(endpoint.targetRef?.uid ?? '');
    if (local?.status?.podIPs?.some(({ ip }) => endpoint.addresses.includes(ip)) !== true) return [];
    const serving = isPodReady(local);
    return [
      { ...endpoint, conditions: { ready: serving || publishNotReady.has(service), serving, terminating: false } },
    ];
  });
  return { ...slice, endpoints };
}
