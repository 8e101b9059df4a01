// Decides which applications are down. `balsactl why` adds the causes that only logs and events show.
import { staysWithNode } from '../../apimachinery/balsa/pod-losses.ts';
import {
  type AnyCondition,
  findCondition,
  isConditionTrue,
  isPodActive,
  isPodReady,
  isPodTerminal,
} from '../../apimachinery/conditions.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { Node, Pod, PodTemplateSpec } from '../../apimachinery/types/core-v1.ts';
import * as resources from '../../apimachinery/types/resources.ts';
import { askWhy, isName, oneWord, type Problem, type Subject, subjectText } from '../problem.ts';
import type { ObjectFacts, ObjectRule } from '../rule.ts';
import { keepsBeingEvicted } from './evictions.ts';
import { isOutage, levelOf } from './outage.ts';
import {
  createdAt,
  hasFailed,
  isServing,
  isSilentOrNotReady,
  podCause,
  podTrouble,
  shortageOf,
  shortageThatRepels,
  type Trouble,
} from './pod-trouble.ts';
import { isAboutToRetry, isWarmingUp } from './progress.ts';

export const workloadResources: readonly Resource[] = [
  resources.deployments,
  resources.replicasets,
  resources.replicationcontrollers,
  resources.statefulsets,
  resources.daemonsets,
  resources.jobs,
];

export const workloadSources: readonly Resource[] = [...workloadResources, resources.cronjobs];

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

/** How long a controller may take to create a pod. */
const createGraceMs = 10_000;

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

/**
 * A deleted pod stays `Terminating` for as long as its node is lost. A Deployment or a ReplicaSet does not wait for that
 * pod. Once the workload has all its replicas again, the pod is only the node's problem.
 */
export function isLeftOnLostNode(pod: Pod, node: Node | undefined, workload: KubernetesObject): boolean {
  if (!pod.metadata.deletionTimestamp || !isSilentOrNotReady(node)) return false;
  if (workload.kind !== 'Deployment' && workload.kind !== 'ReplicaSet') return false;
  const { wanted, ready } = countsOf(workload);
  return wanted > 0 && ready >= wanted;
}

/** Whether the Job is a scheduled run of a CronJob that is now suspended, so that no later run can outdate it. */
export function isParked(job: Workload, cronJob: Pick<Workload, 'spec'> | undefined): boolean {
  const isManual = job.metadata?.annotations?.['cronjob.kubernetes.io/instantiate'] === 'manual';
  return !isManual && cronJob?.spec?.suspend === true;
}

const isPod = (object: KubernetesObject): object is Pod => object.kind === 'Pod';
const controllerUid = (object: KubernetesObject): string | undefined => controllerOf(object)?.uid;

/** The pods and workloads of a cluster, by who controls them. */
class Ownership {
  readonly #pods: readonly Pod[];
  readonly #podsByController: Map<string | undefined, Pod[]>;
  readonly #workloadsByController: Map<string | undefined, Workload[]>;
  readonly #workloads: Map<string | undefined, Workload>;
  /** By controller: when its newest pod that has not failed was created. */
  readonly #newestSound = new Map<string | undefined, number>();
  #serving: Set<string> | undefined;

  constructor(pods: readonly Pod[], workloads: readonly Workload[]) {
    this.#pods = pods;
    this.#podsByController = Map.groupBy(pods, controllerUid);
    this.#workloadsByController = Map.groupBy(workloads, controllerUid);
    this.#podsByController.delete(undefined);
    this.#workloadsByController.delete(undefined);
    this.#workloads = new Map(workloads.map((one) => [one.metadata?.uid, one]));
  }

  podsOf(uid: string | undefined): readonly Pod[] {
    return this.#podsByController.get(uid) ?? [];
  }

  workloadsOf(uid: string | undefined): readonly Workload[] {
    return this.#workloadsByController.get(uid) ?? [];
  }

