import { isConditionTrue, isPodActive } from '../../../../../daemon/apimachinery/conditions.ts';
import type { KubernetesObject } from '../../../../../daemon/apimachinery/resource.ts';
import type { Job } from '../../../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../../../daemon/apimachinery/types/core-v1.ts';
import * as r from '../../../../../daemon/apimachinery/types/resources.ts';
import { type ClusterState, isOnNode, isOwnedBy, isTerminating, ordinalOf } from '../cluster-state.ts';
import { type Invariant, invariant } from './invariant.ts';

const indexOf = ({ metadata }: Pod): string | undefined =>
  metadata.annotations?.['batch.kubernetes.io/job-completion-index'];

export const isFinished = ({ status }: Job): boolean =>
  isConditionTrue(status?.conditions, 'Complete') || isConditionTrue(status?.conditions, 'Failed');

/**
 * The other pods of `owner` that its controller must know of. A pod whose creation has just gone unanswered is not among them: its
 * name was generated, so the controller tries again, as upstream's does, and deletes the surplus later.
 */
export function knownSiblings(pod: Pod, owner: KubernetesObject, state: ClusterState): Pod[] {
  const unanswered = state.writes(r.pods).filter(({ before, isAnswered }) => !before && !isAnswered);
  const unknown = [pod, ...unanswered.map(({ object }) => object)].map(({ metadata }) => metadata.uid);
  return state.ownedBy(r.pods, owner).filter(({ metadata }) => !unknown.includes(metadata.uid));
}

function runningSiblings(pod: Pod, job: Job, state: ClusterState): Pod[] {
  const waitsForEnd = job.spec.podReplacementPolicy === 'Failed';
  return state
    .ownedBy(r.pods, job)
    .filter(({ metadata }) => metadata.uid !== pod.metadata.uid)
    .filter((one) => isPodActive(one) || (waitsForEnd && isOnNode(one)));
}

export const runOnceInvariants: readonly Invariant[] = [
  // Names are unique, so an ordinal runs twice only when its pod is given up before the kubelet has ended it. That is allowed
  // for the pods of a deleted Node, and lag allows one that has just registered again.
  invariant('a StatefulSet ordinal runs once', r.pods, ({ before, after, byLeader }, state) => {
    if (!byLeader || !before || !isOnNode(before) || (after && isOnNode(after))) return false;
    return !state.recent(r.nodes, before.spec.nodeName).includes(undefined);
  }),

  invariant('a Job index runs once at a time', r.pods, ({ before, object: pod }, state) => {
    const job = before ? undefined : state.ownerOf(r.jobs, pod);
    if (job === undefined || indexOf(pod) === undefined) return false;
    return runningSiblings(pod, job, state).some((other) => indexOf(other) === indexOf(pod));
  }),

  // Lag allows nothing: the controller has written that status itself.
  invariant('a completed Job or index does not run again', r.pods, ({ before, object: pod }, state) => {
    const job = before ? undefined : state.ownerOf(r.jobs, pod);
    if (job === undefined) return false;
    const index = Number(indexOf(pod));
    const ranges = (job.status?.completedIndexes?.match(/[\d-]+/g) ?? []).map((range) => range.split('-').map(Number));
    const isDone = isFinished(job) || (job.status?.succeeded ?? 0) >= job.spec.completions!;
    return isDone || ranges.some((range) => range[0]! <= index && index <= range.at(-1)!);
  }),

  // Lag allows any recent parallelism.
  invariant('a Job keeps its parallelism', r.pods, ({ before, object: pod }, state) => {
    const job = before ? undefined : state.ownerOf(r.jobs, pod);
    if (job === undefined) return false;
    return state.versions(job).every(({ spec }) => runningSiblings(pod, job, state).length >= spec.parallelism!);
  }),

  // A Job's name holds its time. If that Job is gone before the CronJob's status has recorded it, nothing remembers the run.
  invariant('a CronJob time runs once', r.jobs, ({ before, object: job }, state) => {
    const cronJob = before ? undefined : state.ownerOf(r.cronjobs, job);
    if (cronJob === undefined || !(Date.parse(cronJob.status?.lastScheduleTime ?? '') >= ordinalOf(job) * 60_000))
      return false;
    return state
      .writes(r.jobs, Infinity)
      .some(({ after, object }) => !after && object.metadata.name === job.metadata.name && isOwnedBy(object, cronJob));
  }),

  // Lag allows nothing.
  invariant('a CronJob keeps its concurrency policy', r.jobs, ({ before, object: job }, state) => {
    const cronJob = before ? undefined : state.ownerOf(r.cronjobs, job);
    if (cronJob === undefined || cronJob.spec.concurrencyPolicy === 'Allow') return false;
    return state.ownedBy(r.jobs, cronJob).filter((one) => !isFinished(one) && !isTerminating(one)).length > 1;
  }),
];
