import { parseQuantity } from '../../apimachinery/quantity.ts';
import { decidesQosClass } from '../../apimachinery/quota-usage.ts';
import type { Container, Pod } from '../../apimachinery/types/core-v1.ts';
import type { QosClass } from '../../host/cgroup-names.ts';

const computeResources = ['cpu', 'memory'] as const;

const amount = (list: Readonly<Record<string, string>> | undefined, name: string): bigint =>
  list?.[name] === undefined ? 0n : parseQuantity(list[name]).nanos;

type Requirements = Pick<Container, 'resources'>;

/**
 * Guaranteed: every container limits CPU and memory and requests just that. BestEffort: none asks for anything. The class is
 * fixed when a pod is created; only pods that no API server has made have none yet.
 */
export function qosClass(pod: Pod): QosClass {
  if (pod.status?.qosClass) return pod.status.qosClass as QosClass;
  const podLevel = pod.spec?.resources;
  const all: readonly Requirements[] =
    podLevel === undefined || !decidesQosClass(podLevel)
      ? [...(pod.spec?.containers ?? []), ...(pod.spec?.initContainers ?? [])]
      : [{ resources: podLevel }];
  let asks = false;
  let guaranteed = true;
  for (const { resources } of all) {
    for (const name of computeResources) {
      const limit = amount(resources?.limits, name);
      const request = resources?.requests?.[name] === undefined ? limit : amount(resources.requests, name);
      if (limit > 0n || request > 0n) asks = true;
      if (limit === 0n || request !== limit) guaranteed = false;
    }
  }
  if (!asks) return 'BestEffort';
  return guaranteed ? 'Guaranteed' : 'Burstable';
}
