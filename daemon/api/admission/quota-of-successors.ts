// What a quota makes of held pods: see daemon/apimachinery/balsa/successors.ts.
//
// A held pod is charged like any other. It never runs at the same time as its predecessor, so the quota needs room for
// only the larger of the two. A user can write the annotation too, and gains nothing that runs: a pod cannot be held
// after its creation, and is released only into room that the quota really has.
import { isHeld, successorOf } from '../../apimachinery/balsa/successors.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { parseQuantity, zeroQuantity } from '../../apimachinery/quantity.ts';
import { inScope, type Usage, usageOf } from '../../apimachinery/quota-usage.ts';
import type { Pod, ResourceQuota } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';

const usageIn = (quota: ResourceQuota, pod: Pod): Usage =>
  inScope(quota.spec, pods, pod) ? usageOf(pods, pod, new Date()) : new Map();

const mayRun = (pod: Pod): boolean => !isHeld(pod) && !isPodTerminal(pod);

/** The usage that is charged twice, for a held pod and for its predecessor. Each predecessor counts once. */
export function sharedUsage(quota: ResourceQuota, all: readonly Pod[]): Usage {
  const predecessors = Map.groupBy(all.filter(mayRun), (pod) => controllerOf(pod)?.uid);
  const shared: Usage = new Map();
  for (const held of all.filter((pod) => isHeld(pod) && !isPodTerminal(pod))) {
    const predecessor = predecessors.get(successorOf(held))?.pop();
    if (predecessor === undefined) continue;

    const theirs = usageIn(quota, predecessor);
    for (const [key, own] of usageIn(quota, held)) {
      const other = theirs.get(key) ?? zeroQuantity;
      shared.set(key, (own.compare(other) < 0 ? own : other).add(shared.get(key) ?? zeroQuantity));
    }
  }
  return shared;
}

/** Returns why an update may not change whether the pod is held. */
export function whyHoldStays(
  pod: Pod,
  old: Pod,
  quotas: readonly ResourceQuota[],
  neighbours: () => readonly Pod[],
): string | undefined {
  if (successorOf(pod) === successorOf(old)) return undefined;
  if (successorOf(pod) !== undefined) return 'only a new pod can be held as a successor';

  const running = neighbours().filter((other) => other.metadata.name !== pod.metadata.name && mayRun(other));
  for (const quota of quotas) {
    const usages = running.map((other) => usageIn(quota, other));
    for (const [key, amount] of usageIn(quota, pod)) {
      const hard = quota.status?.hard?.[key];
      const total = usages.reduce((sum, usage) => sum.add(usage.get(key) ?? zeroQuantity), amount);
      if (hard !== undefined && total.compare(parseQuantity(hard)) > 0)
        return `exceeded quota: ${quota.metadata.name}, limited: ${key}=${hard}`;
    }
  }
  return undefined;
}
