// The kubelet's part in "never two": see daemon/apimachinery/balsa/predecessors.ts.
import { startsAfterAnnotation } from '../../apimachinery/balsa/predecessors.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { writeToSameVolume, writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { KubeletContext } from '../context.ts';
import { waitFor } from '../events.ts';
import type { PodState } from './pod-state.ts';

/** The API shortens a pod's `generateName` to this length. */
const maxPrefixLength = 58;
const polling = { intervalMs: 100 };

/**
 * Whether `pod` must not start while `stopping` runs. Pods are told by their names, because nothing else is known of a
 * pod that left the API while balsad was stopped. A StatefulSet's pod has the very name of its predecessor.
 */
function isPredecessor(stopping: Pod, pod: Pod): boolean {
  const { namespace, name = '' } = stopping.metadata;
  const deployment = pod.metadata.annotations?.[startsAfterAnnotation];
  const isOfDeployment = deployment !== undefined && name.startsWith(`${deployment}-`.slice(0, maxPrefixLength));
  if (namespace !== pod.metadata.namespace || !(isOfDeployment || name === pod.metadata.name)) return false;

  const isSpecKnown = stopping.spec.containers.length > 0;
  return !isSpecKnown || writeToSameVolume(stopping.spec, pod.spec);
}

/** Resolves once no predecessor of the pod runs on this node, or once the wait is cancelled. */
export async function waitForPredecessors(
  { events }: Pick<KubeletContext, 'events'>,
  { pod }: Pick<PodState, 'pod'>,
  stoppingPods: () => readonly Pod[] | undefined,
  isCancelled: () => boolean,
): Promise<void> {
  if (writtenVolumesOf(pod.spec).length === 0) return;
  await pollUntil(() => isCancelled() || stoppingPods() !== undefined, polling);

  const findPredecessor = (): Pod | undefined =>
    isCancelled() ? undefined : stoppingPods()?.find((other) => isPredecessor(other, pod));
  const predecessor = findPredecessor();
  if (predecessor === undefined) return;

  const what = `pod ${predecessor.metadata.name} to stop, because it writes to the same volume`;
  await waitFor(events, pod, what, () => pollUntil(() => findPredecessor() === undefined, polling));
}
