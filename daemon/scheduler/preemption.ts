import { labelSelectorMatcher } from '../apimachinery/label-selector.ts';
import type { Pod } from '../apimachinery/types/core-v1.ts';
import type { PodDisruptionBudget } from '../apimachinery/types/policy-v1.ts';
import { fitMessage } from './fit-error.ts';
import type { NodeInfo } from './node-info.ts';
import type { NominatedPods } from './nominated-pods.ts';
import { type Cycle, type Rejection, rejection } from './plugin.ts';
import type { PodInfo } from './pod-info.ts';
import { areSiblings, awaitsReplacement } from './replacements.ts';
import { type ActiveFilter, forkAll, type Objection, objectionTo, type Unschedulable } from './schedule-pod.ts';
import { isLeaving } from './selector-counts.ts';

export interface Candidate {
  readonly node: NodeInfo;
  /** Most important first. */
  readonly victims: readonly PodInfo[];
  readonly budgetViolations: number;
}

export type PreemptionResult =
  | { readonly candidate: Candidate }
  | {
      readonly message: string;
      /** True if no preemption was tried, so that the pod keeps its earlier nomination. */
      readonly waits: boolean;
      /** The plugins whose events may let the pod fit, or preempt. */
      readonly plugins: ReadonlySet<string>;
    };

const noVictims = rejection('No preemption victims found for incoming pod', true);
const notHelpful = 'Preemption is not helpful for scheduling';

/** At least this many nodes are tried, or this share of them, before the best so far will do. */
const minCandidates = 100;
const candidateShare = 0.1;

/**
 * Looks for a node on which the pod would fit if pods of lower priority left, and for the fewest and least important
 * pods whose leaving is enough. Changes nothing.
 */
export function findPreemption(
  cycle: Cycle,
  failure: Unschedulable,
  nominated: NominatedPods,
  random: () => number,
): PreemptionResult {
  const ineligible = whyIneligible(cycle, failure, nominated);
  if (ineligible !== undefined) {
    return { message: ineligible, waits: true, plugins: failure.plugins };
  }
  const { nodeCount } = failure;
  const helpful = [...failure.rejections].filter(([, { unresolvable }]) => !unresolvable).map(([node]) => node);
  const wanted = Math.max(minCandidates, Math.floor(helpful.length * candidateShare));
  // The first of equal candidates wins, so a nomination moves only to a better node.
  const nominee = nominated.nodeOf(cycle.pod.uid);
  const current = nominee === undefined ? -1 : helpful.findIndex(({ name }) => name === nominee);
  const start = current >= 0 ? current : Math.floor(random() * helpful.length);
  const plugins = new Set(failure.plugins);
  let keepsBudgets = false;
  const candidates: Candidate[] = [];
  const rejections: Rejection[] = [];
  const budgets = cycle.listers.disruptionBudgets.lister.list();
  for (let i = 0; i < helpful.length && !(keepsBudgets && candidates.length >= wanted); i++) {
    const node = helpful[(start + i) % helpful.length]!;
    const result = victimsOn(cycle, failure.filters, node, budgets, nominated);
    if (result === undefined) {
      rejections.push(noVictims);
    } else if ('victims' in result) {
      candidates.push(result);
      keepsBudgets ||= result.budgetViolations === 0;
    } else {
      rejections.push(result.rejection);
      plugins.add(result.plugin);
    }
  }
  const best = pickBest(candidates);
  if (best !== undefined && isEarlyReplacement(cycle))
    return { message: 'not eligible while the pod that it replaces exists.', waits: false, plugins };
  return best === undefined
    ? { message: fitMessage({ nodeCount, rejections, others: notHelpful }), waits: false, plugins }
    : { candidate: best };
}

function isEarlyReplacement({ pod: { pod }, cache }: Cycle): boolean {
  for (const node of cache.nodes)
    for (const other of node.pods.values())
      if (awaitsReplacement(other.pod) && areSiblings(other.pod, pod)) return true;
  return false;
}

function whyIneligible({ pod, cache }: Cycle, failure: Unschedulable, nominated: NominatedPods): string | undefined {
  if (pod.pod.spec.preemptionPolicy === 'Never') {
    return 'not eligible due to preemptionPolicy=Never.';
  }
  const name = nominated.nodeOf(pod.uid);
  const node = name === undefined ? undefined : cache.node(name);
  if (node === undefined || failure.rejections.get(node)?.unresolvable === true) {
    return undefined;
  }
  for (const other of node.pods.values()) {
    if (other.priority < pod.priority && (cache.preempted.has(other.uid) || isLeavingForAnother(other.pod))) {
      return 'not eligible due to a terminating pod on the nominated node.';
    }
  }
  return undefined;
}

