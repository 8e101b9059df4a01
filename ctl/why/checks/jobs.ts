import { findCondition, isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import { isControlledBy } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { CronJob, Job } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { jobs } from '../../../daemon/apimachinery/types/resources.ts';
import { isAboutToRetry } from '../../../daemon/health/rules/progress.ts';
import { failureOf, isComplete, isParked } from '../../../daemon/health/rules/workloads.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { asAwaited, asWarning, isRemark, isTrouble, rated, type TracedCause } from '../explanation.ts';
import { createCommand, patchCommand } from '../remedies.ts';
import { hideSecretValues } from '../secret-values.ts';
import { allOf, type Check, firstOf, type Walk } from '../walk.ts';
import { count } from '../words.ts';
import { checkLastCreate, explainRefusal } from './admission.ts';
import { followActiveJob } from './outdated.ts';
import { followPods } from './pod.ts';
import { ownedPods } from './workloads.ts';

const newest = <T extends KubernetesObject>(objects: readonly T[]): T | undefined =>
  objects
    .toSorted((a, b) => (a.metadata?.creationTimestamp ?? '').localeCompare(b.metadata?.creationTimestamp ?? ''))
    .at(-1);

function lastFailedAttempt(job: Job, walk: Walk): readonly TracedCause[] {
  const pod = newest(ownedPods(job, walk)?.filter(({ status }) => status?.phase === 'Failed') ?? []);
  return pod ? walk.follow(pod).filter((cause) => isTrouble(cause) || isRemark(cause)) : [];
}

const suspended: Check<Job | CronJob> = (object) =>
  object.spec?.suspend
    ? {
        ...rated('Suspended'),
        summary: `it is suspended, and starts no ${object.kind === 'Job' ? 'pods' : 'Jobs'}`,
        next: 'if that is not intended, resume it',
        command: patchCommand(object, { spec: { suspend: false } }),
      }
    : undefined;

const failureTexts: Readonly<Record<string, (job: Job) => string>> = {
  BackoffLimitExceeded: ({ spec }) => `it gave up at its backoffLimit of ${spec?.backoffLimit}`,
  DeadlineExceeded: ({ spec }) => `it was stopped at its activeDeadlineSeconds of ${spec?.activeDeadlineSeconds}`,
};

const failed: Check<Job> = (job, walk) => {
  const failure = failureOf(job);
  if (failure === undefined) return undefined;
  const known = own(failureTexts, failure.reason ?? '');
  const attempt = failure.reason === 'DeadlineExceeded' ? [] : lastFailedAttempt(job, walk);
  const kept = (attempt.length === 0 && walk.facts.keptLog?.(job)) || [];
  const log = hideSecretValues(kept, { ...job.spec?.template, metadata: job.metadata } as Pod, walk.facts);
  return [
    ...attempt,
    {
      ...rated('JobFailed'),
      summary: known?.(job) ?? `it failed: ${failure.reason}`,
      evidence: known ? log : [failure.message ?? '', ...log],
      next: 'a failed Job does not run again: once the cause is fixed, delete it and create it again',
    },
  ];
};

const running: Check<Job> = (job, walk) => {
  const active = ownedPods(job, walk)?.filter(isPodActive);
  if (active === undefined) return undefined;
  if (active.length > 0)
    return [...followPods(active, walk), ...lastFailedAttempt(job, walk).filter(isTrouble).map(asWarning)];
  if (isAboutToRetry(ownedPods(job, walk) ?? [], walk.facts.now)) return lastFailedAttempt(job, walk).map(asAwaited);
  return firstOf<Job>(checkLastCreate, lastFailedAttempt)(job, walk);
};

export const checkJob: Check<Job> = (job, walk) =>
  isComplete(job) ? undefined : firstOf<Job>(failed, suspended, running)(job, walk);

export function jobState(job: Job): string {
  if (isComplete(job)) return 'completed';
  if (failureOf(job)) return 'failed';
  if (findCondition(job.status?.conditions, 'Suspended')?.status === 'True') return 'suspended';
  return `${count(job.status?.active ?? 0, 'pod')} active, ${job.status?.succeeded ?? 0} succeeded`;
}

const cannotCreateJob: Check<CronJob> = (cronJob, walk) => {
  const lastRun = Date.parse(cronJob.status?.lastScheduleTime ?? '') || 0;
  const event = walk.facts.events(cronJob).find(({ reason }) => /^(Failed|Successful)Create$/.test(reason ?? ''));
  if (event?.reason !== 'FailedCreate' || lastSeen(event) < lastRun) return undefined;
  return explainRefusal(cronJob, event.message ?? '', walk);
};

/** The Jobs that run, and the last one that ended. Failures before that are over. */
const recentJobs: Check<CronJob> = (cronJob, walk) => {
  const { facts, follow } = walk;
  const owned = facts
    .list(jobs, { namespace: cronJob.metadata.namespace })
    ?.filter((job) => isControlledBy(job, cronJob));
  const ended = new Set(owned?.filter((job) => isComplete(job) || failureOf(job)));
  const last = newest([...ended]);
  const name = `${cronJob.metadata.name}-${Math.floor(facts.now / 1000)}`;
  const run = { apiVersion: 'batch/v1', kind: 'Job', metadata: { name }, spec: cronJob.spec?.jobTemplate?.spec };
  const retry = createCommand(cronJob, run, 'kubectl create job', name, `--from=cronjob/${cronJob.metadata.name}`);
  return owned
    ?.filter((job) => !ended.has(job) || (job === last && !isParked(job, cronJob)))
    .flatMap((job) => (job === last ? follow(job) : followActiveJob(cronJob, job, owned, walk)))
    .map((cause) =>
      cause.id === 'JobFailed'
        ? { ...cause, next: 'once the cause is fixed, wait for the next run or start one', command: retry }
        : cause,
    );
};

export const checkCronJob = allOf<CronJob>(firstOf<CronJob>(suspended, cannotCreateJob), recentJobs);