  ownerOf(object: KubernetesObject): Workload | undefined {
    const owner = this.#workloads.get(controllerUid(object));
    return owner?.metadata?.namespace === object.metadata?.namespace ? owner : undefined;
  }

  /** The topmost workload that controls an object, or else the object itself. */
  topOf(object: KubernetesObject): KubernetesObject {
    const owner = this.ownerOf(object) ?? object;
    return this.ownerOf(owner) ?? owner;
  }

  /** Whether the application has a pod that is ready and stays so. */
  serves(application: Subject, now: number): boolean {
    this.#serving ??= new Set(
      this.#pods.filter((pod) => isServing(pod, now)).map((pod) => subjectText(this.applicationOf(pod))),
    );
    return this.#serving.has(subjectText(application));
  }

  /** The topmost controller of an object, or else the object itself. A user can write anything into an owner reference. */
  applicationOf(object: KubernetesObject): Subject {
    const { namespace = '', name = '' } = object.metadata ?? {};
    const top = controllerOf(this.ownerOf(object) ?? {}) ?? controllerOf(object);
    // A static pod's controller is its Node.
    const isNamed = top !== undefined && top.kind !== 'Node' && oneWord(top.kind) && isName(top.name);
    return isNamed ? { kind: top.kind, name: top.name, namespace } : { kind: object.kind ?? 'Pod', name, namespace };
  }

  /** The Jobs that the same CronJob has started later. */
  laterRunsOf(job: Workload): Workload[] {
    return this.workloadsOf(controllerOf(job)?.uid).filter((other) => createdAt(other) > createdAt(job));
  }

  /** Whether a failed pod is only left over. A workload that keeps a number of pods is judged by that number instead. */
  isReplaced(pod: Pod): boolean {
    const owner = this.ownerOf(pod);
    if (owner !== undefined && owner.kind !== 'Job') return true;
    if (owner !== undefined) {
      if ([owner, ...this.laterRunsOf(owner)].some(isComplete)) return true;
      if (failureOf(owner)) return isParked(owner, this.ownerOf(owner));
    }

    const uid = controllerUid(pod);
    const newest =
      this.#newestSound.get(uid) ??
      this.podsOf(uid).reduce((time, one) => (hasFailed(one) ? time : Math.max(time, createdAt(one))), -1);
    this.#newestSound.set(uid, newest);
    return newest >= createdAt(pod);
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
    isParked(job, ownership.ownerOf(job)) ||
    ownership.laterRunsOf(job).some((run) => isComplete(run) || failureOf(run));
  if (failure === undefined || isOutdated || ownership.podsOf(job.metadata?.uid).some(hasFailed)) return undefined;
  return {
    reason: 'Failed',
    message: `the Job ${job.metadata?.name} has failed: ${oneWord(failure.reason) ?? 'Error'}`,
  };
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
      return { reason: progress.reason, message: progress.message ?? '', cause: 'the API refuses its ReplicaSet' };
    const hasNoSet = ownership.workloadsOf(metadata?.uid).length === 0 && spec?.replicas !== 0 && !spec?.paused;
    return hasNoSet && !isRecent ? { reason: 'NoReplicaSet', message: 'it has no ReplicaSet' } : undefined;
  }
  if (kind === 'Job' && failureOf(workload)) return podlessFailureOf(workload, ownership);
  const owned = ownership.podsOf(metadata?.uid);
  const [wanted, present] = [wantedPods(workload, owned), owned.filter((pod) => !isPodTerminal(pod))];
  // A StatefulSet creates its pods one after the other, and the pod that holds it up is shown.
  const isHeldUp = kind === 'StatefulSet' && present.some((pod) => !isPodActive(pod) || !isPodReady(pod));
  if (kind !== 'Job' && keepsBeingEvicted(owned, wanted, now))
    return { reason: 'Evicted', message: 'its pods are evicted again and again' };
  if (present.length >= wanted || isHeldUp) return undefined;
  const failure = findCondition(status?.conditions, 'ReplicaFailure');
  const newest = owned.reduce<Pod | undefined>((a, b) => (a && createdAt(a) > createdAt(b) ? a : b), undefined);
  const lack = `it has ${present.length} of ${wanted} pods`;
  if (failure?.status === 'True') {
    const cause = `${lack}, and a quota, Pod Security or a webhook refuses the others`;
    return { reason: 'FailedCreate', message: `${lack}: ${failure.message}`, cause };
  }
  if (newest && hasFailed(newest)) {
    const { message, reason } = newest.status ?? {};
    const cause = `${lack}, and the last one failed: ${oneWord(reason) ?? 'Error'}`;
    return { reason: 'Failed', message: `${lack}: the last one failed: ${message ?? reason ?? 'Error'}`, cause };
  }
  return isRecent ? undefined : { reason: 'PodsMissing', message: lack };
}

