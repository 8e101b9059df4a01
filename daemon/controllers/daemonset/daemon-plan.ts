import { canBeHeld } from '../../apimachinery/balsa/successors.ts';
import { isPodAvailable, isPodReady } from '../../apimachinery/conditions.ts';
import { scaledValue } from '../../apimachinery/int-or-string.ts';
import type { DaemonSet } from '../../apimachinery/types/apps-v1.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { needsOneWriter } from '../../node-loss/rules/run-twice.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { isUpdated, nodeFitness } from './daemon-pod.ts';

export interface DaemonPlan {
  /** Names of nodes that need a pod. */
  readonly create: readonly string[];
  readonly delete: readonly Pod[];
  readonly failed: readonly Pod[];
  readonly succeeded: readonly Pod[];
}

export interface DaemonPlanInput {
  readonly set: DaemonSet;
  readonly nodes: readonly Node[];
  readonly podsByNode: ReadonlyMap<string, readonly Pod[]>;
  readonly hash: string;
  readonly now: Date;
  /** Whether a held pod waits for nothing but the end of the old one. */
  readonly canTakeOver: (pod: Pod) => boolean;
}

/** One pod on every node that should have one, none elsewhere; of several the oldest stays. */
export function planPlacement(input: DaemonPlanInput): DaemonPlan {
  const create: string[] = [];
  const doomed: Pod[] = [];
  const failed: Pod[] = [];
  const succeeded: Pod[] = [];
  const surge = allowsSurge(input);
  for (const node of input.nodes) {
    const name = node.metadata.name ?? '';
    const { shouldRun, mayStay } = nodeFitness(input.set, node);
    const pods = input.podsByNode.get(name) ?? [];
    if (!mayStay) {
      doomed.push(...pods.filter((pod) => !isTerminating(pod)));
      continue;
    }
    const running: Pod[] = [];
    for (const pod of pods) {
      if (isTerminating(pod)) continue;
      if (pod.status?.phase === 'Failed') failed.push(pod);
      else if (pod.status?.phase === 'Succeeded') succeeded.push(pod);
      else running.push(pod);
    }
    // A pod that is on its way out still holds the node, except where two may overlap.
    const present = surge ? running.length : pods.length;
    if (shouldRun && present === 0) create.push(name);
    if (running.length > 1) doomed.push(...duplicates(input, running));
  }
  const known = new Set(input.nodes.map((node) => node.metadata.name));
  for (const [name, pods] of input.podsByNode) {
    // Bound pods are left to the pod garbage collector, which gives the node time to register again.
    if (!known.has(name)) doomed.push(...pods.filter((pod) => !isTerminating(pod) && !pod.spec.nodeName));
  }
  return { create, delete: [...doomed, ...failed, ...succeeded], failed, succeeded };
}

function duplicates(input: DaemonPlanInput, running: readonly Pod[]): Pod[] {
  const oldestFirst = [...running].sort(compareAge);
  if (!allowsSurge(input)) return oldestFirst.slice(1);
  // While a node surges it has one pod of each version, until the new one is available or the old one is not ready.
  const updated = oldestFirst.filter((pod) => isUpdated(input.set, pod, input.hash));
  const old = oldestFirst.filter((pod) => !isUpdated(input.set, pod, input.hash));
  const replaced = updated.length > 0 && old[0] !== undefined && !isPodReady(old[0]);
  return [...updated.slice(1), ...old.slice(replaced ? 0 : 1)];
}

/** Bound pods first, then the oldest. */
export function compareAge(a: Pod, b: Pod): number {
  const text = ({ metadata }: Pod): string => `${metadata.creationTimestamp} ${metadata.name}`;
  return Number(!a.spec.nodeName) - Number(!b.spec.nodeName) || (text(a) < text(b) ? -1 : 1);
}

/** Plans the next step of a rolling update. The plan is empty under OnDelete. */
export function planUpdate(input: DaemonPlanInput): { create: readonly string[]; delete: readonly Pod[] } {
  if ((input.set.spec.updateStrategy?.type ?? 'RollingUpdate') !== 'RollingUpdate') return { create: [], delete: [] };
  return surgeOf(input) > 0 ? planSurge(input) : planReplace(input);
}

interface NodePods {
  readonly node: string;
  readonly updated: Pod | undefined;
  readonly old: Pod | undefined;
}

