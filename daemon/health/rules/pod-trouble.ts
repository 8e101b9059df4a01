// Decides whether one pod is in trouble, and says why in Balsa's own words.

import { isDiagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { waitingForOldPod } from '../../apimachinery/balsa/successors.ts';
import {
  findCondition,
  isConditionTrue,
  isNodeReady,
  isPodActive,
  isPodReady,
  isPodTerminal,
} from '../../apimachinery/conditions.ts';
import { nodeMatchesPod } from '../../apimachinery/node-selector.ts';
import { controllerOf } from '../../apimachinery/owner-reference.ts';
import { statusesOf } from '../../apimachinery/pod-containers.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { repellingEffects, untoleratedTaint } from '../../apimachinery/taints.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, storageclasses } from '../../apimachinery/types/resources.ts';
import { isSilent } from '../../node-loss/rules/node-loss.ts';
import { isName, oneWord, pressures } from '../problem.ts';
import type { ObjectFacts } from '../rule.ts';
import { isAboutToRestart, isOverdueToStop, isStarting } from './progress.ts';
import { recurringCrashesOf } from './recurring-crash.ts';

export interface Trouble {
  /** One word, as in kubectl's STATUS column. */
  readonly reason: string;
  /** That of a pod can be the end of its log. */
  readonly message: string;
  /** In Balsa's own words. A workload's trouble needs it only if `message` quotes something. */
  readonly cause?: string;
  readonly since?: number | undefined;
}

export const createdAt = ({ metadata }: KubernetesObject): number => timeOf(metadata?.creationTimestamp);
export const hasFailed = (pod: Pod): boolean => pod.status?.phase === 'Failed';

/** A shell ends with the exit code of its last command, which says nothing about the cluster. */
export const isFinishedShell = (pod: Pod): boolean =>
  isPodTerminal(pod) &&
  !pod.status?.reason &&
  !controllerOf(pod) &&
  pod.spec.containers.some(({ stdin, tty }) => stdin && tty);

export const hasCompleted = (pod: Pod): boolean => pod.status?.phase === 'Succeeded' || isFinishedShell(pod);

const isOfJob = (pod: Pod): boolean => controllerOf(pod)?.kind === 'Job';

/** Whether a scheduling gate makes a task wait for its turn. An application behind a gate is down. */
export const isQueued = (pod: Pod): boolean =>
  Boolean(pod.spec?.schedulingGates?.length) && (isOfJob(pod) || !controllerOf(pod));

/** A Job's pod does its work whether or not it is ready. */
export const isAtWork = (pod: Pod): boolean => isOfJob(pod) && pod.status?.phase === 'Running';

const keepsCrashing = 'KeepsCrashing';

const ordinaryReasons = ['ContainerCreating', 'PodInitializing', waitingForOldPod, 'Completed'];

/** Why a pod that should be ready is not, or does not stay so; undefined when all is well. */
export function podTrouble(pod: Pod, now: number, application?: KubernetesObject): Trouble | undefined {
  const { status, metadata } = pod;
  if (hasCompleted(pod)) return undefined;
  if (metadata.deletionTimestamp) {
    const since = timeOf(metadata.deletionTimestamp);
    return isOverdueToStop(pod, now)
      ? { reason: 'Terminating', message: 'its grace period is over', since }
      : undefined;
  }
  const [crash] = recurringCrashesOf(pod, now);
  const ofCrashes = crash && { reason: keepsCrashing, message: crash.cause, since: crash.since ?? createdAt(pod) };
  if (isPodReady(pod) || isQueued(pod)) return ofCrashes;

  const stopped = statusesOf(pod)
    .filter((one) => !isAboutToRestart(pod, one, now))
    .map(({ state }) => state?.waiting ?? state?.terminated)
    .find((state) => state?.reason && !ordinaryReasons.includes(state.reason));
  const scheduled = findCondition(status?.conditions, 'PodScheduled');
  const unscheduled = scheduled?.status === 'False' && scheduled.reason !== waitingForOldPod ? scheduled : undefined;
  if (!stopped && !unscheduled && !hasFailed(pod) && (isAtWork(pod) || isStarting(pod, application, now)))
    return ofCrashes;

  const ready = findCondition(status?.conditions, 'Ready');
  return {
    reason:
      oneWord(stopped?.reason ?? unscheduled?.reason ?? status?.reason) ?? (hasFailed(pod) ? 'Failed' : 'NotReady'),
    message: stopped?.message ?? unscheduled?.message ?? status?.message ?? ready?.message ?? '',
    since: timeOf(ready?.lastTransitionTime) || createdAt(pod),
  };
}

/** A node that was declared unreachable stays Ready until its grace period is over. */
export const isSilentOrNotReady = (node: Node | undefined): boolean =>
  node !== undefined && (isSilent(node) || !isNodeReady(node));

/** Says what the node is short of, if it evicts pods for that reason. */
export function shortageOf({ metadata, status }: Node): string | undefined {
  const [, lacking] = [...pressures].find(([type]) => isConditionTrue(status?.conditions, type)) ?? [];
  return lacking && `node ${metadata.name} is short of ${lacking}`;
}