export const isWorkload = ({ apiVersion, kind }: KubernetesObject): boolean =>
  workloadResources.some((one) => one.kind === kind && apiVersionOf(one) === apiVersion);

const ownershipOf = (objects: readonly KubernetesObject[]): Ownership =>
  new Ownership(
    objects.filter(isPod),
    objects.filter((one) => isWorkload(one) || one.kind === 'CronJob'),
  );

/** Judges a pod among the other pods of its application. */
function troubleAmong(pod: Pod, ownership: Ownership, now: number): Trouble | undefined {
  if (hasFailed(pod) && ownership.isReplaced(pod)) return undefined;
  const trouble = podTrouble(pod, now, ownership.topOf(pod));
  const owner = trouble && ownership.ownerOf(pod);
  if (owner === undefined) return trouble;

  const isOnItsWay =
    owner.kind === 'Job'
      ? !failureOf(owner) && isAboutToRetry(ownership.podsOf(owner.metadata?.uid), now)
      : trouble?.reason === 'NotReady' && isWarmingUp(pod, ownership.topOf(pod), now);
  return isOnItsWay ? undefined : trouble;
}

function judge(object: KubernetesObject, ownership: Ownership, now: number): Trouble | undefined {
  if (isPod(object)) return troubleAmong(object, ownership, now);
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

const ownerships = new WeakMap<ObjectFacts, Ownership>();

/** The rules of one pass share the index. Each of them must read the pods and `workloadSources`. */
function ownershipIn(facts: ObjectFacts): Ownership {
  const ownership =
    ownerships.get(facts) ??
    new Ownership(
      facts.list(resources.pods),
      workloadSources.flatMap((one) => facts.list(one)),
    );
  ownerships.set(facts, ownership);
  return ownership;
}

export const applicationOf = (pod: Pod, facts: ObjectFacts): Subject => ownershipIn(facts).applicationOf(pod);

export const topOwnerOf = (pod: Pod, facts: ObjectFacts): KubernetesObject => ownershipIn(facts).topOf(pod);

export function applicationProblem(object: Subject, { reason, message, cause = message, since }: Trouble): Problem {
  return {
    id: `${object.kind.toLowerCase()}/${object.namespace}/${object.name}`,
    kind: reason,
    object,
    level: 'down',
    since,
    summary: `${subjectText(object)} fails`,
    cause,
    next: askWhy(object),
    quoted: cause === message ? undefined : { text: message },
    namespace: object.namespace,
  };
}

/** Returns the applications that have a pod on a node that is out of service, by that node, and those with a ready pod elsewhere. */
export function placesOfApplications(facts: ObjectFacts): {
  stranded: Map<string | undefined, Subject[]>;
  serving: Set<string>;
} {
  const lost = new Set(
    facts
      .list(resources.nodes)
      .filter(isSilentOrNotReady)
      .map(({ metadata }) => metadata.name),
  );
  const stranded = new Map([...lost].map((name): [string | undefined, Subject[]] => [name, []]));
  const serving = new Set<string>();
  for (const pod of lost.size > 0 ? facts.list(resources.pods) : []) {
    if (!isMissed(pod)) continue;
    if (lost.has(pod.spec.nodeName)) stranded.get(pod.spec.nodeName)!.push(applicationOf(pod, facts));
    else if (isPodReady(pod)) serving.add(subjectText(applicationOf(pod, facts)));
  }
  return { stranded, serving };
}

/** Whether the pod is an application's, which misses it when its node goes. */
export const isMissed = (pod: Pod): boolean => !isPodTerminal(pod) && !staysWithNode(pod);

/** A node that was drained, or is cordoned and empty, may be switched off. `missed` has an entry for each such pod on it. */
export const isOffOnPurpose = (node: Node, missed: readonly unknown[] | undefined): boolean =>
  node.spec?.unschedulable === true && missed?.length === 0;

const evictingNodes = (facts: ObjectFacts): Node[] => facts.list(resources.nodes).filter(shortageOf);

export const podRule: ObjectRule<Pod> = {
  name: 'pods',
  judges: resources.pods,
  mayRead: [...workloadSources, resources.nodes, resources.persistentvolumeclaims, resources.storageclasses],
  prepare(facts) {
    const ownership = ownershipIn(facts);
    const { stranded } = placesOfApplications(facts);
    const onLostNodes = new Set([...stranded.values()].flat().map(subjectText));
    const evicting = evictingNodes(facts);
    const explained = new Map<string, string>();
    return (pod) => {
      const trouble = troubleAmong(pod, ownership, facts.now);
      if (trouble === undefined) return [];
      const node = facts.get(resources.nodes, undefined, pod.spec.nodeName ?? '');
      if (node && isOffOnPurpose(node, stranded.get(pod.spec.nodeName))) return [];
      if (isLeftOnLostNode(pod, node, ownership.topOf(pod))) return [];

      const application = ownership.applicationOf(pod);
      const key = subjectText(application);
      // The first pod speaks for its application, and finding a cause can take a look at every node.
      const cause = explained.get(key) ?? trouble.cause ?? podCause(pod, trouble, facts);
      explained.set(key, cause);
      const ofPod = application.kind === 'Pod' ? '' : `pod ${pod.metadata.name}: `;
      const problem = applicationProblem(application, { ...trouble, cause: ofPod + cause });
      const serves = ownership.serves(application, facts.now);
      const isTask = ['Job', 'CronJob'].includes(application.kind) || !isOutage(pod, false);
      const summary = `${key} ${isTask ? 'fails' : serves ? 'has a failing pod' : 'is down'}`;
      // Its lost node's message names the application, or else another of its pods serves.
      return [
        {
          ...problem,
          ...levelOf(ownership.topOf(pod), serves),
          summary,
          quoted: { text: trouble.message },
          mayFollowLostNode: node
            ? isSilentOrNotReady(node)
            : onLostNodes.has(key) || shortageThatRepels(pod, evicting) !== undefined,
        },
      ];
    };
  },
};

/** Find the workloads that lack pods. */
export const workloadRules: readonly ObjectRule[] = workloadResources.map((resource) => ({
  name: resource.resource,
  judges: resource,
  reads: [resources.pods, ...(resource === resources.deployments ? [resources.replicasets] : [])],
  mayRead: [...workloadSources, resources.nodes],
  prepare: (facts) => (workload) => {
    const ownership = ownershipIn(facts);
    const lack = lackOf(workload, ownership, facts.now);
    if (lack === undefined) return [];

    const problem = {
      ...applicationProblem(ownership.applicationOf(workload), lack),
      mayFollowLostNode: ['Evicted', 'Failed', 'PodsMissing'].includes(lack.reason) && evictingNodes(facts).length > 0,
    };
    const application = ownership.topOf(workload);
    const serves = ownership.serves(problem.object, facts.now);
    if (lack.reason !== 'Evicted') return [{ ...problem, ...levelOf(application, serves) }];

    // An only pod serves just until its next eviction. Of several, one has failed only while it is missing.
    const { wanted, ready } = countsOf(workload);
    return [{ ...problem, ...levelOf(application, serves && wanted > 1), hasFailed: ready < wanted }];
  },
}));
