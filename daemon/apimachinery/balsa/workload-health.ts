// Decides which pods and workloads are unhealthy, for `balsactl status`, `balsactl why` and the console's overview.
// `why` adds the causes, and the faults that no pod's status shows.

import type { UnhealthyPod, UnhealthyWorkload } from '../../../proto/generated/balsa/control/v1/control.ts';
import { groupBy } from '../../lib/group-by.ts';
import { flatMapInTimeSlices, inTimeSlices } from '../../lib/time-slices.ts';
import {
  type AnyCondition,
  findCondition,
  isConditionTrue,
  isPodActive,
  isPodReady,
  isPodTerminal,
} from '../conditions.ts';
import { controllerOf } from '../owner-reference.ts';
import { statusesOf } from '../pod-containers.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../resource.ts';
import type { Pod, PodTemplateSpec } from '../types/core-v1.ts';
import * as resources from '../types/resources.ts';
import { maxProblemsPerNamespace } from './status-problem.ts';

export const workloadResources: readonly Resource[] = [
  resources.deployments,
  resources.replicasets,
  resources.replicationcontrollers,
  resources.statefulsets,
  resources.daemonsets,
  resources.jobs,
];

/** The fields of those kinds that matter here. */
export interface Workload extends KubernetesObject {
  readonly spec?: {
    replicas?: number;
    parallelism?: number;
    paused?: boolean;
    suspend?: boolean;
    managedBy?: string;
    template?: PodTemplateSpec;
    jobTemplate?: { spec?: { template?: PodTemplateSpec } };
  };
  readonly status?: {
    desiredNumberScheduled?: number;
    numberReady?: number;
    readyReplicas?: number;
    conditions?: AnyCondition[];
  };
}

type Trouble = Pick<UnhealthyPod, 'reason' | 'message'>;

/** How long a pod may take to start, beyond what its probes allow, or to stop, beyond its grace period. */
export const podGraceMs = 30_000;
/** How long a controller may take to create a pod. */
const createGraceMs = 10_000;

const timeOf = (time: string | null | undefined): number => Date.parse(time ?? '') || 0;
const createdAt = ({ metadata }: KubernetesObject): number => timeOf(metadata?.creationTimestamp);
const hasFailed = (pod: Pod): boolean => pod.status?.phase === 'Failed';

export const isComplete = ({ status }: Workload): boolean =>
  ['Complete', 'SuccessCriteriaMet'].some((type) => isConditionTrue(status?.conditions, type));

/** The condition by which a Job has failed for good. */
export const failureOf = ({ status }: Workload): AnyCondition | undefined =>
  status?.conditions?.find(({ type, status }) => status === 'True' && ['Failed', 'FailureTarget'].includes(type));

export function countsOf(workload: KubernetesObject): { wanted: number; ready: number } {
  const { kind, spec, status } = workload as Workload;
  return kind === 'DaemonSet'
    ? { wanted: status?.desiredNumberScheduled ?? 0, ready: status?.numberReady ?? 0 }
    : { wanted: spec?.replicas ?? 1, ready: status?.readyReplicas ?? 0 };
}

