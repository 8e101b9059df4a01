import { isPodAvailable, isPodReady } from '../../apimachinery/conditions.ts';
import { matchLabels } from '../../apimachinery/label-selector.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { ReplicaSetCondition } from '../../apimachinery/types/apps-v1.ts';
import type { Pod, PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';
import { isBeingReplaced } from '../../node-loss/rules/pod-replacement.ts';
import { omitZero, sameStatus } from '../workload/status-equal.ts';

/** Status of a ReplicaSet and of a ReplicationController alike. */
export interface ReplicaStatus {
  availableReplicas?: number;
  conditions?: ReplicaSetCondition[];
  fullyLabeledReplicas?: number;
  observedGeneration?: number;
  readyReplicas?: number;
  replicas: number;
  terminatingReplicas?: number;
}

export interface ReplicaStatusInput {
  readonly old: ReplicaStatus | undefined;
  readonly generation: number | undefined;
  readonly template: PodTemplateSpec | undefined;
  readonly desired: number;
  readonly minReadySeconds: number;
  readonly active: readonly Pod[];
  /** Undefined for a kind whose status does not count them. */
  readonly terminating: number | undefined;
  /** The error that kept the last sync from creating or deleting pods. */
  readonly error: string | undefined;
  readonly now: Date;
}

export function replicaStatus(input: ReplicaStatusInput): ReplicaStatus {
  const { active, desired, minReadySeconds, now, old } = input;
  const templateLabels = matchLabels(input.template?.metadata?.labels);
  const staying = active.filter((pod) => !isBeingReplaced(pod));
  const conditions = failureConditions(old?.conditions ?? [], staying.length - desired, input.error, now);
  return omitZero<ReplicaStatus>(
    {
      replicas: active.length,
      fullyLabeledReplicas: active.filter((pod) => templateLabels.matches(pod.metadata.labels)).length,
      readyReplicas: active.filter(isPodReady).length,
      availableReplicas: active.filter((pod) => isPodAvailable(pod, minReadySeconds, now.getTime())).length,
      ...(input.terminating === undefined ? {} : { terminatingReplicas: input.terminating }),
      ...(input.generation === undefined ? {} : { observedGeneration: input.generation }),
      conditions,
    },
    ['replicas', 'terminatingReplicas'],
  );
}

/**
 * Whether `status` only reports progress towards `desired` available pods, or other terminating pods. A count that has
 * fallen is never interim: a Deployment would scale down on the strength of pods that are gone.
 */
export function isInterimStatus(status: ReplicaStatus, old: ReplicaStatus | undefined, desired: number): boolean {
  if ((status.availableReplicas ?? 0) >= desired)
    return sameStatus({ ...status, terminatingReplicas: old?.terminatingReplicas }, old);
  return (
    (['replicas', 'readyReplicas', 'availableReplicas'] as const).every(
      (count) => (status[count] ?? 0) >= (old?.[count] ?? 0),
    ) && sameStatus(status.conditions ?? [], old?.conditions ?? [])
  );
}

function failureConditions(
  old: readonly ReplicaSetCondition[],
  surplus: number,
  error: string | undefined,
  now: Date,
): ReplicaSetCondition[] {
  if (error === undefined) return old.filter((condition) => condition.type !== 'ReplicaFailure');
  const reason = surplus < 0 ? 'FailedCreate' : 'FailedDelete';
  // A failure that is known already keeps its first message.
  if (old.some((condition) => condition.type === 'ReplicaFailure')) return [...old];
  return [
    ...old,
    { type: 'ReplicaFailure', status: 'True', reason, message: error, lastTransitionTime: formatTime(now) },
  ];
}
