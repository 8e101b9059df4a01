// Objects that do not work yet, but are on their way: `balsactl status` and `balsactl why` give them the same time.
import { diagnosisOf, stableMs, startedAfterMs } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { findCondition, isConditionTrue } from '../../apimachinery/conditions.ts';
import { statusesOf } from '../../apimachinery/pod-containers.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { ContainerStateTerminated, ContainerStatus, Pod } from '../../apimachinery/types/core-v1.ts';

/** How long a pod may take to start, beyond what its probes allow, or to stop, beyond its grace period. */
export const podGraceMs = 30_000;
/** How long a pod may pull its images and run its init containers, or warm up while other replicas serve. */
export const startingMs = 600_000;

/** How long other things may take. `levels.ts` has the times of single causes. */
export const graceMs = {
  /** A controller, to remove its finalizer or an empty namespace. */
  finalizing: 5_000,
  /** helm, to go on once its hooks have ended and its pods are ready. */
  helm: 45_000,
  /** A controller manager, to renew its Lease: longer than a change of leader takes. */
  lease: 60_000,
  /** A controller that still fails, to try again. */
  retry: 60_000,
} as const;

/** Whether a deleted pod should have stopped by now. Its deletion timestamp is the end of its grace period. */
export const isOverdueToStop = ({ metadata }: Pod, now: number): boolean =>
  now >= timeOf(metadata.deletionTimestamp) + podGraceMs;

const durationOf = (run: ContainerStateTerminated | undefined): number =>
  Date.parse(run?.finishedAt ?? '') - Date.parse(run?.startedAt ?? '') || 0;

/** A container that runs again has to get further than its last run before it counts as recovered. */
export const isUnproven = ({ state, lastState }: ContainerStatus, now: number): boolean =>
  now - (timeOf(state?.running?.startedAt) || now) < Math.max(startedAfterMs, 1.5 * durationOf(lastState?.terminated));

/** Whether a running container is in a crash loop. The kubelet counts the crashes of one that was ready for a while. */
export const isLooping = (status: ContainerStatus, now: number): boolean =>
  status.restartCount >= 2 &&
  durationOf(status.lastState?.terminated) < (status.ready ? startedAfterMs : stableMs) &&
  isUnproven(status, now);

/** Whether the container's last run had started, and its end is not one of a series: it is the first, or the run was long. */
export function hasFailedOnce({ state, lastState, restartCount }: ContainerStatus): boolean {
  const run = state?.terminated ?? lastState?.terminated;
  const isFirst = restartCount <= (state?.running ? 1 : 0);
  return durationOf(run) >= (isFirst ? startedAfterMs : stableMs);
}

/** Whether the container has just failed once, and the kubelet is about to start it again. */
export function isAboutToRestart(pod: Pod, status: ContainerStatus, now: number): boolean {
  const { running, terminated, waiting } = status.state ?? {};
  const isWaiting = terminated !== undefined || waiting?.reason === 'CrashLoopBackOff';
  if (running || !isWaiting || pod.spec.restartPolicy === 'Never' || pod.status?.phase !== 'Running') return false;
  return hasFailedOnce(status) && now < timeOf((terminated ?? status.lastState?.terminated)?.finishedAt) + podGraceMs;
}

/** Whether a Job's only pod has just failed. The Job controller waits 10 s before the second attempt. */
export function isAboutToRetry(podsOfJob: readonly Pod[], now: number): boolean {
  const [pod] = podsOfJob;
  if (podsOfJob.length !== 1 || pod?.status?.phase !== 'Failed') return false;
  const ends = (pod.status.containerStatuses ?? []).map(({ state }) => timeOf(state?.terminated?.finishedAt));
  return now < Math.max(0, ...ends) + podGraceMs;
}

/** How the probe of a program fails that is still starting. The other failures are mistakes in the probe. */
const whileStarting: readonly string[] = ['ConnectionRefused', 'ConnectionFailed', 'Timeout', 'Unhealthy'];

interface Replicated extends KubernetesObject {
  readonly spec?: { readonly progressDeadlineSeconds?: number };
  readonly status?: { readonly readyReplicas?: number };
}

/** How long the application's pods may take to start. A Deployment's owner can ask for less. */
const startLimitMs = (application: KubernetesObject | undefined): number =>
  Math.min(startingMs, ((application as Replicated | undefined)?.spec?.progressDeadlineSeconds ?? Infinity) * 1000);

/**
 * Whether a pod that is not ready is within its time to start. A container that keeps failing gets no new time.
 * One that has failed once, or that a reboot has ended, does.
 */
export function isStarting(pod: Pod, application: KubernetesObject | undefined, now: number): boolean {
  const starts = statusesOf(pod).flatMap((status) => {
    if (isAboutToRestart(pod, status, now)) return now;
    const { name, state, lastState } = status;
    const ended = lastState?.terminated?.reason;
    if (!state?.running || (ended !== undefined && !ended.endsWith('Unknown') && !hasFailedOnce(status))) return [];
    const { startupProbe: startup, readinessProbe: readiness } =
      pod.spec.containers.find((container) => container.name === name) ?? {};
    const startupSeconds = (startup?.failureThreshold ?? 0) * (startup?.periodSeconds ?? 0);
    const delaySeconds = Math.max(startup?.initialDelaySeconds ?? 0, readiness?.initialDelaySeconds ?? 0);
    // A container that was ready once has finished starting, even if it is unready now.
    const wasReady =
      timeOf(findCondition(pod.status?.conditions, 'Ready')?.lastTransitionTime) >
      timeOf(state.running.startedAt) + podGraceMs;
    return wasReady ? [] : timeOf(state.running.startedAt) + (startupSeconds + delaySeconds) * 1000;
  });
  const isPreparing =
    pod.status?.phase === 'Pending' &&
    isConditionTrue(pod.status.conditions, 'PodReadyToStartContainers') &&
    statusesOf(pod).every(({ restartCount }) => restartCount === 0);
  const began = Math.max(timeOf(pod.metadata.creationTimestamp), timeOf(pod.status?.startTime), ...starts);
  return now < began + Math.max(isPreparing ? startLimitMs(application) : 0, podGraceMs);
}

/**
 * Whether a new pod runs, and has not passed its readiness probe yet, while other replicas of its application serve.
 * Many programs take minutes for that, and their probes do not say so. A rollout is stuck only after its deadline.
 */
export function isWarmingUp(pod: Pod, application: KubernetesObject | undefined, now: number): boolean {
  const { status } = (application ?? {}) as Replicated;
  if (!status?.readyReplicas || now >= timeOf(pod.metadata.creationTimestamp) + startLimitMs(application)) return false;

  const containers = pod.status?.containerStatuses ?? [];
  const unreadySince = timeOf(findCondition(pod.status?.conditions, 'Ready')?.lastTransitionTime);
  const isInFirstRun = ({ name, state, restartCount }: ContainerStatus): boolean => {
    const failure = diagnosisOf(pod, 'ProbeFailed', name)?.reason;
    return state?.running !== undefined && restartCount === 0 && (!failure || whileStarting.includes(failure));
  };
  const wasReady = containers.every(({ state }) => unreadySince > timeOf(state?.running?.startedAt) + startedAfterMs);
  return !wasReady && containers.some(({ ready }) => !ready) && containers.every(isInFirstRun);
}
