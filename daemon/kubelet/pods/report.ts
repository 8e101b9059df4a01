import { formatTime } from '../../apimachinery/time.ts';
import type { PodCondition, PodStatus } from '../../apimachinery/types/core-v1.ts';
import { endsWithin } from '../../lib/bounded-wait.ts';
import { uidOf } from '../container/labels.ts';
import { qosClass } from '../container/qos.ts';
import type { KubeletContext } from '../context.ts';
import { beforeTheEnd, podStatus } from '../status/pod-status.ts';
import { readySandbox } from './pod-runtime.ts';
import { collectTerminationMessages, lastWordsOf, type PodState } from './pod-state.ts';

function resizeFindings({ pendingResize, resizing, resizeError, resizeGeneration }: PodState) {
  const begun = resizeGeneration === undefined ? {} : { observedGeneration: resizeGeneration };
  return {
    ...(pendingResize && { PodResizePending: pendingResize }),
    ...(resizing && { PodResizeInProgress: begun }),
    ...(resizeError === undefined ? {} : { PodResizeInProgress: { ...begun, reason: 'Error', message: resizeError } }),
  };
}

function healthConditions({ pod, runtime, crashes, lowOnSpace }: PodState, status: PodStatus): PodCondition[] {
  const ready = readySandbox(runtime);
  const sandbox = ready && {
    createdAt: Number(ready.createdAt / 1_000_000n),
    isReplacement: (ready.metadata?.attempt ?? 0) > 0,
  };
  return [...crashes.update({ ...pod, status }, sandbox, Date.now()), ...lowOnSpace];
}

/**
 * Works out the pod's status from what is known now, and hands it on to be written. A terminal phase is returned at once, but written
 * only when the pod is `terminated`.
 */
export async function reportStatus(
  context: KubeletContext,
  state: PodState,
  terminated: boolean,
  delayMs = 0,
): Promise<PodStatus> {
  const { pod, verdict, diagnoses } = state;
  if (verdict !== undefined) diagnoses.set(context.events, pod, 'EndedByNode', verdict.diagnosis);
  if (verdict?.refused === true && state.runtime.containers.length === 0) {
    // Nothing is known of the containers of a pod that was never let in.
    const { generation } = pod.metadata ?? {};
    const { reason, message } = verdict;
    const observed = generation === undefined ? {} : { observedGeneration: generation };
    const startTime = (context.status.current(uidOf(pod)) ?? pod.status)?.startTime ?? formatTime(new Date());
    const status: PodStatus = { ...observed, phase: 'Failed', reason, message, startTime, qosClass: qosClass(pod) };
    if (verdict.diagnosis !== undefined) status.conditions = diagnoses.conditions;
    context.status.set(pod, status);
    return status;
  }
  await collectTerminationMessages(state);
  const old = context.status.current(uidOf(pod)) ?? pod.status ?? {};
  const status = podStatus({
    pod,
    runtime: state.runtime,
    runtimeName: context.runtimeName,
    results: context.probes,
    startFailure: (container) => state.failures.get(container),
    terminationMessage: (container) => lastWordsOf(state, container),
    terminated,
    isOutOfService: context.isOutOfService(),
    hostIps: context.hostIps,
    old,
    ...(verdict === undefined ? {} : { verdict }),
    resize: resizeFindings(state),
  });
  context.metrics.statusChanged(old, status);
  status.conditions?.push(...diagnoses.conditions);
  if (!terminated) status.conditions?.push(...healthConditions(state, status));
  context.status.set(pod, terminated ? status : beforeTheEnd(status, old), delayMs);
  return status;
}

/** Most inspections end within this, and their diagnosis shares one write with the failure. */
const inspectionWaitMs = 1000;

/** Waits for the inspection of a failure. If that is slow, the failure is reported meanwhile. */
export async function reportDuring(context: KubeletContext, state: PodState, inspection: Promise<void>): Promise<void> {
  if (!(await endsWithin(inspectionWaitMs, inspection)))
    await Promise.all([inspection, reportStatus(context, state, false)]);
}
