/** Pods and Jobs that keep an earlier template: correcting the template again does not help. */
import { isDeepStrictEqual } from 'node:util';
import { isPodActive, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import type { StatefulSet } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { CronJob, Job } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { hangs } from '../../../daemon/health/rules/blocked-cronjobs.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { type Cause, isFault, rated } from '../explanation.ts';
import { deleteCommand } from '../remedies.ts';
import type { Walk } from '../walk.ts';
import { shortName } from '../words.ts';

export function checkOutdatedPods({ spec, status }: StatefulSet, pods: readonly Pod[], walk: Walk): Cause[] {
  if (!status?.updateRevision || spec?.updateStrategy?.rollingUpdate?.partition) return [];
  const active = pods.filter(isPodActive);
  const old = active.filter(({ metadata }) => metadata.labels?.['controller-revision-hash'] !== status.updateRevision);
  // A failing pod of the current template shows that this template is no cure.
  if (active.some((pod) => !isPodReady(pod) && !old.includes(pod))) return [];
  const stuck = old.find((pod) => !isPodReady(pod));
  const faults = stuck ? walk.follow(stuck).filter(isFault) : [];
  if (stuck === undefined || faults.length === 0 || faults.some(({ path }) => path.length > 1)) return [];
  return [
    {
      ...rated('RolloutStuck'),
      summary: `${shortName(stuck)} fails with an earlier template, and the rollout waits for it to be ready`,
      evidence: faults.map(({ summary }) => summary),
      next: 'delete the pod; it comes back with the current template and the same claims',
      command: deleteCommand(stuck),
    },
  ];
}

/** The causes of a CronJob's unfinished Job, and what that Job does to later runs. */
export function followActiveJob(
  cronJob: CronJob,
  job: Job,
  runs: readonly Job[],
  { facts, follow }: Walk,
): readonly Cause[] {
  const causes = follow(job);
  const forbids = cronJob.spec?.concurrencyPolicy === 'Forbid';
  const blocks = forbids ? ', and concurrencyPolicy Forbid starts no other Job meanwhile' : '';
  const found = { command: deleteCommand(job) } as const;
  const isOutdated = !isDeepStrictEqual(job.spec?.template.spec, cronJob.spec?.jobTemplate.spec?.template.spec);
  if (isOutdated && causes.some(isFault)) {
    const summary = `${shortName(job)} is stuck with an earlier template${blocks}`;
    const evidence = causes.filter(isFault).map((cause) => cause.summary);
    const next = 'delete that Job; the next run has the current template';
    return [{ ...found, ...rated('JobStuck'), summary, evidence, next }];
  }
  const skipped = forbids && facts.events(cronJob).find(({ reason }) => reason === 'JobAlreadyActive');
  if (!skipped || lastSeen(skipped) <= Date.parse(job.metadata.creationTimestamp ?? '')) return causes;
  const next = 'set activeDeadlineSeconds in the jobTemplate to limit later runs; if this one hangs, delete it';
  const rating = rated(hangs(job, runs, facts.now) ? 'JobStuck/hangs' : 'JobStuck/skipsRuns');
  return [...causes, { ...found, ...rating, summary: `${shortName(job)} still runs${blocks}`, next }];
}
