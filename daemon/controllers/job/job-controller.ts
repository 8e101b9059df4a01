import { isApiError } from '../../apimachinery/api-error.ts';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { isControlledBy } from '../../apimachinery/owner-reference.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Job, JobCondition, JobStatus } from '../../apimachinery/types/batch-v1.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { jobs, pods } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { specSelector } from '../../client/label-index.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { PodBrake } from '../brakes/pod-brake.ts';
import type { ControllerContext } from '../controller-context.ts';
import { claimSelected } from '../workload/claim.ts';
import { Expectations } from '../workload/expectations.ts';
import { watchPodsOf } from '../workload/pod-events.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { Predecessors } from '../workload/predecessors.ts';
import { JobBackoff } from './job-backoff.ts';
import { ensureJobCondition, isJobFinished, isManagedExternally, newJobCondition } from './job-conditions.ts';
import { JobPods, type PodChanges, unchanged } from './job-pods.ts';
import { trackFinishedPods } from './job-tracking.ts';
import {
  hasTracking,
  isSuspended,
  type JobView,
  remainingActiveMs,
  trackingFinalizer,
  verdict,
  viewJob,
} from './job-view.ts';
import { releaseOrphanPods } from './orphan-pods.ts';

/** Nothing announces that a quota or a webhook admits pods again, so a refused Job tries at least this often. */
const maxRetryDelayMs = 60_000;

/** The controller's in-memory state of a running Job, beyond the informer caches. */
interface JobRecord {
  readonly uid: string | undefined;
  /** UIDs of pods whose finalizer was taken off and that the cache still shows with it. */
  released: Set<string>;
  /** The resource version last written: an older one in the cache would count pods twice. */
  writtenVersion: number;
  backoff?: JobBackoff;
  /** A request has failed in a way that leaves open whether it created a pod. */
  mayHaveUnseenPods?: boolean;
}

export function startJobController(context: ControllerContext, workers: number): void {
  new JobController(context, workers);
  releaseOrphanPods(context);
}

