import { diagnosisEventReason, diagnosisOf } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { shimEventReasons } from '../../../daemon/apimachinery/balsa/shim-events.ts';
import { type AnyCondition, findCondition } from '../../../daemon/apimachinery/conditions.ts';
import { humanDuration } from '../../../daemon/apimachinery/duration.ts';
import { entriesOf } from '../../../daemon/apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import type { Event, PersistentVolumeClaim, Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { isAtWork } from '../../../daemon/health/rules/pod-trouble.ts';
import { graceMs } from '../../../daemon/health/rules/progress.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { stepForReason } from '../advice.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { withoutSecretValues } from '../secret-values.ts';
import { count, lastEdited } from '../words.ts';
import { isJudgedForIngress } from './ingress-problems.ts';

/** Longer than the 1000 s that a controller backs off at most. */
const recentMs = 20 * 60_000;
/** A readiness probe that fails later than this in a pod's life is no part of its start. */
const startUpMs = 5 * 60_000;

const conditionsOf = (object: KubernetesObject): AnyCondition[] =>
  entriesOf((object as { status?: { conditions?: AnyCondition[] } }).status?.conditions);

/** When a condition became true; NaN if it is not. */
function trueSince(object: KubernetesObject, type: string): number {
  const condition = findCondition(conditionsOf(object), type);
  return condition?.status === 'True' ? Date.parse(condition.lastTransitionTime ?? '') : Number.NaN;
}

const startFailures =
  /^(Failed(Mount|MapVolume|AttachVolume|Binding|CreatePodSandBox|PrepareDynamicResources|Sync)?|BackOff|ErrImageNeverPull|InspectFailed|NetworkNotReady|NodeNotReady)$/;

function isOverForPod(pod: Pod, event: Event): boolean {
  const { startupProbe, readinessProbe } = messagePatterns.probe;
  const { reason = '', message = '' } = event;
  if (pod.status?.phase === 'Succeeded' || reason === 'FailedScheduling') return true;
  // The checks of a pod tell whether a diagnosis still holds, and whether a shim is still silent.
  if (reason === diagnosisEventReason) return true;
  if (reason === 'OOMKilling') return pod.spec.containers.some(({ name }) => diagnosisOf(pod, 'LimitReached', name));
  if (reason === shimEventReasons.unresponsive) return true;
  if (reason === 'Unhealthy' && readinessProbe.failed.test(message) && isAtWork(pod)) return true;
  const isEarly = lastSeen(event) - Date.parse(pod.status?.startTime ?? '') < startUpMs;
  const isOfStart =
    reason === 'Unhealthy'
      ? startupProbe.failed.test(message) || (readinessProbe.failed.test(message) && isEarly)
      : startFailures.test(reason);
  // A pod that is not ready has a cause of its own.
  return (
    isOfStart && !(lastSeen(event) > trueSince(pod, 'ContainersReady') && lastSeen(event) > trueSince(pod, 'Ready'))
  );
}

const judged =
  (reasons: RegExp) =>
  (_: unknown, { reason = '' }: Event): boolean =>
    reasons.test(reason);
const ofWorkload = judged(/^FailedCreate$/);

/** By kind: the warnings that the object's present state refutes, or that the kind's own checks hold against that state. */
const settled: Readonly<Record<string, (object: never, event: Event) => boolean>> = {
  Pod: isOverForPod,
  ReplicaSet: ofWorkload,
  StatefulSet: ofWorkload,
  DaemonSet: ofWorkload,
  Job: ofWorkload,
  // A run that is started with kubectl create job is an UnexpectedJob.
  CronJob: (cronJob, event) =>
    judged(/^(FailedCreate|UnexpectedJob)$/)(cronJob, event) || lastSeen(event) < lastEdited(cronJob),
  Service: judged(/^SyncLoadBalancerFailed$/),
  Ingress: (_, { reason = '' }) => isJudgedForIngress(reason),
  Gateway: judged(/^Certificate/),
  PersistentVolumeClaim: ({ status }: PersistentVolumeClaim, { reason = '' }) =>
    status?.phase === 'Bound' && /^(ProvisioningFailed|FailedBinding|VolumeMismatch|ClaimLost)$/.test(reason),
  HorizontalPodAutoscaler: (scaler, event) =>
    event.reason === 'FailedGetScale'
      ? trueSince(scaler, 'AbleToScale') > 0
      : trueSince(scaler, 'ScalingActive') >= lastSeen(event),
  Node: () => false,
};

const isReadyAgain = (object: KubernetesObject, event: Event): boolean => trueSince(object, 'Ready') > lastSeen(event);

export const isRecent = (event: Event, { now }: Facts): boolean => now - lastSeen(event) < recentMs;

const timesOf = (event: Event): number => event.series?.count ?? event.count ?? 1;

/** A write that lost a race, which its controller repeats at once. */
const isLostRace = (event: Event): boolean => timesOf(event) < 3 && messagePatterns.conflict.test(event.message ?? '');

/** The newest recent Warning event of each reason, unless it is known to be over. */
export function openWarnings(object: KubernetesObject, facts: Facts): Event[] {
  const isSettled = own(settled, object.kind ?? '') ?? isReadyAgain;
  return facts
    .warnings(object)
    .filter((event) => isRecent(event, facts) && !isLostRace(event) && !isSettled(object as never, event))
    .filter((event, index, all) => all.findIndex(({ reason }) => reason === event.reason) === index);
}

/** The warnings that `found` does not quote already. */
export function checkWarnings(object: KubernetesObject, found: readonly Cause[], facts: Facts): Cause[] {
  return openWarnings(object, facts)
    .filter(({ message }) => !message || !found.some(({ evidence }) => evidence?.includes(message)))
    .map((event) => {
      const { reason = '', message = '' } = event;
      const source = event.source?.component || event.reportingComponent || 'its controller';
      const times = timesOf(event);
      const agoMs = Math.max(0, facts.now - lastSeen(event));
      const keepsFailing =
        reason === 'ReconcileFailed' && times > 2 && agoMs < graceMs.retry && lastSeen(event) >= lastEdited(object);
      const finding: Cause = {
        ...rated(keepsFailing ? 'WarningEvent/keepsFailing' : 'WarningEvent'),
        summary: `${source} reports the warning ${reason}`,
        evidence: [message, `${count(times, 'time')}, last ${humanDuration(agoMs)} ago`],
        ...stepForReason(object, reason, source),
      };
      return object.kind === 'Pod' ? withoutSecretValues(finding, object as Pod, facts) : finding;
    });
}
