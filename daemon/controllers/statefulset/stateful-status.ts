import { findCondition, isPodAvailable, isPodReady, withCondition } from '../../apimachinery/conditions.ts';
import type { StatefulSet, StatefulSetCondition, StatefulSetStatus } from '../../apimachinery/types/apps-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { podsToRecreate } from './stateful-plan.ts';
import { isCondemned, revisionOfPod } from './stateful-pod.ts';

export function statefulSetStatus(
  set: StatefulSet,
  members: readonly Pod[],
  currentName: string,
  updateName: string,
  now: number,
): StatefulSetStatus {
  const ready = members.filter((pod) => pod.status?.phase === 'Running' && isPodReady(pod));
  const staying = members.filter((pod) => !isTerminating(pod));
  const status: StatefulSetStatus = {
    ...(set.metadata.generation === undefined ? {} : { observedGeneration: set.metadata.generation }),
    replicas: members.length,
    readyReplicas: ready.length,
    availableReplicas: ready.filter((pod) => isPodAvailable(pod, set.spec.minReadySeconds ?? 0, now)).length,
    currentReplicas: staying.filter((pod) => revisionOfPod(pod) === currentName).length,
    updatedReplicas: staying.filter((pod) => revisionOfPod(pod) === updateName).length,
    currentRevision: currentName,
    updateRevision: updateName,
    collisionCount: set.status?.collisionCount ?? 0,
  };
  // Every ordinal counts, also one without a pod: below the partition it comes back at the current revision.
  const done = ready.filter(
    (pod) => !isTerminating(pod) && !isCondemned(set, pod) && revisionOfPod(pod) === updateName,
  );
  const isDeleting = podsToRecreate(set, members, updateName).length > 0;
  const isComplete = !isDeleting && done.length === (set.spec.replicas ?? 1);
  const stage = isComplete ? 'complete' : isDeleting ? 'deleting' : currentName !== updateName ? 'creating' : undefined;
  return {
    ...status,
    ...(isComplete && { currentReplicas: status.updatedReplicas ?? 0, currentRevision: updateName }),
    conditions: conditionsAt(stage, set, new Date(now)),
  };
}

const recreateInProgress = 'RecreateInProgress';
const recreateStages = {
  deleting: { status: 'True', reason: recreateInProgress, message: 'Deleting old revision pods' },
  creating: { status: 'True', reason: recreateInProgress, message: 'Waiting for new-revision pods to be created' },
  complete: { status: 'False', reason: 'RecreateCompleted', message: 'All pods recreated successfully' },
} as const;

/** Only an update with the strategy Recreate reports `Progressing`. A set that has had no update has no condition. */
function conditionsAt(
  stage: keyof typeof recreateStages | undefined,
  { spec, status }: StatefulSet,
  now: Date,
): StatefulSetCondition[] {
  const conditions = status?.conditions ?? [];
  if (spec.updateStrategy?.type !== 'Recreate') return conditions.filter(({ reason }) => reason !== recreateInProgress);
  if (stage === undefined || (stage === 'complete' && !findCondition(conditions, 'Progressing'))) return conditions;
  return withCondition(conditions, { type: 'Progressing', ...recreateStages[stage] }, now);
}