class JobController {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #jobs: Informer<Job>;
  readonly #pods: Informer<Pod>;
  readonly #expectations: Expectations;
  readonly #jobPods: JobPods;
  readonly #predecessors: Predecessors;
  readonly #records = new Map<string, JobRecord>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#expectations = new Expectations(context.clock);
    const brake = new PodBrake(context, { ownerResource: jobs, queue: () => this.#queue });
    this.#predecessors = new Predecessors(context, jobs, () => this.#queue);
    this.#jobPods = new JobPods(context, this.#expectations, brake, this.#predecessors);
    this.#queue = context.reconciler('job', workers, (key) => this.#reconcile(key));
    const enqueue = (job: Job): void => this.#queue.add(keyOf(job));
    this.#jobs = context.watch(jobs, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });
    this.#pods = watchPodsOf(context, {
      owners: this.#jobs,
      ownerResource: jobs,
      expectations: this.#expectations,
      queue: () => this.#queue,
      selector: specSelector,
    });
  }

  #forget(key: string): void {
    this.#expectations.forget(key);
    this.#predecessors.forget(key);
    this.#records.delete(key);
  }

  /** A Job inherits nothing from an earlier one of the same name. */
  #recordOf(key: string, { metadata: { uid } }: Job): JobRecord {
    if (this.#records.get(key)?.uid !== uid) this.#forget(key);
    return this.#records.getOrInsertComputed(key, () => ({ uid, released: new Set<string>(), writtenVersion: 0 }));
  }

  async #reconcile(key: string): Promise<void> {
    const job = this.#jobs.lister.get(key);
    if (job === undefined || isJobFinished(job)) {
      this.#forget(key);
      return;
    }
    if (isManagedExternally(job)) return;
    const { completionMode = 'NonIndexed' } = job.spec;
    if (completionMode !== 'NonIndexed' && completionMode !== 'Indexed') {
      const message = 'Skipped Job sync because completion mode is unknown';
      this.#context.event(jobs, job, 'Warning', 'UnknownCompletionMode', message);
      return;
    }
    const record = this.#recordOf(key, job);
    // The cache lags behind our own write: its event brings the Job back here.
    if (Number(job.metadata.resourceVersion) < record.writtenVersion) return;
    try {
      // The pod's event brings the Job back here.
      if (record.mayHaveUnseenPods && (await this.#hasUnseenPods(job))) return;
      record.mayHaveUnseenPods = false;
      await this.#sync(key, job, record);
    } catch (error) {
      this.#queue.addAfter(key, maxRetryDelayMs);
      throw error;
    }
  }

  async #hasUnseenPods(job: Job): Promise<boolean> {
    const options = { namespace: job.metadata.namespace ?? '', labelSelector: specSelector(job).toString() };
    const { items } = await this.#context.client.list(pods, options);
    return items.some(
      (pod) => isControlledBy(pod, job) && hasTracking(pod) && this.#pods.lister.get(keyOf(pod)) === undefined,
    );
  }

  async #sync(key: string, job: Job, record: JobRecord): Promise<void> {
    const { client } = this.#context;
    const mayAct = this.#expectations.satisfied(key);
    const members = await claimSelected(this.#pods, {
      client,
      resource: pods,
      owner: job,
      ownerResource: jobs,
      finalizers: [trackingFinalizer],
    });
    // Pruned against this sync's pods: the cache moves on while the sync waits for the API.
    const tracked = members.filter(hasTracking).map((pod) => pod.metadata.uid ?? '');
    const released = new Set(tracked.filter((uid) => record.released.has(uid)));
    record.released = released;
    const now = this.#context.now();
    const view = viewJob(withStartTime(job, now), members, released);
    const backoffMs = updateBackoff(record, view, now);

    let finished = verdict(view, now);
    let status: JobStatus = view.job.status ?? {};
    let changes: PodChanges;
    if (finished !== undefined) {
      changes = await this.#jobPods.stopAll(view);
      // Pods that are not stopped yet, or not in the cache yet, must be seen and counted first.
      if (changes.active > 0 || !mayAct) finished = undefined;
    } else {
      const acts = mayAct && !isTerminating(job);
      changes = acts ? await this.#jobPods.manage(view, backoffMs) : unchanged(view);
      record.mayHaveUnseenPods = changes.error !== undefined && !isApiError(changes.error, 'Forbidden');
      if (isDone(view, changes.active)) {
        const message = 'Reached expected number of succeeded pods';
        finished = newJobCondition('SuccessCriteriaMet', 'CompletionsReached', message, now);
      } else if (acts) {
        status = this.#withSuspendCondition(view.job, status);
      }
    }
    status = { ...status, active: changes.active, ready: changes.ready, terminating: changes.terminating };
    await trackFinishedPods({
      context: this.#context,
      view: { ...view, job },
      status,
      finished,
      released,
      wrote: ({ metadata }) => {
        record.writtenVersion = Number(metadata.resourceVersion);
      },
    });
    if (changes.requeueAfterMs !== undefined) this.#queue.addAfter(key, changes.requeueAfterMs);
    const deadline = remainingActiveMs(view.job, now);
    if (deadline !== undefined && deadline > 0) this.#queue.addAfter(key, deadline);
    if (changes.error !== undefined) throw changes.error;
  }

  #withSuspendCondition(job: Job, status: JobStatus): JobStatus {
    const now = this.#context.now();
    const suspended = isSuspended(job);
    const condition: JobCondition = suspended
      ? newJobCondition('Suspended', 'JobSuspended', 'Job suspended', now)
      : newJobCondition('Suspended', 'JobResumed', 'Job resumed', now, 'False');
    const conditions = ensureJobCondition(status.conditions ?? [], condition);
    if (conditions === status.conditions || (conditions.length === 0 && status.conditions === undefined)) return status;
    const [reason, message] = suspended ? ['Suspended', 'Job suspended'] : ['Resumed', 'Job resumed'];
    this.#context.event(jobs, job, 'Normal', reason, message);
    // Time spent suspended does not count towards the deadline.
    return { ...status, conditions: [...conditions], ...(suspended ? {} : { startTime: formatTime(now) }) };
  }
}

/** Returns what remains of the back-off. Pods that the controller stopped have no part in it. */
function updateBackoff(record: JobRecord, view: JobView, now: Date): number {
  // Pods that an earlier leader counted keep a restart from shortening the back-off.
  const counted = record.backoff ? [] : view.pods.filter((pod) => isPodTerminal(pod) && !isTerminating(pod));
  record.backoff ??= new JobBackoff();
  record.backoff.observe([...counted, ...view.newlySucceeded, ...view.newlyFailed], now);
  return record.backoff.remainingMs(now);
}

function withStartTime(job: Job, now: Date): Job {
  if (job.status?.startTime !== undefined || isSuspended(job)) return job;
  return { ...job, status: { ...job.status, startTime: formatTime(now) } };
}

function isDone({ job, succeeded }: JobView, active: number): boolean {
  if (active > 0) return false;
  return job.spec.completions === undefined ? succeeded > 0 : succeeded >= job.spec.completions;
}
