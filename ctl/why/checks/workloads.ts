import { findCondition, isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import { humanDuration } from '../../../daemon/apimachinery/duration.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import { controllerOf, isControlledBy } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { DaemonSet, Deployment, ReplicaSet, StatefulSet } from '../../../daemon/apimachinery/types/apps-v1.ts';
import type { Job } from '../../../daemon/apimachinery/types/batch-v1.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { deployments, pods, replicasets } from '../../../daemon/apimachinery/types/resources.ts';
import { countsOf, isLeftOnLostNode, isWorkload, troubleOf } from '../../../daemon/health/rules/workloads.ts';
import { isCurrent, revisionsOf, rolloutProgress } from '../../objects/rollout.ts';
import { type Cause, isFault, isMild, isRemark, rated, type Step } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { commandLikePatch } from '../remedies.ts';
import { allOf, type Check, findingsOf, firstOf, type Walk } from '../walk.ts';
import { commandFor, editCommand, labelText, lastEdited, shortName } from '../words.ts';
import { checkLastCreate, explainRefusal } from './admission.ts';
import { followEndedPods } from './ended-pods.ts';
import { checkBuilds } from './mixed-builds.ts';
import { checkOutdatedPods } from './outdated.ts';
import { followPods } from './pod.ts';
import { isKnownReady, troubledNodes } from './pod-node.ts';
import { checkServiceName } from './silent-references.ts';
import { isRecent } from './warning-events.ts';

type Workload = Deployment | ReplicaSet | StatefulSet | DaemonSet;

const ownedOf =
  <T extends KubernetesObject>(resource: Resource<T>) =>
  (owner: Workload | Job, { facts }: Walk): readonly T[] | undefined =>
    facts
      .list(resource, { namespace: owner.metadata.namespace, labels: labelSelectorMatcher(owner.spec?.selector) })
      ?.filter((object) => isControlledBy(object, owner));
export const ownedPods = ownedOf(pods);
const ownedSets = ownedOf(replicasets);

const isDaemonSet = (workload: Workload): workload is DaemonSet => workload.kind === 'DaemonSet';

export function workloadState(workload: Workload, facts: Facts): string {
  let { wanted, ready } = countsOf(workload);
  if (troubledNodes(facts, { quiet: true }).size > 0) {
    const labels = labelSelectorMatcher(workload.spec?.selector);
    const own = facts.list(pods, { namespace: workload.metadata.namespace, labels, quiet: true });
    ready = Math.min(ready, own?.filter((pod) => isKnownReady(pod, facts)).length ?? ready);
  }
  if (wanted === 0 && ready === 0) return isDaemonSet(workload) ? 'no pods' : 'scaled to zero';
  return `${ready} of ${wanted} ${wanted === 1 ? 'pod' : 'pods'} ready`;
}

function deploymentOf(workload: Workload, { facts }: Walk): Deployment | null | undefined {
  const owner = controllerOf(workload);
  if (owner?.kind !== 'Deployment') return undefined;
  return facts.get(deployments, workload.metadata.namespace, owner.name, { optional: true });
}

/** Pods that stop in time are nobody's concern, and a replaced pod on a lost node is not its workload's. */
const checkPods: Check<Workload> = (workload, walk) => {
  const owned = ownedPods(workload, walk) ?? [];
  const isReplaced = (pod: Pod): boolean => {
    const node = troubledNodes(walk.facts).get(pod.spec.nodeName);
    return node !== undefined && isLeftOnLostNode(pod, node, deploymentOf(workload, walk) ?? workload);
  };
  const leaving = owned.filter((pod) => pod.metadata.deletionTimestamp && !isReplaced(pod));
  return [
    ...followPods(owned.filter(isPodActive), walk),
    ...checkBuilds(workload, owned.filter(isPodActive), walk),
    ...followPods(leaving, walk).filter(isFault),
    ...followEndedPods(owned, countsOf(workload), walk),
  ];
};

const setCannotCreate: Check<ReplicaSet> = (set, walk) => {
  const failure = findCondition(set.status?.conditions, 'ReplicaFailure');
  const lacksPods = (set.status?.replicas ?? 0) < (set.spec?.replicas ?? 1);
  return lacksPods && failure?.status === 'True' ? explainRefusal(set, failure.message ?? '', walk) : undefined;
};

const cannotCreate: Check<StatefulSet | DaemonSet> = (workload, walk) => {
  const present = isDaemonSet(workload) ? workload.status?.currentNumberScheduled : workload.status?.replicas;
  return (present ?? 0) < countsOf(workload).wanted ? checkLastCreate(workload, walk) : undefined;
};

/** Between two pods of a loop there may be none to look at. */
const throttled: Check<Workload> = (workload, walk) => {
  const active = ownedPods(workload, walk)?.filter(isPodActive);
  if (active === undefined || active.length >= countsOf(workload).wanted) return undefined;
  const event = walk.facts.events(workload).find((one) => one.reason === 'Throttled' && isRecent(one, walk.facts));
  return (
    event && {
      ...rated('PodFailed'),
      summary: 'its new pods fail or are deleted right after they are created',
      evidence: [event.message ?? ''],
      next: "correct its template, or whatever rejects or deletes the pods, such as a node's taint",
    }
  );
};

const outdated: Check<StatefulSet> = (set, walk) => checkOutdatedPods(set, ownedPods(set, walk) ?? [], walk);

const followSets: Check<Deployment> = (deployment, walk) =>
  ownedSets(deployment, walk)
    ?.flatMap(walk.follow)
    .filter(({ id, path }) => id !== 'RollingOut' || path.length > 1);

const paused: Check<Deployment> = (deployment, walk) => {
  const sets = deployment.spec.paused ? ownedSets(deployment, walk) : undefined;
  if (sets === undefined) return undefined;
  const current = revisionsOf(deployment, sets).find((revision) => isCurrent(deployment, revision));
  const { replicas = 0, updatedReplicas = 0 } = deployment.status ?? {};
  const { wanted, ready } = countsOf(deployment);
  const holdsChanges = wanted > 0 && (current === undefined || updatedReplicas < replicas);
  return {
    ...rated(holdsChanges && ready === 0 ? 'RolloutPaused/withoutPods' : 'RolloutPaused'),
    summary: `its rollout is paused, so ${holdsChanges ? 'its current template is not rolled out' : 'changes will not be rolled out'}`,
    next: 'resume it',
    command: commandLikePatch(deployment, commandFor(deployment, 'balsactl rollout resume', shortName(deployment)), {
      spec: { paused: null },
    }),
  };
};

const noEligibleNode: Check<DaemonSet> = (set) => {
  if (set.status?.observedGeneration !== set.metadata.generation || countsOf(set).wanted > 0) return undefined;
  const selector = labelText(set.spec?.template.spec?.nodeSelector);
  return {
    ...rated('NoEligibleNode'),
    summary: `no node matches its ${selector ? `nodeSelector ${selector}` : 'node affinity'} and tolerations`,
    next: 'if it should run, label a node or correct the template',
    command: editCommand(set),
  };
};

/** Goes back only to a revision whose pods are seen to work: the one before the last may be broken too. */
function rollBack(deployment: Deployment, serving: readonly ReplicaSet[]): Step | undefined {
  const revision = revisionsOf(deployment, serving).at(-1);
  if (revision === undefined) return undefined;
  const line = commandFor(
    deployment,
    'balsactl rollout undo',
    shortName(deployment),
    `--to-revision=${revision.number}`,
  );
  return {
    next: 'if its template is to blame, roll back to the revision that still runs',
    command: commandLikePatch(deployment, line, [{ op: 'replace', path: '/spec/template', value: revision.template }]),
  };
}

/**
 * A rollout that makes no progress is a cause only where none below it was found; otherwise it offers the way back.
 * A pod that is only late explains nothing.
 */
function stuck(deployment: Deployment, found: readonly Cause[], walk: Walk): Cause[] {
  const isOverdue = rolloutProgress(deployment).failed;
  const { replicas = 0, updatedReplicas = 0, availableReplicas = 0 } = deployment.status ?? {};
  const hasFault = found.some((one) => isFault(one) && !(isOverdue && one.id === 'Starting'));
  const oldPodsServe = availableReplicas > 0 && updatedReplicas < replicas;
  if (deployment.spec.paused || !(hasFault ? oldPodsServe : isOverdue)) return [];
  const sets = ownedSets(deployment, walk) ?? [];
  const current = sets.filter((set) => revisionsOf(deployment, [set]).some((one) => isCurrent(deployment, one)));
  // The rollout may be what replaces the broken pods.
  if (hasFault && !current.flatMap(walk.follow).some(isFault)) return [];
  const serving = sets.filter((set) => !current.includes(set) && set.status?.availableReplicas);
  const { next = 'if its pods only start slowly, raise progressDeadlineSeconds', command }: Step =
    rollBack(deployment, serving) ??
    found.find((one) => (one.level === 'waiting' || (!hasFault && isFault(one))) && one.next) ??
    {};
  const summary = isOverdue
    ? `its rollout has made no progress for over ${deployment.spec.progressDeadlineSeconds}s`
    : 'its rollout is not complete: pods of an earlier revision still run';
  const ofPods = hasFault ? [] : found.filter((one) => !isRemark(one));
  const evidence = ofPods.flatMap((one) => [`a pod: ${one.summary}`, ...(one.evidence ?? [])]);
  return [{ ...rated(hasFault ? 'RolloutStuck/byFault' : 'RolloutStuck'), summary, evidence, next, command }];
}

function isRolledOut(workload: Workload): boolean {
  const { wanted, ready } = countsOf(workload);
  const { spec } = workload as { spec?: { paused?: boolean; updateStrategy?: { type?: string } } };
  // These do not replace their pods by themselves.
  if (workload.kind === 'ReplicaSet' || spec?.paused || spec?.updateStrategy?.type === 'OnDelete')
    return ready >= wanted;
  return rolloutProgress(workload as Deployment).done;
}

/** A rollout that no pod holds up is in progress, but not for ever. A Deployment has a deadline of its own. */
function rollingOut(workload: Workload, walk: Walk): Cause {
  const { minReadySeconds = 0 } = workload.spec ?? {};
  const found = rated('RolloutStuck');
  if (minReadySeconds >= 1_000 && workload.kind !== 'ReplicaSet') {
    const summary = `its minReadySeconds of ${minReadySeconds} makes each new pod wait ${humanDuration(minReadySeconds * 1000)}`;
    return { ...found, summary, next: 'if milliseconds were meant, lower it', command: editCommand(workload) };
  }
  const moves = (ownedPods(workload, walk) ?? []).flatMap(
    ({ status }) => status?.conditions?.map((one) => Date.parse(one.lastTransitionTime ?? '') || 0) ?? [],
  );
  const stillMs = walk.facts.now - Math.max(lastEdited(workload) || walk.facts.now, ...moves) - minReadySeconds * 1000;
  if (!isFault(rated('RolloutStuck/still', stillMs)) || !/^(StatefulSet|DaemonSet)$/.test(workload.kind ?? ''))
    return { ...rated('RollingOut'), summary: 'its pods are being created or replaced' };
  return {
    ...found,
    summary: `its rollout has made no progress for ${humanDuration(stillMs)}, and no pod shows why`,
    evidence: [rolloutProgress(workload as Deployment).message],
    next: 'check its updateStrategy, and that the controllers run',
    command: 'balsactl status',
  };
}

/** A workload that is not complete never passes for healthy, even if no pod says why. */
const withProgress =
  <T extends Workload>(check: Check<T>): Check<T> =>
  (workload, walk) => {
    const found = findingsOf(check(workload, walk));
    // A DaemonSet lacks the pod of a node that is off on purpose.
    if (isRolledOut(workload) || found.some((one) => !isMild(one) || one.id === 'NodeNotReady')) return found;
    // Without a look at the pods, a rollout cannot be told from a fault.
    if (ownedPods(workload, walk) === undefined) return found;
    return [...found, rollingOut(workload, walk)];
  };

/** A workload that is unhealthy for `balsactl status` is so here too, even if nothing that was `found` says why. */
export function checkHealth(object: KubernetesObject, found: readonly Cause[], walk: Walk): Cause[] {
  const isSaid = found.some(({ id, level }) => id !== 'RollingOut' && level !== 'note');
  if (isSaid || !isWorkload(object) || walk.facts.isSupposed) return [];
  const list = object.kind === 'Deployment' ? ownedSets : ownedPods;
  const owned = walk.facts.quietly(() => list(object as Workload, walk));
  const summary = owned && troubleOf(object, owned, walk.facts.now)?.message;
  const command = commandFor(object, 'balsactl describe', shortName(object));
  const next = 'check that the controllers run, and read its events';
  return summary ? [{ ...rated('CreateFailed'), summary, next, command }] : [];
}

export const checkReplicaSet = withProgress(allOf<ReplicaSet>(setCannotCreate, checkPods, throttled));
export const checkStatefulSet = withProgress(
  allOf<StatefulSet>(cannotCreate, firstOf(outdated, checkPods), throttled, checkServiceName),
);
export const checkDaemonSet = withProgress(allOf<DaemonSet>(cannotCreate, checkPods, throttled, noEligibleNode));
export const checkDeployment = withProgress<Deployment>((deployment, walk) => {
  const found = findingsOf(allOf(paused, followSets)(deployment, walk));
  return [...found, ...stuck(deployment, found, walk)];
});
