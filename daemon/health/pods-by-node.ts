import type { Pod } from '../apimachinery/types/core-v1.ts';
import { inTimeSlices } from '../lib/time-slices.ts';

/** Returns the pods of each node, by its name. */
export async function podsByNode(pods: readonly Pod[]): Promise<Map<string | undefined, Pod[]>> {
  const groups = new Map<string | undefined, Pod[]>();
  await inTimeSlices(pods, (pod) => {
    if (!groups.get(pod.spec.nodeName)?.push(pod)) groups.set(pod.spec.nodeName, [pod]);
  });
  return groups;
}
