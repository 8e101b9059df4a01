import { findCondition, isConditionTrue, isPodActive, isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../../../daemon/apimachinery/types/policy-v1.ts';
import { poddisruptionbudgets, pods } from '../../../daemon/apimachinery/types/resources.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import { type Finding, isFault } from '../explanation.ts';
import { allOf, type Check, firstOf } from '../walk.ts';
import { age, commandFor, count, editCommand, shortName, some } from '../words.ts';
import { withLargestVolumes } from './largest-volumes.ts';
import { followPods } from './pod.ts';
import { checkNodePaths } from './pod-network.ts';

const notReady: Check<Node> = ({ status }, { facts }) => {
  const ready = findCondition(status?.conditions, 'Ready');
  if (ready?.status === 'True') return undefined;
  const isSilent = ready?.status !== 'False';
  return {
    id: 'NodeNotReady',
    severity: 'fault',
    summary: isSilent ? 'the node has stopped reporting' : 'the node reports that it is not ready',
    evidence: ready ? [`for ${age(ready.lastTransitionTime, facts)}: ${ready.message ?? ready.reason}`] : [],
    next: isSilent
      ? 'check that the machine is up, runs balsad and reaches a server; on that node, run'
      : 'on that node, run',
    command: 'balsactl doctor',
  };
};

/** Conditions that are bad while true. */
const pressures: Readonly<Record<string, { summary: string; next: string; command?: string }>> = {
  MemoryPressure: {
    summary: 'the node is short of memory (MemoryPressure), and evicts pods',
    next: 'find the pods that use more than they request',
    command: 'balsactl top pods -A',
  },
  DiskPressure: {
    summary: 'the node is short of disk space (DiskPressure): it evicts pods and takes no new ones',
    next: 'free disk space on the node, or restart it with lower thresholds in --eviction-hard',
  },
  PIDPressure: {
    summary: 'the node is short of process ids (PIDPressure): it evicts pods and takes no new ones',
    next: 'find the program that leaks processes or threads',
  },
  NetworkUnavailable: {
    summary: "the node's pod network is not set up (NetworkUnavailable)",
    next: 'check the CNI plug-in; on that node, run',
    command: 'balsactl doctor',
  },
};

const underPressure: Check<Node> = ({ metadata: { name = '' }, status }, { facts }) =>
  status?.conditions?.flatMap(({ type, status: holds, message, lastTransitionTime }): Finding[] => {
    const row = holds === 'True' ? own(pressures, type) : undefined;
    const evidence = [`for ${age(lastTransitionTime, facts)}: ${message ?? type}`];
    if (row === undefined) return [];
    const finding: Finding = { id: 'NodePressure', severity: 'fault', evidence, ...row };
    return [type === 'DiskPressure' ? withLargestVolumes(finding, name, facts) : finding];
  });

const cordoned: Check<Node> = (node) =>
  node.spec?.unschedulable
    ? {
        id: 'Cordoned',
        severity: 'note',
        summary: 'the node is cordoned, and takes no new pods',
        next: 'when its maintenance is over, uncordon it',
        command: commandFor(node, 'balsactl node uncordon', node.metadata.name),
      }
    : undefined;

const isExhausted = ({ status }: PodDisruptionBudget): boolean =>
  status?.disruptionsAllowed === 0 && Boolean(status.expectedPods);

const budgetFigures = ({ status }: PodDisruptionBudget): string =>
  `it needs ${count(status?.desiredHealthy ?? 0, 'healthy pod')}, and has ${status?.currentHealthy} of ${status?.expectedPods}`;

/** A drain cordons its node first; on any other node, a budget blocks nothing. */
const blockedDrain: Check<Node> = (node, walk) => {
  if (!node.spec?.unschedulable) return undefined;
  const evictable = walk.facts
    .list(pods, { nodeName: node.metadata.name })
    ?.filter((pod) => isPodActive(pod) && isPodReady(pod) && controllerOf(pod)?.kind !== 'DaemonSet');
  if (!evictable?.length) return undefined;
  return walk.facts
    .list(poddisruptionbudgets)
    ?.filter(isExhausted)
    .flatMap((budget): Finding[] => {
      const { namespace, name } = budget.metadata;
      const labels = labelSelectorMatcher(budget.spec?.selector);
      const held = evictable.filter(
        ({ metadata }) => metadata.namespace === namespace && labels.matches(metadata.labels),
      );
      if (held.length === 0) return [];
      const blocked: Finding = {
        id: 'DisruptionBudget',
        severity: 'fault',
        summary: `PodDisruptionBudget ${namespace}/${name} blocks a drain: ${some(held.map(shortName))} may not be evicted`,
        evidence: [budgetFigures(budget)],
        next: 'get more of its pods ready on other nodes, or relax the budget',
        command: editCommand(budget),
      };
      return [blocked, ...walk.follow(budget).filter(isFault)];
    });
};

export const checkNode = allOf(firstOf(notReady, underPressure), checkNodePaths, blockedDrain, cordoned);

export const nodeState = ({ status }: Node): string =>
  isConditionTrue(status?.conditions, 'Ready') ? 'Ready' : 'NotReady';

export const checkBudget: Check<PodDisruptionBudget> = (budget, walk) => {
  if (!isExhausted(budget)) return undefined;
  const labels = labelSelectorMatcher(budget.spec?.selector);
  const covered = walk.facts.list(pods, { namespace: budget.metadata.namespace, labels }) ?? [];
  return [
    ...followPods(covered.filter(isPodActive), walk).filter(isFault),
    {
      id: 'DisruptionBudget',
      severity: 'note',
      summary: 'it allows no eviction, and so would block a drain',
      evidence: [budgetFigures(budget)],
    },
  ];
};
