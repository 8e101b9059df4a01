import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { refusalDetails } from '../../apimachinery/balsa/own-refusals.ts';
import { parseSchedule, ScheduleError } from '../../apimachinery/cron/parse-schedule.ts';
import type { Schedule } from '../../apimachinery/cron/schedule.ts';
import { canonicalTimeZone } from '../../apimachinery/cron/time-zone.ts';
import { keyOf } from '../../apimachinery/object-key.ts';
import { controllerOf, isControlledBy } from '../../apimachinery/owner-reference.ts';
import { formatTime, parseTime } from '../../apimachinery/time.ts';
import type { CronJob, CronJobStatus, Job } from '../../apimachinery/types/batch-v1.ts';
import type { ObjectReference } from '../../apimachinery/types/core-v1.ts';
import { cronjobs, jobs } from '../../apimachinery/types/resources.ts';
import type { Informer } from '../../client/informer.ts';
import { isNamespaceTerminating } from '../../client/namespace-errors.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { isJobFinished, jobCondition } from '../job/job-conditions.ts';
import { joinKey, objectKey } from '../object-key.ts';
import { refersTo } from '../workload/owner-reference.ts';
import { controlledBy, indexByController } from '../workload/pod-index.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { omitZero, sameStatus } from '../workload/status-equal.ts';
import { beyondHistoryLimits, jobName, newJob, referenceTo, scheduledTimeOf } from './cronjob-jobs.ts';
import { type StartTimes, startTimes } from './start-times.ts';

/** A start waits this long past its time, so that clocks that differ a little agree that it has come. */
const startDelayMs = 100;
/** Timers notice neither a clock that is set nor a host that sleeps, so an idle CronJob checks the time this often. */
const clockCheckIntervalMs = 60_000;

export function startCronJobController(context: ControllerContext, workers: number): void {
  new CronJobController(context, workers);
}

class CronJobController {
  readonly #context: ControllerContext;
  readonly #queue: WorkQueue;
  readonly #cronJobs: Informer<CronJob>;
  readonly #jobs: Informer<Job>;

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    this.#queue = context.reconciler('cronjob', workers, (key) => this.#reconcile(key));
    const enqueue = (cronJob: CronJob): void => this.#queue.add(keyOf(cronJob));
    this.#cronJobs = context.watch(cronjobs, { onAdd: enqueue, onUpdate: enqueue, onDelete: enqueue });
    const ownerChanged = (job: Job): void => {
      const reference = controllerOf(job);
      if (reference !== undefined && refersTo(reference, cronjobs)) {
        this.#queue.add(joinKey(job.metadata.namespace, reference.name));
      }
    };
    this.#jobs = context.watch(jobs, { onAdd: ownerChanged, onUpdate: ownerChanged, onDelete: ownerChanged });
    indexByController(this.#jobs);
  }

  async #reconcile(key: string): Promise<void> {
    const cached = this.#cronJobs.lister.get(key);
    if (cached === undefined) return;
    let children: readonly Job[] = controlledBy(this.#jobs, cached.metadata.uid ?? '');
    const times = this.#startTimes(cached);
    if (times?.next !== undefined) {
      const waitMs = times.next - this.#context.now().getTime() + startDelayMs;
      this.#queue.addAfter(key, children.every(isJobFinished) ? Math.min(waitMs, clockCheckIntervalMs) : waitMs);
    }
    const acts = times?.due !== undefined || beyondHistoryLimits(cached, children).length > 0;
    // The event that updates the cache brings the CronJob back here.
    if (acts && !(await this.#isCurrent(cached))) return;
    // A Job that was started in the gap may be missing from both the status and the cache.
    if (times?.hasGap) children = await this.#listChildren(cached);
    // The status comes first: until it is written, a Job is the only record of its run.
    const cronJob = await this.#writeStatus(cached, await this.#observeJobs(cached, children, times?.due));
    try {
      for (const job of beyondHistoryLimits(cronJob, children)) await this.#deleteJob(cronJob, referenceTo(job));
    } finally {
      if (times?.due !== undefined) await this.#start(cronJob, times.due);
    }
  }

  async #isCurrent(cronJob: CronJob): Promise<boolean> {
    const { metadata } = await this.#context.client.get(cronjobs, objectKey(cronJob));
    return metadata.resourceVersion === cronJob.metadata.resourceVersion;
  }

  async #listChildren(cronJob: CronJob): Promise<Job[]> {
    const { items } = await this.#context.client.list(jobs, { namespace: cronJob.metadata.namespace ?? '' });
    return items.filter((job) => isControlledBy(job, cronJob));
  }

