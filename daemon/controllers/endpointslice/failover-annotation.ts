import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { fastFailoverChoiceOf } from '../../node-loss/rules/fast-failover-annotation.ts';
import { type WorkloadLookups, whyRunsOnce } from '../../node-loss/rules/run-twice.ts';
import { belongsInEndpoints } from './pod-endpoint.ts';

/** These create a replacement only after the pod has stopped, so holding the pod never makes it run twice. */
const patientControllers = ['StatefulSet', 'DaemonSet'];

function mayHandOverTraffic(pod: Pod, lookups: WorkloadLookups): boolean {
  const reason = whyRunsOnce(pod, lookups);
  if (reason === undefined || patientControllers.includes(controllerOf(pod)?.kind ?? '')) return true;
  // Balsa does not know when an operator replaces its pods, so only their owner can say that they may run twice.
  return reason === 'OtherController' && fastFailoverChoiceOf(pod) === true;
}

/**
 * The value of `balsa.io/fast-failover` on the slices of a Service with these pods. With `true`, a kubelet may hold a
 * stopping pod, and a proxy may reset the connections to a lost pod, each only while another endpoint takes over.
 */
export function failoverAnnotationOf(
  pods: readonly Pod[],
  lookups: WorkloadLookups,
  fastFailover: boolean,
): 'true' | 'false' | undefined {
  const endpoints = pods.filter((pod) => belongsInEndpoints(pod, true));
  if (endpoints.some((pod) => fastFailoverChoiceOf(pod) === false)) return 'false';
  const mayHandOver =
    fastFailover && endpoints.length > 0 && endpoints.every((pod) => mayHandOverTraffic(pod, lookups));
  return mayHandOver ? 'true' : undefined;
}