const repels = ({ spec }: Node, pod: Pod): boolean =>
  untoleratedTaint(spec?.taints, pod.spec.tolerations, repellingEffects) !== undefined;

/** Returns the shortage of a node that suits an unscheduled pod, but does not take it. */
export const shortageThatRepels = (pod: Pod, candidates: readonly Node[]): string | undefined =>
  candidates
    .filter((node) => nodeMatchesPod(pod, node) && repels(node, pod))
    .map(shortageOf)
    .find(Boolean);

/** A claim that waits for its first consumer is unbound because its pod has no node, and not the other way round. */
function claimFault(namespace: string | undefined, name: string, facts: ObjectFacts): string | undefined {
  if (!facts.isKnown(persistentvolumeclaims)) return undefined;
  const claim = facts.get(persistentvolumeclaims, namespace, name);
  if (claim === undefined) return 'does not exist';
  if (claim.status?.phase !== 'Pending' || !facts.isKnown(storageclasses)) return undefined;

  const { storageClassName } = claim.spec;
  const storageClass = storageClassName ? facts.get(storageclasses, undefined, storageClassName) : undefined;
  if (storageClassName && storageClass === undefined) return 'has no volume, and its StorageClass does not exist';
  return storageClass?.volumeBindingMode === 'WaitForFirstConsumer' ? undefined : 'has no volume';
}

function whyUnscheduled(pod: Pod, facts: ObjectFacts): string {
  const { volumes = [], schedulingGates } = pod.spec;
  if (schedulingGates?.length) return 'a scheduling gate holds it back';
  for (const name of volumes.flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? [])) {
    const fault = claimFault(pod.metadata.namespace, name, facts);
    if (fault !== undefined) return `its claim ${isName(name) ? `${name} ` : ''}${fault}`;
  }
  if (!facts.isKnown(nodes)) return 'no node can take it';

  const matching = facts.list(nodes).filter((node) => nodeMatchesPod(pod, node));
  if (matching.length === 0) return 'no node matches its node selector or affinity';
  const open = matching.filter((node) => !isSilentOrNotReady(node) && !node.spec?.unschedulable);
  if (open.length === 0) return 'every node that suits it is cordoned or not ready';

  const shortage = shortageThatRepels(pod, open);
  if (shortage !== undefined) return `${shortage}, and no other node can take it`;
  if (open.every((node) => repels(node, pod))) return 'every node that suits it has a taint that it does not tolerate';
  return 'no node has room for its requests, or else its volumes, host ports or pod affinity rule the nodes out';
}

export const isServing = (pod: Pod, now: number): boolean =>
  isPodActive(pod) && isPodReady(pod) && !podTrouble(pod, now);

/** `ImageNotFound` becomes `image not found`. */
const inWords = (reason: string): string => reason.replace(/(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase();

export function podCause(pod: Pod, { reason, message }: Trouble, facts: ObjectFacts): string {
  const { nodeName = '', containers, initContainers = [] } = pod.spec;
  if (nodeName === '') return reason === 'Terminating' ? 'a finalizer holds the pod' : whyUnscheduled(pod, facts);
  if (isSilentOrNotReady(facts.get(nodes, undefined, nodeName))) return `its node ${nodeName} is down or not ready`;
  if (reason === 'Terminating') return `the pod has not ended on node ${nodeName}, although its grace period is over`;
  if (reason === keepsCrashing) return message;

  const diagnosis = pod.status?.conditions?.find(
    (one) => isDiagnosis(one) && one.status === 'True' && oneWord(one.reason),
  );
  if (diagnosis) return `${inWords(diagnosis.type.split('/')[1]!)}: ${inWords(diagnosis.reason!)}`;
  if (pod.status?.reason) return `node ${nodeName} has ended the pod: ${inWords(oneWord(pod.status.reason) ?? reason)}`;

  for (const { name } of [...initContainers, ...containers]) {
    const { ready, state, lastState } = statusesOf(pod).find((one) => one.name === name) ?? {};
    const run = state?.terminated ?? lastState?.terminated;
    if (ready || (state?.terminated?.exitCode === 0 && initContainers.some((one) => one.name === name))) continue;
    if (run?.reason === 'OOMKilled') return `container ${name} was killed for lack of memory`;
    if (run && (!state?.waiting || state.waiting.reason === 'CrashLoopBackOff'))
      return `container ${name} has ended with exit code ${run.exitCode}`;
    if (state?.running) return `container ${name} runs, but has not finished starting, or fails its readiness probe`;
    if (state?.waiting) return `container ${name} does not start: ${inWords(oneWord(state.waiting.reason) ?? reason)}`;
  }
  if (!pod.status?.containerStatuses?.some(({ ready }) => ready)) return `node ${nodeName} has not started it`;
  const { readinessGates = [] } = pod.spec;
  if (readinessGates.some(({ conditionType }) => !isConditionTrue(pod.status?.conditions, conditionType)))
    return 'one of its readiness gates is not true';
  return `it is marked not ready although its containers are ready, as after node ${nodeName} has failed to report`;
}
