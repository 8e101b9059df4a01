// With `concurrencyPolicy: Forbid`, one run that hangs stops a CronJob for good, and nothing fails.
import { parseSchedule } from '../../apimachinery/cron/parse-schedule.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { CronJob, Job } from '../../apimachinery/types/batch-v1.ts';
import { cronjobs, jobs } from '../../apimachinery/types/resources.ts';
import { askWhy, subjectText } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';
import { createdAt } from './pod-trouble.ts';
import { failureOf, isComplete } from './workloads.ts';

const minHangMs = 300_000;
/** The time of Kubernetes' alert KubeJobNotCompleted. */
const unknownRunMs = 12 * 3_600_000;

/** Some CronJobs always outlast their interval, and skip runs on purpose. So a run is held against the earlier ones. */
function allowedMs(runs: readonly Job[]): number {
  const durations = runs.filter(isComplete).map((run) => timeOf(run.status?.completionTime) - createdAt(run));
  return durations.length === 0 ? unknownRunMs : durations.reduce((most, one) => Math.max(most, 3 * one), minHangMs);
}

/** Whether an unfinished run has taken too long, and nothing will end it. `runs` are all Jobs of its CronJob. */
export const hangs = (run: Job, runs: readonly Job[], now: number): boolean =>
  !run.spec?.suspend && run.spec?.activeDeadlineSeconds === undefined && now >= createdAt(run) + allowedMs(runs);

export const blockedCronJobs: ObjectRule<CronJob> = {
  name: 'blocked-cronjobs',
  judges: cronjobs,
  reads: [jobs],
  prepare(facts) {
    const runsByOwner = Map.groupBy(facts.list(jobs), (job) => `${job.metadata.namespace}/${controllerOf(job)?.uid}`);
    return ({ metadata: { namespace, name = '', uid }, spec, status }) => {
      if (spec.concurrencyPolicy !== 'Forbid' || spec.suspend) return [];
      const runs = runsByOwner.get(`${namespace}/${uid}`) ?? [];
      const active = runs.find(
        (run) =>
          status?.active?.some((one) => one.uid === run.metadata.uid) &&
          !isComplete(run) &&
          !failureOf(run) &&
          hangs(run, runs, facts.now),
      );
      if (active === undefined) return [];

      const skippedAt = parseSchedule(spec.schedule, spec.timeZone).next(createdAt(active), createdAt(active));
      if (skippedAt === undefined || facts.now < skippedAt) return [];
      const object = { kind: 'CronJob', namespace, name };
      return [
        {
          id: `cronjob/${namespace}/${name}/blocked`,
          kind: 'RunHangs',
          object,
          level: 'will-break',
          since: skippedAt,
          summary: `${subjectText(object)} skips its runs`,
          cause: `its Job ${active.metadata.name} takes unusually long, and concurrencyPolicy Forbid starts no other meanwhile`,
          next: askWhy(object),
          namespace,
        },
      ];
    };
  },
};
