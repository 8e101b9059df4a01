// The annotation with which an owner opts a pod in to fast failover, or out of it.
//
// Kubelets and proxies cannot read a pod's owners. So the EndpointSlice controller writes the same key on a Service's
// slices: `true` if traffic may be taken from each of its pods, `false` if a pod has opted out, and otherwise nothing.
import type { KubernetesObject } from '../../apimachinery/resource.ts';

export const fastFailoverAnnotation = 'balsa.io/fast-failover';

/** Undefined without the annotation. Any value but `true` opts out, so that a typing error does no harm. */
export function fastFailoverChoiceOf({ metadata }: KubernetesObject): boolean | undefined {
  const value = metadata?.annotations?.[fastFailoverAnnotation];
  return value === undefined ? undefined : value === 'true';
}
