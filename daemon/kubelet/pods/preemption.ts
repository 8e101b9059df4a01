import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { qosClass } from '../container/qos.ts';
import { requestOf, type Shortage } from './admission.ts';
import { isCritical } from './critical-pod.ts';

const mayPreempt = (pod: Pod, other: Pod): boolean =>
  isCritical(pod) && (!isCritical(other) || (pod.spec.priority ?? 0) > (other.spec.priority ?? 0));

/** Returns the shortages that remain once these pods are gone. */
function after(shortages: readonly Shortage[], gone: readonly Pod[]): Shortage[] {
  return shortages
    .map((one) => ({ ...one, amount: gone.reduce((left, pod) => left - requestOf(pod, one.name), one.amount) }))
    .filter(({ amount }) => amount > 0);
}

/** How much of what is lacking would be so without the pod: 0 when nothing. */
const distance = (pod: Pod, shortages: readonly Shortage[]): number =>
  shortages.reduce((sum, { name, amount }) => sum + (Math.max(0, amount - requestOf(pod, name)) / amount) ** 2, 0);

const bySize = (a: Pod, b: Pod): number =>
  requestOf(a, 'memory') - requestOf(b, 'memory') || requestOf(a, 'cpu') - requestOf(b, 'cpu');

/** As few of the pods as make up for what is lacking, and of those the small ones. */
function fewest(pods: readonly Pod[], shortages: readonly Shortage[]): Pod[] {
  const [best] = [...pods].sort((a, b) => distance(a, shortages) - distance(b, shortages) || bySize(a, b));
  if (shortages.length === 0 || best === undefined) return [];
  return [
    best,
    ...fewest(
      pods.filter((pod) => pod !== best),
      after(shortages, [best]),
    ),
  ];
}

/** Returns the pods to evict so that a critical pod fits, the lowest QoS class first. Undefined if eviction would not help. */
export function podsToPreempt(pod: Pod, others: readonly Pod[], shortages: readonly Shortage[]): Pod[] | undefined {
  const candidates = others.filter((other) => mayPreempt(pod, other));
  if (after(shortages, candidates).length > 0) return undefined;
  const of = (name: string): Pod[] => candidates.filter((candidate) => qosClass(candidate) === name);
  const [bestEffort, burstable, guaranteed] = [of('BestEffort'), of('Burstable'), of('Guaranteed')];
  const first = fewest(guaranteed, after(shortages, [...bestEffort, ...burstable]));
  const second = fewest(burstable, after(shortages, [...bestEffort, ...first]));
  const third = fewest(bestEffort, after(shortages, [...first, ...second]));
  return [...third, ...second, ...first];
}
