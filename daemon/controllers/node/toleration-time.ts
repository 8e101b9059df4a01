import { tolerates } from '../../apimachinery/taints.ts';
import type { Pod, Taint } from '../../apimachinery/types/core-v1.ts';
import { notReadyTaint, unreachableTaint } from './node-taints.ts';

/** For each taint that limits a pod's stay, when it was first seen to. */
export type TaintTimers = ReadonlyMap<string, number>;

/** How long the pod may stay under this taint, in milliseconds. As upstream, the first toleration that matches decides. */
function tolerationMs(pod: Pod, taint: Taint): number {
  if (taint.effect !== 'NoExecute') return Infinity;
  const toleration = pod.spec?.tolerations?.find((each) => tolerates(each, taint));
  return toleration === undefined ? 0 : Math.max(0, toleration.tolerationSeconds ?? Infinity) * 1000;
}

/**
 * How much longer the pod may stay, and the timers to pass next time. A taint's `timeAdded` does not count: `kubectl taint` sets none,
 * and the time since then may be a clock jump, or downtime in which the node could not report.
 */
export function remainingToleration(
  pod: Pod,
  taints: readonly Taint[],
  before: TaintTimers | undefined,
  nowMs: number,
): { leftMs: number; timers: TaintTimers } {
  const timers = new Map<string, number>();
  let leftMs = Infinity;
  for (const taint of taints) {
    const limitMs = tolerationMs(pod, taint);
    if (limitMs === Infinity) continue;
    // A node that alternates between these two is down all the while.
    const key = taint.key === unreachableTaint ? notReadyTaint : taint.key;
    const since = before?.get(key) ?? nowMs;
    timers.set(key, since);
    leftMs = Math.min(leftMs, since + limitMs - nowMs);
  }
  return { leftMs, timers };
}
