/** The changes that a failing pod runs with, and that its workload has not been seen to work with. */

import { isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { referencesOf } from '../../../daemon/apimachinery/pod-references.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Deployment } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { CronJob } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { RoleBinding } from '../../../daemon/apimachinery/types/rbac-v1.ts';
import { rolloutProgress } from '../../objects/rollout.ts';
import type { Change, Timeline } from './recorded-changes.ts';

/** A container without a probe is ready for moments between its crashes, so a shorter time proves nothing. */
const provenMs = 60_000;
const failingConditions = ['Ready=False', 'PodScheduled=False', 'Progressing=False', 'Failed=True'];

function isWorking(workload: KubernetesObject | undefined): boolean {
  if (workload?.kind === 'CronJob') {
    const { lastSuccessfulTime, lastScheduleTime = '' } = (workload as CronJob).status ?? {};
    return lastSuccessfulTime !== undefined && lastSuccessfulTime >= lastScheduleTime;
  }
  if (workload?.kind === 'Pod') return isPodReady(workload as Pod);
  const rollsOut = /^(Deployment|StatefulSet|DaemonSet)$/.test(workload?.kind ?? '');
  return rollsOut && (workload as Deployment).spec.replicas !== 0 && rolloutProgress(workload as Deployment).done;
}

/** The periods in which a workload was rolled out and ready, oldest first. */
function workingPeriods({ states }: Timeline, now: number): { from: number; to: number }[] {
  const periods: { from: number; to: number }[] = [];
  states.forEach(({ time, object }, index) => {
    if (!isWorking(object)) return;
    const to = states[index + 1]?.time ?? now;
    const last = periods.at(-1);
    if (last?.to === time) last.to = to;
    else periods.push({ from: time, to });
  });
  return periods;
}

/** The time by which an object was failing already, or Infinity if that is unknown. `own`: its workload's timeline. */
export function failingSince(object: KubernetesObject | undefined, own: Timeline | undefined, now: number): number {
  const { kind, metadata, status } = (object ?? {}) as Partial<Pod>;
  // A custom resource's status can have any shape.
  const failed = [status?.conditions].flat().find((one) => failingConditions.includes(`${one?.type}=${one?.status}`));
  // A condition's time is in whole seconds.
  const reported = Date.parse(failed?.lastTransitionTime ?? '') + 1_000 || Infinity;
  const hasRestarted = kind === 'Pod' && status?.containerStatuses?.some(({ restartCount }) => restartCount > 0);
  if (!own || !hasRestarted) return reported;

  // Each restart in a crash loop renews the condition, so look for the end of the last lasting run, or of the first run.
  const runs = workingPeriods(own, now).filter(({ to }) => to > Date.parse(metadata?.creationTimestamp ?? '') + 1_000);
  return Math.min(reported, (runs.findLast(({ from, to }) => to - from > 10_000) ?? runs[0])?.to ?? Infinity);
}

export const mattersToPods = ({ type, fields }: Change): boolean =>
  type === 'Deleted' || fields.some(({ path }) => !/^metadata\.|^spec\.(revisionHistoryLimit|replicas)$/.test(path));

/** The ServiceAccounts of its own namespace that a RoleBinding had before a change. */
export function accountsBoundBy({ place, before }: Change): string[] {
  const subjects = place.resource.kind === 'RoleBinding' ? (before?.object as RoleBinding | undefined)?.subjects : [];
  const local = (subjects ?? []).filter(({ namespace }) => !namespace || namespace === place.namespace);
  return local.filter(({ kind }) => kind === 'ServiceAccount').map(({ name }) => name);
}

export function isReadBy(change: Change, pod: Pod): boolean {
  const { resource, namespace, name } = change.place;
  if (namespace !== pod.metadata.namespace || resource.kind === 'Pod') return false;
  if (referencesOf(pod).includes(`${resource.resource} ${namespace}/${name}`)) return true;
  const sources = pod.spec.volumes?.flatMap(({ projected }) => projected?.sources ?? []) ?? [];
  const hasToken = sources.some(({ serviceAccountToken }) => serviceAccountToken);
  return hasToken && accountsBoundBy(change).includes(pod.spec.serviceAccountName ?? '');
}

/**
 * `own`: the timeline of the pod's workload. `read`: the changes of the ConfigMaps, Secrets and claims that the pod refers to.
 * Returns the changes that came after the workload had worked; and of these, those that it has not worked with.
 */
export function suspectsFor(
  own: Timeline,
  read: readonly Change[],
  pod: Pod | undefined,
  now: number,
): { inEffect: Change[]; untried: Change[] } {
  const periods = workingPeriods(own, now);
  const isCronJob = own.states.at(-1)?.object?.kind === 'CronJob';
  const created = Date.parse(pod?.metadata.creationTimestamp ?? '') || 0;
  const workedAfter = (time: number): boolean =>
    periods.some(({ from, to }) => (isCronJob ? from > time + 1_000 : to - Math.max(from, time) >= provenMs));
  const wasReplacedWorking = ({ time }: Change): boolean => {
    const next = own.changes.find((one) => one.time > time && mattersToPods(one));
    return !isCronJob && periods.some(({ from, to }) => from > time && to === next?.time && to - from > 3_000);
  };
  const inEffect = [...own.changes, ...read].filter(
    (change) => change.type !== 'Created' && mattersToPods(change) && periods.some(({ from }) => from < change.time),
  );
  // A program reads most settings when it starts, which may be long after the change.
  // The growth of a claim reaches the pod that runs.
  const isTried = (change: Change): boolean =>
    read.includes(change) && change.place.resource.kind !== 'PersistentVolumeClaim'
      ? workedAfter(Math.max(change.time, created))
      : workedAfter(change.time) || wasReplacedWorking(change);
  return { inEffect, untried: inEffect.filter((change) => !isTried(change)) };
}
