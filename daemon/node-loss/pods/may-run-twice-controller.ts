import { isTooLate } from '../../apimachinery/api-error.ts';
import { isPodActive } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { deployments, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { writtenVolumesOf } from '../../apimachinery/written-volumes.ts';
import type { InformerHandler } from '../../client/informer.ts';
import type { ControllerContext } from '../../controllers/controller-context.ts';
import { objectKey } from '../../controllers/object-key.ts';
import { controlledBy, indexByController } from '../../controllers/workload/pod-index.ts';
import { isMarkedToRunTwice, mayRunTwiceCondition } from '../rules/may-run-twice-condition.ts';
import { whyRunsOnce } from '../rules/run-twice.ts';
import { replacementLookups } from './lookups.ts';

/**
 * Keeps the condition `balsa.io/MayRunTwice` equal to the answer of `whyRunsOnce`, on the pods that write to a volume.
 * Only the node knows whether such a volume is on a share. Other pods need no condition, and cost no write.
 */
export function startMayRunTwiceController(context: ControllerContext, workers: number): void {
  const lookups = replacementLookups(context);
  const queue = context.reconciler('pod_may_run_twice', workers, reconcile);
  const podInformer = context.watch(pods, { onAdd: queueIfOutdated, onUpdate: queueIfOutdated });
  const setInformer = context.watch(replicasets, onSpecChange(queuePodsOfSet));
  context.watch(deployments, onSpecChange(queuePodsOfDeployment));
  indexByController(podInformer);
  indexByController(setInformer);

  function queuePodsOfDeployment({ metadata }: KubernetesObject): void {
    for (const set of controlledBy(setInformer, metadata?.uid ?? '')) queuePodsOfSet(set);
  }

  function queuePodsOfSet({ metadata }: KubernetesObject): void {
    for (const pod of controlledBy(podInformer, metadata?.uid ?? '')) queueIfOutdated(pod);
  }

  function queueIfOutdated(pod: Pod): void {
    if (isOutdated(pod)) queue.add(keyOf(pod));
  }

  function isOutdated(pod: Pod): boolean {
    if (!isPodActive(pod) || writtenVolumesOf(pod.spec).length === 0) return false;
    return isMarkedToRunTwice(pod) !== (whyRunsOnce(pod, lookups) === undefined);
  }

  async function reconcile(key: string): Promise<void> {
    const pod = podInformer.lister.get(key);
    if (pod === undefined || !isOutdated(pod)) return;

    const fields = isMarkedToRunTwice(pod)
      ? { $patch: 'delete' }
      : { status: 'True', lastTransitionTime: formatTime(context.now()) };
    const status = { conditions: [{ type: mayRunTwiceCondition, ...fields }] };
    const patch = { metadata: { uid: pod.metadata.uid }, status };
    try {
      await context.client.patch(pods, objectKey(pod), patch, { type: 'strategic', subresource: 'status' });
    } catch (error) {
      if (!isTooLate(error)) throw error;
    }
  }
}

/** Calls `handle` for every change of a workload that can change the answer for its pods. Its status cannot. */
function onSpecChange(handle: (owner: KubernetesObject) => void): InformerHandler<KubernetesObject> {
  return {
    onAdd: handle,
    onDelete: handle,
    onUpdate: (owner, old) => {
      const isSameSpec =
        owner.metadata?.uid === old.metadata?.uid && owner.metadata?.generation === old.metadata?.generation;
      if (!isSameSpec || controllerOf(owner)?.uid !== controllerOf(old)?.uid) handle(owner);
    },
  };
}
