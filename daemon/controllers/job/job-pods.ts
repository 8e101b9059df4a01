import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { isPodReady, isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import type { Job } from '../../apimachinery/types/batch-v1.ts';
import type { EnvVar, Pod } from '../../apimachinery/types/core-v1.ts';
import { jobs, pods } from '../../apimachinery/types/resources.ts';
import { writeToSameVolume } from '../../apimachinery/written-volumes.ts';
import type { Informer } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import { isOnlyWriterJob } from '../../node-loss/rules/run-twice.ts';
import type { PodBrake } from '../brakes/pod-brake.ts';
import type { ControllerContext } from '../controller-context.ts';
import { joinKey, objectKey } from '../object-key.ts';
import type { Expectations } from '../workload/expectations.ts';
import { PodControl, podFromTemplate } from '../workload/pod-control.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { annotateWriter, type Predecessors } from '../workload/predecessors.ts';
import { slowStart } from '../workload/slow-start.ts';
import { finishedAt, remainingAfter } from './job-backoff.ts';
import {
  completionIndexAnnotation,
  completionIndexOf,
  firstPendingIndexes,
  indexFailureCountAnnotation,
  indexFailures,
  indexIgnoredFailureCountAnnotation,
  isIndexed,
} from './job-indexes.ts';
import { hasTracking, isSuspended, type JobView, trackingFinalizer } from './job-view.ts';
import { matchFailurePolicy } from './pod-failure-policy.ts';
import { surplusPods } from './surplus-pods.ts';

/** The most pods created or deleted for one Job in one sync. */
const maxPodsPerRound = 500;
/** Generated names of pods: 63 characters less the five that the API appends. */
const maxGenerateName = 63 - 5;

/** A sync's changes to the pods, so that the status can reflect them before the cache does. */
export interface PodChanges {
  readonly active: number;
  readonly ready: number;
  readonly terminating: number;
  readonly error: unknown;
  /** When to check again, in milliseconds, for a back-off to end. */
  readonly requeueAfterMs: number | undefined;
}

/** Starts and stops the pods of Jobs. */
export class JobPods {
  readonly #context: ControllerContext;
  readonly #expectations: Expectations;
  readonly #control: PodControl;
  readonly #brake: PodBrake;
  readonly #predecessors: Predecessors;
  readonly #jobs: Informer<Job>;

  constructor(context: ControllerContext, expectations: Expectations, brake: PodBrake, predecessors: Predecessors) {
    this.#predecessors = predecessors;
    this.#jobs = context.informer(jobs);
    this.#brake = brake;
    this.#context = context;
    this.#expectations = expectations;
    this.#control = new PodControl(context, jobs);
  }

  /** The Job is over: stops what runs. The finalizers stay until the pods are counted. */
  async stopAll(view: JobView): Promise<PodChanges> {
    return this.#remove(view, view.active, (pod) => this.#control.delete(view.job, pod));
  }

  /** Brings the number of running pods to what the Job asks for now. `backoffMs` is what remains of the Job's back-off. */
  async manage(view: JobView, backoffMs: number): Promise<PodChanges> {
    const { job, active } = view;
    const wanted = isSuspended(job) ? 0 : wantedActive(view);
    const surplus = surplusPods(view, wanted);
    if (surplus.length > 0) return this.#scaleDown(view, surplus.slice(0, maxPodsPerRound));
    const reserved = job.spec.podReplacementPolicy === 'Failed' ? view.terminating : 0;
    const missing = wanted - reserved - active.length;
    if (missing <= 0 || this.#waitsForPredecessor(view)) return unchanged(view);
    if (backoffMs > 0 && view.failedIndexes === undefined) return { ...unchanged(view), requeueAfterMs: backoffMs };
    return this.#scaleUp(view, Math.min(this.#brake.admitCount(job, wanted, missing), maxPodsPerRound));
  }

  /** A CronJob's `Replace` deletes the last Job, whose pod is deleted a moment later and then takes its time to stop. */
  #waitsForPredecessor({ job, pods: own }: JobView): boolean {
    if (!isOnlyWriterJob(job)) return false;

    const { namespace } = job.metadata;
    const hasLostItsJob = (pod: Pod): boolean => {
      const owner = controllerOf(pod);
      if (owner?.kind !== 'Job') return false;
      const found = this.#jobs.lister.get(joinKey(namespace, owner.name));
      return found?.metadata.uid !== owner.uid || isTerminating(found);
    };
    const leaving = [...own, ...this.#predecessors.writersOf(namespace, workloadOf(job))].filter(
      (pod) => (isTerminating(pod) || hasLostItsJob(pod)) && writeToSameVolume(pod.spec, job.spec.template.spec),
    );
    return this.#predecessors.holdUp(job, leaving);
  }

  async #scaleDown(view: JobView, doomed: readonly Pod[]): Promise<PodChanges> {
    const key = keyOf(view.job);
    this.#expectations.begin(key, doomed.map(keyOf));
    return this.#remove(view, doomed, async (pod) => {
      try {
        // Stopped on purpose: neither a success nor a failure, unless it has finished meanwhile.
        await removeTracking(this.#context, pod, { ifUnchanged: true });
        await this.#control.delete(view.job, pod);
      } catch (error) {
        this.#expectations.deletionObserved(key, keyOf(pod));
        throw error;
      }
    });
  }

  async #remove(view: JobView, doomed: readonly Pod[], remove: (pod: Pod) => Promise<void>): Promise<PodChanges> {
    let removed = 0;
    let removedReady = 0;
    let failure: unknown;
    await Promise.all(
      doomed.map(async (pod) => {
        try {
          await unlessNotFound(remove(pod));
          removed++;
          if (isPodReady(pod)) removedReady++;
        } catch (error) {
          failure ??= error;
        }
      }),
    );
    return {
      active: view.active.length - removed,
      ready: view.ready - removedReady,
      terminating: view.terminating + removed,
      error: failure,
      requeueAfterMs: undefined,
    };
  }

  async #scaleUp(view: JobView, count: number): Promise<PodChanges> {
    const { job } = view;
    const plan = this.#indexesToStart(view, count);
    if (plan.waitMs > 0) return { ...unchanged(view), requeueAfterMs: plan.waitMs };
    const total = plan.indexes?.length ?? count;
    const key = keyOf(job);
    this.#expectations.begin(key);
    let ignored = 0;
    const { successes, error } = await slowStart(total, async (i) => {
      try {
        const pod = await this.#control.create(job, newPod(view, plan.indexes?.[i]));
        this.#expectations.expectCreation(key, keyOf(pod));
      } catch (error) {
        if (!isNamespaceTerminating(error)) throw error;
        ignored++;
      }
    });
    return { ...unchanged(view), active: view.active.length + successes - ignored, error };
  }

  /** The back-off to wait for first, or the indexes to start (undefined for a Job without indexes). */
  #indexesToStart(view: JobView, count: number): { waitMs: number; indexes?: readonly number[] } {
    const { job } = view;
    const now = this.#context.now();
    const perIndex = view.failedIndexes !== undefined;
    if (!isIndexed(job)) return { waitMs: 0 };
    const holders =
      job.spec.podReplacementPolicy === 'Failed' ? view.pods.filter((pod) => !isPodTerminal(pod)) : view.active;
    const running = new Set(holders.map((pod) => completionIndexOf(job, pod) ?? -1));
    const taken = [view.succeededIndexes, view.failedIndexes ?? new Set<number>(), running];
    const pending = firstPendingIndexes(job.spec.completions ?? 0, count, taken);
    if (!perIndex) return { waitMs: 0, indexes: pending };
    const waitOf = (index: number): number => {
      const pod = view.delayed.get(index);
      if (pod === undefined) return 0;
      const { counted, ignored } = indexFailures(pod);
      return remainingAfter(counted + ignored + 1, finishedAt(pod), now);
    };
    const indexes = pending.filter((index) => waitOf(index) === 0);
    if (indexes.length > 0 || pending.length === 0) return { waitMs: 0, indexes };
    return { waitMs: Math.min(...pending.map(waitOf)) };
  }
}

