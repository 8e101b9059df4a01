import { parseQuantity } from '../../../apimachinery/quantity.ts';
import { containerAmounts, hasPodResources, isWholePodAmount } from '../../../apimachinery/quota-usage.ts';
import type { PodSpec } from '../../../apimachinery/types/core-v1.ts';

const isHugePages = (name: string): boolean => name.startsWith('hugepages-');

/**
 * Returns the spec with its pod-level resources completed from those of its containers.
 *
 * Unlike other defaults, these apply only when a pod is created or resized, and after admission: they must count the
 * containers that a webhook adds, and the amounts that a LimitRange gives them.
 */
export function withPodResources(spec: PodSpec): PodSpec {
  if (!hasPodResources(spec)) return spec;
  const requests = { ...spec.resources?.requests };
  const limits = { ...spec.resources?.limits };
  const containerLimits = containerAmounts(spec, 'limits');

  // Huge pages are never shared, so their request follows from their limit.
  for (const [name, amount] of containerLimits) {
    if (isHugePages(name) && requests[name] === undefined) limits[name] ??= String(amount);
  }
  for (const [name, amount] of containerAmounts(spec, 'requests')) {
    if (isWholePodAmount(name) && !isHugePages(name)) requests[name] ??= String(amount);
  }
  for (const [name, limit] of Object.entries(limits)) if (isWholePodAmount(name)) requests[name] ??= limit;

  // A container without a limit leaves the pod without one.
  const containers = [...spec.containers, ...(spec.initContainers ?? []), ...(spec.ephemeralContainers ?? [])];
  for (const [name, total] of containerLimits) {
    const request = isWholePodAmount(name) ? requests[name] : undefined;
    if (request === undefined || containers.some(({ resources }) => resources?.limits?.[name] === undefined)) continue;
    limits[name] ??= total.compare(parseQuantity(request)) < 0 ? request : String(total);
  }

  return { ...spec, resources: { ...spec.resources, requests, ...(Object.keys(limits).length > 0 && { limits }) } };
}
