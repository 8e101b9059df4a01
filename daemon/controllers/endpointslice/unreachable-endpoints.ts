// Kubernetes keeps a dead node's pods in the endpoints for 50 s. With fast-failover they turn unready as soon as the node
// is suspected, so that Traefik, Cilium and every other reader of endpoints avoids them as Balsa's own proxy does.
//
// A suspicion may be wrong, so it never takes away the last endpoints of a Service's port. It comes from the leader's own
// probes or from its verdict, so no agent can remove the endpoints of another node.

import { isPodReady } from '../../apimachinery/conditions.ts';
import type { Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { fastFailoverChoiceOf } from '../../node-loss/rules/fast-failover-annotation.ts';
import { isPresumedServing } from '../../node-loss/rules/node-loss.ts';
import { belongsInEndpoints, endpointPortsOf, podIpsOf } from './pod-endpoint.ts';

/** The ports, in each IP family, that the pod serves for this Service. */
function offersOf(service: Service, pod: Pod): string[] {
  const ports = ['any', ...endpointPortsOf(service, pod).map(({ name }) => `port ${name}`)];
  return podIpsOf(pod).flatMap((ip) => ports.map((port) => `${ip.includes(':') ? 'IPv6' : 'IPv4'} ${port}`));
}

function withReadiness(pod: Pod, status: 'True' | 'False'): Pod {
  const conditions = pod.status?.conditions?.map((one) => (one.type === 'Ready' ? { ...one, status } : one));
  return { ...pod, status: { ...pod.status, conditions } };
}

const servingAmong = (pods: Pod[], isUnreachable: (pod: Pod) => boolean): Pod[] =>
  pods.filter((pod) => !isUnreachable(pod) && isPodReady(pod) && belongsInEndpoints(pod, false));

/** A pod that is unready only because its `balsad` is silent gets a Service's traffic until another pod can take it. */
export function withLastEndpointsReady(pods: Pod[], isUnreachable: (pod: Pod) => boolean): Pod[] {
  if (!pods.some(isPresumedServing) || servingAmong(pods, isUnreachable).length > 0) return pods;
  return pods.map((pod) => (isPresumedServing(pod) ? withReadiness(pod, 'True') : pod));
}

/** Returns a Service's pods as its endpoints are to show them. */
export function withUnreachableUnready(service: Service, pods: Pod[], isUnreachable: (pod: Pod) => boolean): Pod[] {
  if (!pods.some(isUnreachable) || pods.some((pod) => fastFailoverChoiceOf(pod) === false)) return pods;

  const offered = new Set(servingAmong(pods, isUnreachable).flatMap((pod) => offersOf(service, pod)));
  const isAvoided = (pod: Pod): boolean =>
    isUnreachable(pod) && offersOf(service, pod).every((offer) => offered.has(offer));
  return pods.map((pod) => (isAvoided(pod) ? withReadiness(pod, 'False') : pod));
}
