import { isTooLate } from '../../apimachinery/api-error.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { objectKey } from '../object-key.ts';
import { isTerminating } from '../workload/pod-state.ts';

/** An owner keeps one Failed pod for each replica, and this many more. */
const keptFailedPods = 50;
const deletionsPerRound = 50;

const ageOf = ({ metadata }: Pod): string => `${metadata.creationTimestamp} ${metadata.name}`;

/** Deletes the oldest of the Failed pods that a loop of rejections or evictions has left. `owned`: all pods of one owner. */
export async function deleteSurplusFailedPods(
  context: ControllerContext,
  owned: readonly Pod[],
  replicas: number,
): Promise<void> {
  const failed = owned.filter((pod) => pod.status?.phase === 'Failed' && !isTerminating(pod));
  const surplus = Math.min(failed.length - replicas - keptFailedPods, deletionsPerRound);
  if (surplus <= 0 || context.settings.terminatedPodThreshold <= 0) return;
  for (const pod of failed.sort((a, b) => (ageOf(a) < ageOf(b) ? -1 : 1)).slice(0, surplus)) {
    try {
      await context.client.delete(pods, objectKey(pod), { preconditions: { uid: pod.metadata.uid ?? '' } });
    } catch (error) {
      if (!isTooLate(error)) throw error;
    }
  }
}