/** A container that runs again after its own failure gets no new time to start. One that a reboot has ended does. */
function isStarting(pod: Pod, now: number): boolean {
  const starts = statusesOf(pod).flatMap(({ name, state, lastState }) => {
    const ended = lastState?.terminated?.reason;
    if (!state?.running || (ended !== undefined && !ended.endsWith('Unknown'))) return [];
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
  return now < Math.max(createdAt(pod), timeOf(pod.status?.startTime), ...starts) + podGraceMs;
}

/** Why a pod that should be ready is not; undefined when all is well. */
function podTrouble(pod: Pod, now: number): Trouble | undefined {
  const { status, metadata } = pod;
  if (status?.phase === 'Succeeded') return undefined;
  if (metadata.deletionTimestamp)
    return now < timeOf(metadata.deletionTimestamp) + podGraceMs
      ? undefined
      : { reason: 'Terminating', message: 'its grace period is over' };
  if (isPodReady(pod)) return undefined;
  const stopped = statusesOf(pod)
    .map(({ state }) => state?.waiting ?? state?.terminated)
    .find((state) => state?.reason && !['ContainerCreating', 'PodInitializing', 'Completed'].includes(state.reason));
  const scheduled = findCondition(status?.conditions, 'PodScheduled');
  const unscheduled = scheduled?.status === 'False' ? scheduled : undefined;
  if (!stopped && !unscheduled && !hasFailed(pod) && isStarting(pod, now)) return undefined;
  return {
    reason: stopped?.reason ?? unscheduled?.reason ?? status?.reason ?? (hasFailed(pod) ? 'Failed' : 'NotReady'),
    message:
      stopped?.message ??
      unscheduled?.message ??
      status?.message ??
      findCondition(status?.conditions, 'Ready')?.message ??
      '',
  };
}

function addToController<T extends KubernetesObject>(groups: Map<string | undefined, T[]>, object: T): void {
  const uid = controllerOf(object)?.uid;
  if (uid !== undefined && !groups.get(uid)?.push(object)) groups.set(uid, [object]);
}

/** The pods and workloads of a cluster, by who controls them. */
class Ownership {
  readonly #podsByController = new Map<string | undefined, Pod[]>();
  readonly #workloadsByController = new Map<string | undefined, Workload[]>();
  readonly #workloads = new Map<string | undefined, Workload>();
  /** By controller: when its newest pod that has not failed was created. */
  readonly #newestSound = new Map<string | undefined, number>();
  readonly #suspendedCronJobs = new Set<string | undefined>();

  addPod(pod: Pod): void {
    addToController(this.#podsByController, pod);
    const uid = controllerOf(pod)?.uid;
    if (uid !== undefined && !hasFailed(pod))
      this.#newestSound.set(uid, Math.max(createdAt(pod), this.#newestSound.get(uid) ?? 0));
  }

  addWorkload(workload: Workload): void {
    if (workload.kind === 'CronJob') {
      if (workload.spec?.suspend) this.#suspendedCronJobs.add(workload.metadata?.uid);
      return;
    }
    addToController(this.#workloadsByController, workload);
    this.#workloads.set(workload.metadata?.uid, workload);
  }

  podsOf(uid: string | undefined): readonly Pod[] {
    return this.#podsByController.get(uid) ?? [];
  }

  workloadsOf(uid: string | undefined): readonly Workload[] {
    return this.#workloadsByController.get(uid) ?? [];
  }

  ownerOf(object: KubernetesObject): Workload | undefined {
    return this.#workloads.get(controllerOf(object)?.uid);
  }

  /** The topmost controller of an object, or else the object itself. */
  topOf(object: KubernetesObject): { kind: string; name: string } {
    const { kind = 'Pod', name = object.metadata?.name ?? '' } = controllerOf(this.ownerOf(object) ?? {}) ??
      controllerOf(object) ?? { kind: object.kind };
    // A static pod's controller is its Node.
    return kind === 'Node' ? { kind: 'Pod', name: object.metadata?.name ?? '' } : { kind, name };
  }

  /** The Jobs that the same CronJob has started later. */
  laterRunsOf(job: Workload): Workload[] {
    return this.workloadsOf(controllerOf(job)?.uid).filter((other) => createdAt(other) > createdAt(job));
  }

  /** Whether the Job is a scheduled run of a CronJob that is now suspended, so that no later run can outdate it. */
  isParked(job: Workload): boolean {
    const isManual = job.metadata?.annotations?.['cronjob.kubernetes.io/instantiate'] === 'manual';
    return !isManual && this.#suspendedCronJobs.has(controllerOf(job)?.uid);
  }

  /** Whether a failed pod is only left over. A workload that keeps a number of pods is judged by that number instead. */
  isReplaced(pod: Pod): boolean {
    const owner = this.ownerOf(pod);
    if (owner !== undefined && owner.kind !== 'Job') return true;
    if (owner !== undefined) {
      if ([owner, ...this.laterRunsOf(owner)].some(isComplete)) return true;
      if (failureOf(owner)) return false;
    }
    return (this.#newestSound.get(controllerOf(pod)?.uid) ?? -1) >= createdAt(pod);
  }
}

function wantedPods(workload: Workload, owned: readonly Pod[]): number {
  const { kind, spec, status } = workload;
  if (kind !== 'Job') return countsOf(workload).wanted;
  const isOver = status?.conditions?.some(({ type, status: holds }) => type !== 'Suspended' && holds === 'True');
  const isOurs = [undefined, 'kubernetes.io/job-controller'].includes(spec?.managedBy);
  // A Job waits between its attempts, and its failed pods are shown.
  return isOver || !isOurs || spec?.suspend || spec?.parallelism === 0 || owned.length > 0 ? 0 : 1;
}

/** A Job that has failed may have no pod left to show it: with `restartPolicy: OnFailure`, or after its deadline. */
function podlessFailureOf(job: Workload, ownership: Ownership): Trouble | undefined {
  const failure = failureOf(job);
  const isOutdated =
    ownership.isParked(job) || ownership.laterRunsOf(job).some((run) => isComplete(run) || failureOf(run));
  if (failure === undefined || isOutdated || ownership.podsOf(job.metadata?.uid).some(hasFailed)) return undefined;
  return { reason: 'Failed', message: `the Job ${job.metadata?.name} has failed: ${failure.reason}` };
}

/** Why a workload has fewer pods than it should, in whatever state; undefined if it has enough, or is about to. */
function lackOf(workload: Workload, ownership: Ownership, now: number): Trouble | undefined {
  const { kind, metadata, spec, status } = workload;
  if (metadata?.deletionTimestamp) return undefined;
  const changedAt = Math.max(createdAt(workload), ...(metadata?.managedFields ?? []).map(({ time }) => timeOf(time)));
  const isRecent = now < changedAt + createGraceMs;
  if (kind === 'Deployment') {
    const progress = findCondition(status?.conditions, 'Progressing');
    if (progress?.reason === 'ReplicaSetCreateError')
      return { reason: progress.reason, message: progress.message ?? '' };
    const hasNoSet = ownership.workloadsOf(metadata?.uid).length === 0 && spec?.replicas !== 0 && !spec?.paused;
    return hasNoSet && !isRecent ? { reason: 'NoReplicaSet', message: 'it has no ReplicaSet' } : undefined;
  }
  if (kind === 'Job' && failureOf(workload)) return podlessFailureOf(workload, ownership);
  const owned = ownership.podsOf(metadata?.uid);
  const [wanted, present] = [wantedPods(workload, owned), owned.filter((pod) => !isPodTerminal(pod))];
  // A StatefulSet creates its pods one after the other, and the pod that holds it up is shown.
  const isHeldUp = kind === 'StatefulSet' && present.some((pod) => !isPodActive(pod) || !isPodReady(pod));
  if (present.length >= wanted || isHeldUp) return undefined;
  const failure = findCondition(status?.conditions, 'ReplicaFailure');
  const newest = owned.reduce<Pod | undefined>((a, b) => (a && createdAt(a) > createdAt(b) ? a : b), undefined);
  const ending =
    newest && hasFailed(newest)
      ? `the last one failed: ${newest.status?.message ?? newest.status?.reason ?? 'Error'}`
      : undefined;
  const cause = (failure?.status === 'True' ? failure.message : undefined) ?? ending;
  if (cause === undefined && isRecent) return undefined;
  const lack = `it has ${present.length} of ${wanted} pods`;
  return cause === undefined
    ? { reason: 'Unknown', message: lack }
    : { reason: 'Failed', message: `${lack}: ${cause}` };
}

const isPod = (object: KubernetesObject): object is Pod => object.kind === 'Pod';

export const isWorkload = ({ apiVersion, kind }: KubernetesObject): boolean =>
  workloadResources.some((one) => one.kind === kind && apiVersionOf(one) === apiVersion);

function ownershipOf(objects: readonly KubernetesObject[]): Ownership {
  const ownership = new Ownership();
  for (const object of objects)
    if (isPod(object)) ownership.addPod(object);
    else if (isWorkload(object) || object.kind === 'CronJob') ownership.addWorkload(object);
  return ownership;
}

function judge(object: KubernetesObject, ownership: Ownership, now: number): Trouble | undefined {
  if (isPod(object)) return hasFailed(object) && ownership.isReplaced(object) ? undefined : podTrouble(object, now);
  return isWorkload(object) ? lackOf(object, ownership, now) : undefined;
}

/** Judges one pod or workload. `owned` has the pods or ReplicaSets that it controls. Undefined: it is healthy, or has time left. */
export const troubleOf = (
  object: KubernetesObject,
  owned: readonly KubernetesObject[],
  now: number,
): Trouble | undefined => judge(object, ownershipOf(owned), now);

/** Judges objects in memory, which must include the pods. Returns the UIDs of the unhealthy ones, and of their controllers. */
export function unhealthyUids(objects: readonly KubernetesObject[], now: number): Set<string | undefined> {
  const ownership = ownershipOf(objects);
  const unhealthy = objects.filter((object) => judge(object, ownership, now));
  const withOwners = unhealthy.flatMap((object) => [object, ownership.ownerOf(object) ?? object]);
  return new Set(withOwners.flatMap((object) => [object.metadata?.uid, controllerOf(object)?.uid]));
}

export async function judgeWorkloads(
  pods: readonly Pod[],
  workloads: readonly Workload[],
  now: number,
): Promise<{ unhealthyPods: UnhealthyPod[]; unhealthyWorkloads: UnhealthyWorkload[]; podsReplaced: number }> {
  const ownership = new Ownership();
  await inTimeSlices(pods, (pod) => ownership.addPod(pod));
  await inTimeSlices(workloads, (workload) => ownership.addWorkload(workload));
  const current = await flatMapInTimeSlices(pods, (pod) => (hasFailed(pod) && ownership.isReplaced(pod) ? [] : [pod]));
  return {
    podsReplaced: pods.length - current.length,
    unhealthyPods: await flatMapInTimeSlices(current, (pod) => {
      const { namespace = '', name = '' } = pod.metadata;
      const trouble = podTrouble(pod, now);
      if (trouble === undefined) return [];
      const top = ownership.topOf(pod);
      return [{ namespace, name, node: pod.spec.nodeName ?? '', ...trouble, workload: `${top.kind}/${top.name}` }];
    }),
    unhealthyWorkloads: await flatMapInTimeSlices(workloads, (workload) => {
      const lack = workload.kind === 'CronJob' ? undefined : lackOf(workload, ownership, now);
      const message = lack?.reason === 'Unknown' ? `${lack.message}: balsactl why has the cause` : lack?.message;
      const isRun = controllerOf(workload)?.kind === 'CronJob';
      const { kind = '', metadata } = ownership.ownerOf(workload) ?? workload;
      const named = isRun ? ownership.topOf(workload) : { kind, name: metadata?.name ?? '' };
      return message ? [{ namespace: metadata?.namespace ?? '', ...named, message }] : [];
    }),
  };
}

/** One entry for each workload, without a pod's message, which can be the end of its log. */
export function failingWorkloads(
  pods: readonly UnhealthyPod[],
  workloads: readonly UnhealthyWorkload[],
): UnhealthyWorkload[] {
  const ofPods = pods.map(({ namespace, name: pod, reason, workload = `Pod/${pod}` }) => {
    const [kind = '', name = ''] = workload.split('/');
    return { namespace, kind, name, message: kind === 'Pod' ? reason : `pod ${pod}: ${reason}` };
  });
  const byName = groupBy([...workloads, ...ofPods], ({ namespace, kind, name }) => `${namespace}/${kind}/${name}`);
  const distinct = [...byName.values()].map(([first]) => first!);
  return [...groupBy(distinct, ({ namespace }) => namespace).values()].flatMap((all) =>
    all.slice(0, maxProblemsPerNamespace),
  );
}