function isLeavingForAnother({ metadata, status }: Pod): boolean {
  return (
    metadata.deletionTimestamp !== undefined &&
    (status?.conditions ?? []).some(
      ({ type, status: is, reason }) =>
        type === 'DisruptionTarget' && is === 'True' && reason === 'PreemptionByScheduler',
    )
  );
}

/** Takes all pods of lower priority off a copy of the node, then puts back as many as fit, the most important first. */
export function victimsOn(
  cycle: Cycle,
  filters: readonly ActiveFilter[],
  node: NodeInfo,
  budgets: readonly PodDisruptionBudget[],
  nominated: NominatedPods,
): Candidate | Objection | undefined {
  const { priority } = cycle.pod;
  const lower = cycle.cache.hasBelow(priority) ? [...node.pods.values()].filter((pod) => pod.priority < priority) : [];
  if (lower.length === 0) {
    return undefined;
  }
  const copy = node.clone();
  const forks = forkAll(filters);
  const remove = (pod: PodInfo): void => {
    copy.removePod(pod.uid);
    for (const { filter } of forks) {
      filter.podRemoved?.(pod, copy);
    }
  };
  const add = (pod: PodInfo): void => {
    copy.addPod(pod);
    for (const { filter } of forks) {
      filter.podAdded?.(pod, copy);
    }
  };
  for (const pod of lower) {
    remove(pod);
  }
  const rivals = nominated.rivalsOf(cycle.pod, node.name);
  const objection = objectionTo(forks, copy, rivals);
  if (objection !== undefined) {
    return objection;
  }
  lower.sort(moreImportantFirst);
  const { violating, others } = byBudget(lower, budgets);
  const victims: PodInfo[] = [];
  let budgetViolations = 0;
  const reprieve = (pod: PodInfo): boolean => {
    add(pod);
    if (objectionTo(forks, copy, rivals) === undefined) {
      return true;
    }
    remove(pod);
    victims.push(pod);
    return false;
  };
  for (const pod of violating) {
    budgetViolations += reprieve(pod) ? 0 : 1;
  }
  for (const pod of others) {
    reprieve(pod);
  }
  victims.sort(moreImportantFirst);
  return { node, victims, budgetViolations };
}

/** A pod that has not started loses no work, so it counts as the youngest. */
function startOf(pod: PodInfo): number {
  return Date.parse(pod.pod.status?.startTime ?? '') || Number.MAX_SAFE_INTEGER;
}

/** Higher priority first; of equals the one that has run for longer, and then the one that is not terminating. */
function moreImportantFirst(a: PodInfo, b: PodInfo): number {
  return b.priority - a.priority || startOf(a) - startOf(b) || Number(isLeaving(a)) - Number(isLeaving(b));
}

/** Parts pods by whether taking them (after those before them) would break a disruption budget. */
function byBudget(pods: readonly PodInfo[], budgets: readonly PodDisruptionBudget[]) {
  const left = budgets.map((budget) => budget.status?.disruptionsAllowed ?? 0);
  const violating: PodInfo[] = [];
  const others: PodInfo[] = [];
  for (const pod of pods) {
    let violates = false;
    budgets.forEach((budget, i) => {
      const selector = labelSelectorMatcher(budget.spec?.selector);
      const covers =
        budget.metadata.namespace === pod.namespace &&
        selector.matches(pod.pod.metadata.labels) &&
        budget.status?.disruptedPods?.[pod.pod.metadata.name ?? ''] === undefined;
      if (covers) {
        left[i] = left[i]! - 1;
        violates ||= left[i]! < 0;
      }
    });
    (violates ? violating : others).push(pod);
  }
  return { violating, others };
}

/** The criteria for comparing preemption candidates, the most important first. A lower value is better. */
const criteria: readonly ((candidate: Candidate) => number)[] = [
  ({ budgetViolations }) => budgetViolations,
  ({ victims }) => victims[0]?.priority ?? Number.NEGATIVE_INFINITY,
  // Shifted to be positive, so that more victims never sum to less.
  ({ victims }) => victims.reduce((sum, { priority }) => sum + priority + 2 ** 31, 0),
  ({ victims }) => victims.length,
  ({ victims }) => -Math.min(...victims.filter((pod) => pod.priority === victims[0]?.priority).map(startOf)),
];

function pickBest(candidates: readonly Candidate[]): Candidate | undefined {
  let best = candidates;
  for (const cost of criteria) {
    if (best.length <= 1) {
      break;
    }
    const costs = best.map(cost);
    const least = Math.min(...costs);
    best = best.filter((_, i) => costs[i] === least);
  }
  return best[0];
}
