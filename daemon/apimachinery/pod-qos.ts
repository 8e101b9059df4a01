import { parseQuantity } from './quantity.ts';
import type { PodSpec, ResourceRequirements } from './types/core-v1.ts';

const qosResources = ['cpu', 'memory'] as const;

const nanosOf = (text: string | undefined): bigint => (text === undefined ? 0n : parseQuantity(text).nanos);

const namesQosResource = ({ requests, limits }: ResourceRequirements = {}): boolean =>
  qosResources.some((name) => (requests?.[name] ?? limits?.[name]) !== undefined);

/**
 * Guaranteed: every container limits CPU and memory and requests just that. BestEffort: none asks for either. The
 * pod-level resources count instead of the containers' if they name CPU or memory.
 */
export function podQosClass({ spec }: { readonly spec: PodSpec }): 'Guaranteed' | 'Burstable' | 'BestEffort' {
  const holders = namesQosResource(spec.resources) ? [spec] : [...spec.containers, ...(spec.initContainers ?? [])];
  let asks = false;
  let isGuaranteed = true;
  for (const { resources: { requests, limits } = {} } of holders) {
    for (const name of qosResources) {
      const [request, limit] = [nanosOf(requests?.[name] ?? limits?.[name]), nanosOf(limits?.[name])];
      if (request > 0n || limit > 0n) asks = true;
      if (limit === 0n || request !== limit) isGuaranteed = false;
    }
  }
  if (!asks) return 'BestEffort';
  return isGuaranteed ? 'Guaranteed' : 'Burstable';
}
