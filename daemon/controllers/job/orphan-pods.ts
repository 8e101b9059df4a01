import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf, isControlledBy } from '../../apimachinery/owner-reference.ts';
import type { Job } from '../../apimachinery/types/batch-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { jobs, pods } from '../../apimachinery/types/resources.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { refersTo } from '../workload/owner-reference.ts';
import { controlledBy, indexByController } from '../workload/pod-index.ts';
import { isJobFinished, isManagedExternally } from './job-conditions.ts';
import { removeTracking } from './job-pods.ts';
import { hasTracking } from './job-view.ts';

/** Takes the tracking finalizer off pods that no Job will count. */
export function releaseOrphanPods(context: ControllerContext): void {
  const jobInformer = context.informer(jobs);
  const podInformer = context.informer(pods);
  indexByController(podInformer);

  const seemsOrphaned = (pod: Pod): boolean => {
    if (!hasTracking(pod)) return false;
    const owner = controllerOf(pod);
    if (owner === undefined) return true;
    // Other batch controllers use the same finalizer for their pods.
    return (
      refersTo(owner, jobs) && !isCountedBy(jobInformer.lister.get(joinKey(pod.metadata.namespace, owner.name)), pod)
    );
  };
  const queue = context.reconciler('job_orphan_pod', 1, async (key) => {
    const pod = podInformer.lister.get(key);
    if (pod === undefined || !seemsOrphaned(pod)) return;
    const name = controllerOf(pod)?.name;
    const job =
      name === undefined ? undefined : await unlessNotFound(context.client.get(jobs, { ...objectKey(pod), name }));
    // The cache may never see a short-lived Job, so no event is certain to follow.
    if (isCountedBy(job, pod)) queue.addRateLimited(key);
    else await unlessNotFound(removeTracking(context, pod, { ifUnchanged: true }));
  });
  const check = (pod: Pod): void => {
    if (seemsOrphaned(pod)) queue.add(keyOf(pod));
  };
  const checkPodsOf = (job: Job): void => controlledBy(podInformer, job.metadata.uid ?? '').forEach(check);
  context.watch(pods, { onAdd: check, onUpdate: check });
  context.watch(jobs, {
    onUpdate: (job, old) => {
      if (isJobFinished(job) || job.metadata.uid !== old.metadata.uid) checkPodsOf(old);
    },
    onDelete: checkPodsOf,
  });
}

function isCountedBy(job: Job | undefined, pod: Pod): boolean {
  return job !== undefined && isControlledBy(pod, job) && (isManagedExternally(job) || !isJobFinished(job));
}
