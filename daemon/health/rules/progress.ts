// Objects that do not work yet, but are on their way: `balsactl status` and `balsactl why` give them the same time.
import { diagnosisOf, stableMs, startedAfterMs } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { ContainerStatus, Pod } from '../../apimachinery/types/core-v1.ts';
import type { Level } from '../finding.ts';

/** How long a pod may take to start, beyond what its probes allow, or to stop, beyond its grace period. */
export const podGraceMs = 30_000;
/** How long a pod may pull its images and run its init containers, or warm up while other replicas serve. */
export const startingMs = 600_000;

/** How long other things may take before that is a fault. */
export const graceMs = {
  /** A claim, for a volume that exists or that Balsa makes. */
  binding: 5_000,
  /** A claim, for a volume of another provisioner. */
  provisioning: 60_000,
  /** The first event about a certificate: the leader batches changes. */
  order: 10_000,
  /** A controller, to remove its finalizer or an empty namespace. */
  finalizing: 5_000,
  /** A load balancer that says nothing. */
  address: 60_000,
  /** A container without a readiness probe, which is ready at once, to listen. */
  listening: 10_000,
  /** A rollout without progress, as a Deployment's default progressDeadlineSeconds. */
  rollout: 600_000,
  /** A pending Helm release: twice helm's default timeout. */
  release: 600_000,
} as const;

export const levelAfter = (waitedMs: number, limitMs: number): Level => (waitedMs < limitMs ? 'waiting' : 'down');

/** Whether the container's last run had started, and its end is not one of a series: it is the first, or the run was long. */
export function hasFailedOnce({ state, lastState, restartCount }: ContainerStatus): boolean {
  const run = state?.terminated ?? lastState?.terminated;
  const lastedMs = Date.parse(run?.finishedAt ?? '') - Date.parse(run?.startedAt ?? '');
  const isFirst = restartCount <= (state?.running ? 1 : 0);
  return lastedMs >= (isFirst ? startedAfterMs : stableMs);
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
export const startLimitMs = (application: KubernetesObject | undefined): number =>
  Math.min(startingMs, ((application as Replicated | undefined)?.spec?.progressDeadlineSeconds ?? Infinity) * 1000);

/**
 * Whether a new pod runs, and has not passed its readiness probe yet, while other replicas of its application serve.
 * Many programs take minutes for that, and their probes do not say so. A rollout is stuck only after its deadline.
 */
export function isWarmingUp(pod: Pod, application: KubernetesObject | undefined, now: number): boolean {
  const { status } = (application ?? {}) as Replicated;
  if (!status?.readyReplicas || now >= timeOf(pod.metadata.creationTimestamp) + startLimitMs(application)) return false;

  const containers = pod.status?.containerStatuses ?? [];
  const unreadySince = timeOf(findCondition(pod.status?.conditions, 'Ready')?.lastTransitionTime);
  const isStarting = ({ name, state, restartCount }: ContainerStatus): boolean => {
    const failure = diagnosisOf(pod, 'ProbeFailed', name)?.reason;
    return state?.running !== undefined && restartCount === 0 && (!failure || whileStarting.includes(failure));
  };
  const wasReady = containers.every(({ state }) => unreadySince > timeOf(state?.running?.startedAt) + startedAfterMs);
  return !wasReady && containers.some(({ ready }) => !ready) && containers.every(isStarting);
}