export function unchanged(view: JobView): PodChanges {
  return {
    active: view.active.length,
    ready: view.ready,
    terminating: view.terminating,
    error: undefined,
    requeueAfterMs: undefined,
  };
}

/** Without completions a Job is a pool of workers: once one has succeeded none is started, and none is stopped. */
function wantedActive({ job, active, succeeded, failedIndexes }: JobView): number {
  const parallelism = job.spec.parallelism ?? 1;
  if (job.spec.completions === undefined) return succeeded > 0 ? active.length : parallelism;
  const remaining = job.spec.completions - succeeded - (failedIndexes?.size ?? 0);
  return Math.max(0, Math.min(remaining, parallelism));
}

/** The runs of a CronJob follow each other on the same data. */
function workloadOf(job: Job): string {
  const owner = controllerOf(job);
  return (owner?.kind === 'CronJob' ? owner.name : job.metadata.name) ?? '';
}

function newPod(view: JobView, index: number | undefined): Pod {
  const { job } = view;
  const pod = podFromTemplate(job.spec.template, job, jobs);
  pod.metadata.finalizers = [...new Set([...(pod.metadata.finalizers ?? []), trackingFinalizer])];
  if (isOnlyWriterJob(job)) annotateWriter(pod, workloadOf(job));
  if (index === undefined) return pod;
  const name = job.metadata.name ?? '';
  const suffix = `-${index}-`;
  pod.metadata.generateName = `${name.slice(0, maxGenerateName - suffix.length)}${suffix}`;
  pod.metadata.labels = { ...pod.metadata.labels, [completionIndexAnnotation]: String(index) };
  pod.metadata.annotations = {
    ...pod.metadata.annotations,
    [completionIndexAnnotation]: String(index),
    ...(view.failedIndexes === undefined ? {} : failureCounts(job, view.delayed.get(index))),
  };
  pod.spec.hostname = `${name}-${index}`;
  const variable: EnvVar = {
    name: 'JOB_COMPLETION_INDEX',
    valueFrom: { fieldRef: { fieldPath: `metadata.labels['${completionIndexAnnotation}']` } },
  };
  for (const container of [...(pod.spec.initContainers ?? []), ...pod.spec.containers]) {
    if (!container.env?.some(({ name }) => name === variable.name))
      container.env = [...(container.env ?? []), variable];
  }
  return pod;
}

function failureCounts(job: Job, replaced: Pod | undefined): Record<string, string> {
  if (replaced === undefined) return { [indexFailureCountAnnotation]: '0' };
  const { counted, ignored } = indexFailures(replaced);
  const { counts } = matchFailurePolicy(job.spec.podFailurePolicy, replaced);
  const ignoredNow = ignored + (counts ? 0 : 1);
  return {
    [indexFailureCountAnnotation]: String(counted + (counts ? 1 : 0)),
    ...(ignoredNow === 0 ? {} : { [indexIgnoredFailureCountAnnotation]: String(ignoredNow) }),
  };
}

export async function removeTracking(
  context: ControllerContext,
  pod: Pod,
  { ifUnchanged = false } = {},
): Promise<void> {
  if (!hasTracking(pod)) return;
  const { uid, resourceVersion } = pod.metadata;
  const metadata = {
    uid,
    ...(ifUnchanged && { resourceVersion }),
    '$deleteFromPrimitiveList/finalizers': [trackingFinalizer],
  };
  await context.client.patch(pods, objectKey(pod), { metadata }, { type: 'strategic' });
}
