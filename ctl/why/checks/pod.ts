import { isDiagnosis } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { findCondition, isConditionTrue, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import { statusesOf } from '../../../daemon/apimachinery/pod-containers.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods as podResource, services } from '../../../daemon/apimachinery/types/resources.ts';
import { hasCompleted, isAtWork } from '../../../daemon/health/rules/pod-trouble.ts';
import { isOverdueToStop } from '../../../daemon/health/rules/progress.ts';
import { recurringCrashesOf } from '../../../daemon/health/rules/recurring-crash.ts';
import { isSlowToStop, servicesWaitingFor, withoutEndpoint } from '../../../daemon/health/rules/slow-stop.ts';
import { podInfoOf } from '../../../daemon/scheduler/pod-info.ts';
import { lastSeen } from '../../objects/event-rows.ts';
import { asAwaited, isMild, nameOf, rated, type TracedCause } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import { allOf, type Check, findingsOf, firstOf, ifSound, type Walk } from '../walk.ts';
import { commandFor, since } from '../words.ts';
import { checkPodClaims } from './claim.ts';
import { checkContainers } from './container.ts';
import { checkFinalizers } from './finalizers.ts';
import { checkPodSpace, spaceLikenessOf } from './health-rules.ts';
import { checkRunningInit } from './init-container.ts';
import { checkPodVolumes, followClaims } from './missing-volume.ts';
import { checkPodPolicies } from './network-policy.ts';
import { endedByCluster } from './pod-ended.ts';
import { followPaths } from './pod-network.ts';
import { atRisk, isKnownReady, nodeDown, troubledNodes } from './pod-node.ts';
import { hasTimeToStart, topOwner } from './pod-owner.ts';
import { checkReferences } from './pod-references.ts';
import { isBeingSetUp, nodeLogStep, setUpFailed } from './pod-set-up.ts';
import { shimSilent, silentShimEvent } from './pod-shim.ts';
import { heldForOldPod } from './predecessor.ts';
import { checkScheduling } from './scheduling.ts';
import { checkLingering } from './sidecar.ts';
import { checkSubPaths } from './silent-references.ts';
import { openWarnings } from './warning-events.ts';

const withinGracePeriod: Check<Pod> = (pod, { facts }) => {
  const selection = { namespace: pod.metadata.namespace, optional: true };
  const waiting = isSlowToStop(pod, facts.now)
    ? servicesWaitingFor(pod, topOwner(pod, facts), {
        services: facts.list(services, selection) ?? [],
        pods: facts.list(podResource, selection) ?? [],
      })
    : [];
  if (waiting.length === 0) return { ...rated('Terminating'), summary: 'it is shutting down, within its grace period' };
  return {
    ...rated('Terminating/stuck'),
    summary: `it is still shutting down, and ${withoutEndpoint(waiting)}`,
    evidence: [`its grace period ends at ${pod.metadata.deletionTimestamp}`],
    next: 'see what it waits for, such as clients that stay connected. Do not force its deletion, because it still runs',
    command: commandFor(pod, 'balsactl logs', pod.metadata.name ?? ''),
  };
};

const stopping: Check<Pod> = (pod, walk) => {
  const { deletionTimestamp, finalizers = [] } = pod.metadata;
  if (finalizers.length > 0 && !statusesOf(pod).some(({ state }) => state?.running)) return checkFinalizers(pod, walk);
  if (!isOverdueToStop(pod, walk.facts.now)) return withinGracePeriod(pod, walk);
  const warning = walk.facts.events(pod).find(({ type }) => type === 'Warning');
  return {
    ...rated('Terminating/stuck'),
    summary: `node ${pod.spec.nodeName} has not stopped it, though its grace period is over`,
    evidence: warning && lastSeen(warning) >= Date.parse(deletionTimestamp ?? '') ? [warning.message ?? ''] : [],
    ...nodeLogStep(pod),
  };
};

const failed: Check<Pod> = (pod) => ({
  ...rated('PodFailed'),
  summary: 'it failed',
  evidence: [findCondition(pod.status?.conditions, 'DisruptionTarget')?.message ?? ''],
  next: 'a failed pod does not run again: create it again, in a Deployment or a Job if it should be replaced',
});

const readinessGates: Check<Pod> = (pod, { facts }) => {
  const { spec, status } = pod;
  if (!isConditionTrue(status?.conditions, 'ContainersReady')) return undefined;
  return (spec.readinessGates ?? [])
    .filter(({ conditionType }) => !isConditionTrue(status?.conditions, conditionType))
    .map(({ conditionType }) => ({
      ...rated('ReadinessGate'),
      summary: `its readiness gate ${conditionType} is not True`,
      evidence: [findCondition(status?.conditions, conditionType)?.message ?? ''],
      next: `start the controller that sets ${conditionType}, or remove the entry from readinessGates`,
    }))
    .map((gate) => (hasTimeToStart(pod, facts) ? asAwaited(gate) : gate));
};

/** Nothing has failed. */
const starting: Check<Pod> = (pod, { facts }) => {
  if (isPodReady(pod) || isAtWork(pod)) return undefined;
  const isLate = !hasTimeToStart(pod, facts);
  const [event] = facts.events(pod);
  const doing = event?.reason === 'Waiting' ? event.message?.replace(/^W/, 'w') : undefined;
  return {
    ...rated(isLate ? 'Starting/late' : 'Starting'),
    summary: `it is ${doing ?? (isLate ? 'taking too long to start' : 'starting')}`,
    evidence: event ? [`last event: ${event.message}`] : [],
    ...(isLate && nodeLogStep(pod)),
  };
};

const running: Check<Pod> = (pod, walk) => {
  const found = findingsOf(allOf(checkContainers, checkSubPaths, readinessGates)(pod, walk));
  return !found.every(isMild)
    ? [...found, ...followClaims(pod, walk).filter(({ id }) => id === 'VolumeUnused')]
    : [...found, ...findingsOf(firstOf(checkRunningInit, checkLingering, starting)(pod, walk))];
};

const pathFromClient: Check<Pod> = (pod, walk) => walk.client && followPaths([pod], walk);

const checkLivePod = firstOf(
  nodeDown,
  shimSilent,
  allOf(checkReferences, checkPodClaims),
  checkPodVolumes,
  heldForOldPod,
  checkScheduling,
  setUpFailed,
  ifSound(running, atRisk),
);

export const checkPod: Check<Pod> = (pod, walk) => {
  const phase = pod.status?.phase;
  if (pod.metadata.deletionTimestamp) return firstOf(nodeDown, shimSilent, stopping)(pod, walk);
  if (hasCompleted(pod)) return undefined;
  if (phase === 'Failed') return firstOf(endedByCluster, checkContainers, failed)(pod, walk);
  return allOf(checkPodSpace, checkLivePod, checkPodPolicies, pathFromClient)(pod, walk);
};

export function podState(pod: Pod, facts: Facts): string {
  if (hasCompleted(pod)) return 'completed';
  if (pod.status?.phase === 'Failed') return 'failed';
  return pod.spec.nodeName
    ? `${isKnownReady(pod, facts) ? 'ready' : 'not ready'} on node ${pod.spec.nodeName}`
    : 'not scheduled';
}

/** Equal for pods of one controller that are in the same state, and so have the same causes. */
function likenessOf(pod: Pod, facts: Facts): string {
  const { metadata, spec, status } = pod;
  const diagnoses = status?.conditions?.filter(isDiagnosis).map(({ type, reason }) => `${type}=${reason}`) ?? [];
  const owner = `${controllerOf(pod)?.uid ?? metadata.uid} ${metadata.labels?.['controller-revision-hash']} ${diagnoses.sort()}`;
  const isReady = isPodReady(pod);
  if (isReady && !metadata.deletionTimestamp && statusesOf(pod).every(({ restartCount }) => restartCount === 0))
    return owner;
  const containers = statusesOf(pod).map(({ ready, state, lastState }) => {
    const run = state?.terminated ?? lastState?.terminated;
    const uptime = run && state?.running && Math.floor(Math.log10(since(state.running.startedAt, facts)));
    return `${ready} ${state?.running !== undefined} ${state?.waiting?.reason} ${run?.reason} ${run?.exitCode} ${uptime}`;
  });
  const dependsOnPlace = metadata.deletionTimestamp || status?.reason || (!isReady && isBeingSetUp(pod));
  const place = dependsOnPlace ? [spec.nodeName, ...podInfoOf(pod).claims] : [];
  const target = spec.nodeName ? [] : JSON.stringify([spec.affinity?.nodeAffinity, spec.schedulingGates]);
  const crashing = recurringCrashesOf(pod, facts.now).length;
  const deletion = [metadata.deletionTimestamp !== undefined, metadata.finalizers];
  return [owner, status?.phase, status?.reason, isReady, deletion, place, target, containers, crashing].join('|');
}

/** The causes of many pods. Of those that are alike, only the oldest is checked. */
export function followPods(pods: readonly Pod[], { facts, follow }: Walk): TracedCause[] {
  const risksOf = (pod: Pod): unknown[] => [
    troubledNodes(facts).has(pod.spec.nodeName) && pod.spec.nodeName,
    facts.thorough && silentShimEvent(pod, facts)?.message,
    facts.thorough && [openWarnings(pod, facts).map(({ reason }) => reason), podInfoOf(pod).claims],
  ];
  const groups = Map.groupBy(pods, (pod) => likenessOf(pod, facts) + spaceLikenessOf(pod) + risksOf(pod).join());
  const born = ({ metadata }: Pod): string => `${metadata.creationTimestamp} ${metadata.name}`;
  return [...groups.values()].flatMap((group) => {
    const oldest = group.reduce((a, b) => (born(b) < born(a) ? b : a));
    return follow(oldest).map((cause) =>
      cause.path.length > 1 ? cause : { ...cause, objects: [oldest, ...group].map(nameOf) },
    );
  });
}
