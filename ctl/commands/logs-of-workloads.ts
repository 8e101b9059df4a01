// Finds the pods whose logs `balsactl logs <kind>/<name>` prints.

import { isConditionTrue } from '../../daemon/apimachinery/conditions.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Job } from '../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import type { KeptLog } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiOf } from '../client/api-client.ts';
import { unlessForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { oldestFirst } from '../objects/log-choice.ts';
import { get, parseReference } from '../objects/objects.ts';
import { NoSelectorError, podSelectorOf } from '../objects/pod-choice.ts';
import type { PodSelection } from '../objects/pod-logs.ts';

export interface WorkloadPods extends PodSelection {
  /** What was chosen, for stderr. */
  readonly notes?: readonly string[];
  /** For a CronJob: whether a kept log is of a Job that ran after the chosen one, and has been deleted. */
  readonly isOfLaterJob?: (log: KeptLog) => boolean;
}

const hasFailed = (job: Job): boolean =>
  ['Failed', 'FailureTarget'].some((type) => isConditionTrue(job.status?.conditions, type));

const stateOf = (job: Job): string =>
  hasFailed(job)
    ? 'has failed'
    : isConditionTrue(job.status?.conditions, 'Complete')
      ? 'is complete'
      : 'is not finished';

/** Oldest first. */
async function jobsOf(client: ControlClient, { metadata }: KubernetesObject): Promise<Job[]> {
  const jobs = await apiOf(client).items(resources.jobs, { namespace: metadata?.namespace });
  return oldestFirst(jobs.filter((job) => controllerOf(job)?.uid === metadata?.uid));
}

/** The pods of the newest Job, and for `--follow` those of the Jobs that start later. */
async function podsOfCronJob(client: ControlClient, cronJob: KubernetesObject): Promise<WorkloadPods> {
  const { name, namespace = '' } = cronJob.metadata ?? {};
  // The logs that the nodes have kept need no right to list Jobs.
  const jobs = await unlessForbidden(jobsOf(client, cronJob));
  if (jobs === undefined)
    throw new NoSelectorError(`you may not list the Jobs of cronjob/${name}: name a Job or a pod`);
  const newest = jobs.at(-1);
  if (newest === undefined)
    throw new NoSelectorError(`cronjob/${name} has no Job\nhint: balsactl why cronjob/${name} -n ${namespace}`);

  const notes = [`Chose job/${newest.metadata.name}, the newest Job of cronjob/${name}, which ${stateOf(newest)}`];
  const other = jobs.findLast(hasFailed) ?? (newest.status?.completionTime ? undefined : jobs.at(-2));
  if (other !== undefined && other !== newest)
    notes.push(`An earlier Job ${stateOf(other)}: balsactl logs job/${other.metadata.name} -n ${namespace}`);
  const isOfLaterJob = ({ controller, finishedAt }: KeptLog): boolean =>
    Date.parse(finishedAt) > Date.parse(newest.metadata.creationTimestamp ?? '') &&
    !jobs.some(({ metadata }) => controller === `Job/${metadata.name}`);

  const earlier = new Set(jobs.slice(0, -1).map(({ metadata }) => metadata.uid));
  const isWanted = new Map([[newest.metadata.uid, true]]);
  const includes = async (pod: Pod): Promise<boolean> => {
    const uid = controllerOf(pod)?.uid;
    if (earlier.has(uid)) return false;
    if (!isWanted.has(uid))
      isWanted.set(
        uid,
        (await jobsOf(client, cronJob)).some((job) => job.metadata.uid === uid),
      );
    return isWanted.get(uid) === true;
  };
  return {
    namespace,
    labelSelector: podSelectorOf(newest, `job/${newest.metadata.name}`),
    job: { hasFailed: hasFailed(newest) },
    isWorkload: true,
    later: { labelSelector: 'batch.kubernetes.io/job-name', includes },
    notes,
    isOfLaterJob,
  };
}

/** Throws NoSelectorError if the object leads to no pods. */
export async function podsOfWorkload(
  client: ControlClient,
  reference: string,
  namespace: string,
): Promise<WorkloadPods> {
  const workload = await get<KubernetesObject>(client, parseReference(reference, undefined, namespace));
  if (workload.kind === 'CronJob') return podsOfCronJob(client, workload);
  const job = workload.kind === 'Job' ? { hasFailed: hasFailed(workload as Job) } : undefined;
  return { namespace, labelSelector: podSelectorOf(workload, reference), job, isWorkload: true };
}