/** Nodes with at most one live pod of each version; others are for `planPlacement` to tidy first. */
function* nodePods(input: DaemonPlanInput): Iterable<NodePods | undefined> {
  for (const [node, pods] of input.podsByNode) {
    const live = pods.filter((pod) => !isTerminating(pod));
    const updated = live.filter((pod) => isUpdated(input.set, pod, input.hash));
    const old = live.filter((pod) => !isUpdated(input.set, pod, input.hash));
    yield updated.length > 1 || old.length > 1 ? undefined : { node, updated: updated[0], old: old[0] };
  }
}

function planReplace(input: DaemonPlanInput): { create: readonly string[]; delete: readonly Pod[] } {
  const isAvailable = availability(input);
  const broken: Pod[] = [];
  const candidates: Pod[] = [];
  let unavailable = 0;
  for (const entry of nodePods(input)) {
    if (entry === undefined || (entry.updated === undefined) === (entry.old === undefined)) {
      unavailable++;
    } else if (entry.updated !== undefined) {
      if (!isAvailable(entry.updated)) unavailable++;
    } else if (entry.old !== undefined && isAvailable(entry.old)) {
      candidates.push(entry.old);
    } else if (entry.old !== undefined) {
      // The old pod is unavailable anyway, so replacing it costs no availability.
      broken.push(entry.old);
      unavailable++;
    }
  }
  const room = Math.max(0, maxUnavailable(input) - unavailable);
  return { create: [], delete: [...broken, ...candidates.slice(0, room)] };
}

function planSurge(input: DaemonPlanInput): { create: readonly string[]; delete: readonly Pod[] } {
  const isAvailable = availability(input);
  const fit = new Map(input.nodes.map((node) => [node.metadata.name ?? '', nodeFitness(input.set, node).shouldRun]));
  const doomed: Pod[] = [];
  const now: string[] = [];
  const candidates: string[] = [];
  const misscheduled: Pod[] = [];
  const isWriter = needsOneWriter(input.set.spec.template);
  let surging = 0;
  let available = 0;
  for (const entry of nodePods(input)) {
    const serving = entry?.old ?? entry?.updated;
    if (serving !== undefined && isAvailable(serving)) available++;
    // A writer's old pod has gone before its new one starts, so a new pod that fails must hold up the other nodes.
    if (isWriter && entry?.old === undefined && !(serving !== undefined && isAvailable(serving))) surging++;
    if (entry?.old === undefined) continue;
    const { node, updated, old } = entry;
    if (updated !== undefined) {
      if (isAvailable(updated) || input.canTakeOver(updated)) doomed.push(old);
      if (!isAvailable(updated)) surging++;
    } else if (fit.get(node) === true) {
      (isAvailable(old) ? candidates : now).push(node);
    } else if (fit.has(node)) {
      (isAvailable(old) ? misscheduled : doomed).push(old);
    }
  }
  // An old pod whose node gets no new one goes once enough pods are available elsewhere.
  doomed.push(...misscheduled.slice(0, Math.max(0, available - desiredCount(input))));
  const room = Math.max(0, surgeOf(input) - surging - now.length);
  return { create: [...now, ...candidates.slice(0, room)], delete: doomed };
}

function availability({ set, now }: DaemonPlanInput): (pod: Pod) => boolean {
  return (pod) => isPodAvailable(pod, set.spec.minReadySeconds ?? 0, now.getTime());
}

function desiredCount({ set, nodes }: DaemonPlanInput): number {
  return nodes.filter((node) => nodeFitness(set, node).shouldRun).length;
}

function allowsSurge({ set, nodes }: DaemonPlanInput): boolean {
  const { updateStrategy, template } = set.spec;
  if (needsOneWriter(template) && !canBeHeld(template.spec ?? {}, () => nodes)) return false;
  return updateStrategy?.type !== 'OnDelete' && scaledValue(updateStrategy?.rollingUpdate?.maxSurge ?? 0, 1, true) > 0;
}

function surgeOf(input: DaemonPlanInput): number {
  if (!allowsSurge(input)) return 0;
  return scaledValue(input.set.spec.updateStrategy?.rollingUpdate?.maxSurge ?? 0, desiredCount(input), true);
}

function maxUnavailable(input: DaemonPlanInput): number {
  const wanted = input.set.spec.updateStrategy?.rollingUpdate?.maxUnavailable ?? 1;
  return Math.max(1, scaledValue(wanted, desiredCount(input), true));
}