  async #writeStatus(cronJob: CronJob, status: CronJobStatus): Promise<CronJob> {
    if (sameStatus(status, cronJob.status)) return cronJob;
    return this.#context.client.update(cronjobs, { ...cronJob, status: omitZero(status) }, { subresource: 'status' });
  }

  #event(cronJob: CronJob, type: 'Normal' | 'Warning', reason: string, message: string): void {
    this.#context.event(cronjobs, cronJob, type, reason, message);
  }

  /** The status with the Jobs that run now, and the times of the last start and the last success. */
  async #observeJobs(cronJob: CronJob, children: readonly Job[], due: number | undefined): Promise<CronJobStatus> {
    const active: ObjectReference[] = [];
    const status: CronJobStatus = { ...cronJob.status, active };
    const advance = (field: 'lastScheduleTime' | 'lastSuccessfulTime', time = 0): void => {
      if (time > (parseTime(status[field]) ?? 0)) status[field] = formatTime(new Date(time));
    };
    for (const job of children) {
      if (scheduledTimeOf(cronJob, job) === due) advance('lastScheduleTime', due);
      if (jobCondition(job, 'Complete')) advance('lastSuccessfulTime', parseTime(job.status?.completionTime));
    }
    const unlisted = new Map(children.map((job) => [job.metadata.uid, job]));
    for (const reference of cronJob.status?.active ?? []) {
      const job = unlisted.get(reference.uid);
      unlisted.delete(reference.uid);
      if (job !== undefined && isJobFinished(job)) {
        const condition = jobCondition(job, 'Complete') === undefined ? 'Failed' : 'Complete';
        this.#event(
          cronJob,
          'Normal',
          'SawCompletedJob',
          `Saw completed job: ${reference.name}, condition: ${condition}`,
        );
      } else if (job === undefined && (await this.#isGone(reference))) {
        this.#event(cronJob, 'Normal', 'MissingJob', `Active job went missing: ${reference.name}`);
      } else active.push(reference);
    }
    for (const job of unlisted.values()) {
      if (isJobFinished(job) || isTerminating(job)) continue;
      if (scheduledTimeOf(cronJob, job) === undefined) {
        const message = `Saw a job that the controller did not create or forgot: ${job.metadata.name}`;
        this.#event(cronJob, 'Warning', 'UnexpectedJob', message);
      } else if (!(await this.#isGone(referenceTo(job)))) {
        // The Job was created, and the status write that follows was lost.
        active.push(referenceTo(job));
        advance('lastScheduleTime', scheduledTimeOf(cronJob, job));
      }
    }
    return status;
  }

  async #isGone(reference: ObjectReference): Promise<boolean> {
    const { namespace, name = '' } = reference;
    const job = await unlessNotFound(this.#context.client.get(jobs, { namespace, name }));
    return job === undefined || job.metadata.uid !== reference.uid;
  }

  async #deleteJob(cronJob: CronJob, { name = '', uid = '' }: ObjectReference): Promise<void> {
    const key = { ...objectKey(cronJob), name };
    try {
      await this.#context.client.delete(jobs, key, { propagationPolicy: 'Background', preconditions: { uid } });
      this.#event(cronJob, 'Normal', 'SuccessfulDelete', `Deleted job ${name}`);
    } catch (error) {
      if (isApiError(error, 'NotFound')) return;
      this.#event(cronJob, 'Warning', 'FailedDelete', `Deleted job: ${errorMessage(error)}`);
      throw error;
    }
  }

  #schedule(cronJob: CronJob): Schedule | undefined {
    const { timeZone, schedule } = cronJob.spec;
    if (timeZone !== undefined && canonicalTimeZone(timeZone) === undefined) {
      const message = `invalid timeZone: "${timeZone}": unknown time zone ${timeZone}`;
      this.#event(cronJob, 'Warning', 'UnknownTimeZone', message);
      return undefined;
    }
    try {
      return parseSchedule(schedule, timeZone);
    } catch (error) {
      if (!(error instanceof ScheduleError)) throw error;
      this.#event(cronJob, 'Warning', 'UnparseableSchedule', `unparseable schedule: "${schedule}" : ${error.message}`);
      return undefined;
    }
  }

  /** Undefined if the CronJob is not to start anything. */
  #startTimes(cronJob: CronJob): StartTimes | undefined {
    const schedule = isTerminating(cronJob) || cronJob.spec.suspend === true ? undefined : this.#schedule(cronJob);
    if (schedule === undefined) return undefined;
    const times = startTimes(cronJob, schedule, this.#context.now().getTime());
    if (times.next === undefined) {
      this.#event(
        cronJob,
        'Warning',
        'InvalidSchedule',
        `invalid schedule: ${cronJob.spec.schedule} : no date matches it`,
      );
    }
    if (times.tooManyMissed) {
      const message = 'too many missed start times. Set or decrease .spec.startingDeadlineSeconds or check clock skew';
      this.#event(cronJob, 'Warning', 'TooManyMissedTimes', message);
    }
    return times;
  }

  async #start(cronJob: CronJob, scheduledAt: number): Promise<void> {
    const { spec, status = {} } = cronJob;
    let { active = [] } = status;
    if ((parseTime(status.lastScheduleTime) ?? 0) >= scheduledAt) return;
    if (active.some(({ name }) => name === jobName(cronJob, scheduledAt))) return;
    if (spec.concurrencyPolicy === 'Forbid' && active.length > 0) {
      const message = 'Not starting job because prior execution is running and concurrency policy is Forbid';
      this.#event(cronJob, 'Normal', 'JobAlreadyActive', message);
      return;
    }
    if (spec.concurrencyPolicy === 'Replace') {
      for (const reference of active) await this.#deleteJob(cronJob, reference);
      active = [];
    }
    const job = await this.#create(cronJob, scheduledAt);
    if (job === undefined) return;
    const lastScheduleTime = formatTime(new Date(scheduledAt));
    await this.#writeStatus(cronJob, { ...status, active: [...active, referenceTo(job)], lastScheduleTime });
  }

  async #create(cronJob: CronJob, scheduledAt: number): Promise<Job | undefined> {
    const wanted = newJob(cronJob, scheduledAt);
    try {
      const job = await this.#context.client.create(jobs, wanted);
      this.#event(cronJob, 'Normal', 'SuccessfulCreate', `Created job ${job.metadata.name}`);
      return job;
    } catch (error) {
      if (isNamespaceTerminating(error)) return undefined;
      if (isApiError(error, 'AlreadyExists')) {
        const existing = await this.#context.client.get(jobs, objectKey(wanted));
        // Made just before a crash: all that is missing is our record of it.
        if (isControlledBy(existing, cronJob)) return existing;
      }
      const message = `Error creating job: ${errorMessage(error)}`;
      this.#context.event(cronjobs, cronJob, 'Warning', 'FailedCreate', message, refusalDetails(error));
      throw error;
    }
  }
}
