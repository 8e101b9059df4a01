import type { Pod } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Clock } from '../lib/clock.ts';
import type { EventInterest } from './cluster-event.ts';
import type { NodeInfo } from './node-info.ts';
import type { PodInfo } from './pod-info.ts';
import type { SchedulerCache } from './scheduler-cache.ts';
import type { SchedulerListers } from './scheduler-listers.ts';

/** Why a pod cannot go to a node (or anywhere). Shared constants where possible: a search makes many. */
export interface Rejection {
  readonly reasons: readonly string[];
  /** No pod that leaves the node could change it: preempting would be in vain. */
  readonly unresolvable: boolean;
  /** Set for the reasons that Kubernetes does not have, if `balsactl` has more to say about them. */
  readonly kind?: RejectionKind | undefined;
}

export type RejectionKind = 'HoldsNoCopy' | 'NoSecondCopy' | 'Switching' | 'FailingDisk' | 'NoFirmRoom' | 'Measuring';

export function rejection(reason: string, unresolvable = false, kind?: RejectionKind): Rejection {
  return { reasons: [reason], unresolvable, ...(kind && { kind }) };
}

/** The TypeScript plugins' verdicts on a pod, by the name of the node: why it may not go there, or their weighted score. */
export type PluginVerdicts = ReadonlyMap<string, Rejection | number>;

/** One attempt to find a node for one pod. */
export interface Cycle {
  readonly pod: PodInfo;
  readonly cache: SchedulerCache;
  readonly listers: SchedulerListers;
  readonly client: ApiClient;
  readonly verdicts?: PluginVerdicts | undefined;
}

/** Judges nodes for the pod of one cycle. `node` may be a what-if copy of the node in the cache. */
export interface NodeFilter {
  filter(node: NodeInfo): Rejection | undefined;
  /** When set, only these nodes can be right: all others are passed over. */
  readonly only?: ReadonlySet<string>;
  /** A preference that no score outweighs: of the feasible nodes, only those of the highest rank are scored. 1 is the highest. */
  rank?(node: NodeInfo): number;
  /** A copy that can be told of pods that come to or leave a node in a what-if; absent: such pods change nothing for it but the node. */
  fork?(): NodeFilter;
  podAdded?(pod: PodInfo, node: NodeInfo): void;
  podRemoved?(pod: PodInfo, node: NodeInfo): void;
  /** Called when no node was found. Returns the write that it has begun to help the next attempt; nothing is preempted then. */
  postFilter?(): Promise<void> | undefined;
}

/** Rates the feasible nodes of one cycle: 0 to 100 each, after `normalize` when there is one. */
export interface NodeScorer {
  score(node: NodeInfo): number;
  /** Brings the raw scores, one per feasible node in order, to 0..100 in place. */
  normalize?(scores: Float64Array, nodes: readonly NodeInfo[]): void;
}

/** Something to hold for a pod between the decision and its binding. */
export interface Reservation {
  /** Runs before the pod is bound; throwing sends the pod back to the queue. */
  beforeBind?(): Promise<void>;
  /** After `beforeBind`: waits for others, such as a provisioner, and holds up no other pod. Rejects once `signal` is aborted. */
  untilReady?(clock: Clock, signal: AbortSignal): Promise<void>;
  /** Names what `untilReady` still waits for, for an event. */
  waitsFor?(): string;
  /** Before `release`: reads whether writes that failed took effect all the same. Repeated until it succeeds. */
  readBack?(): Promise<void>;
  /** The pod will not be bound after all. */
  release?(): void;
}

/**
 * A rule of scheduling. A plugin is a stateless row of the table in `plugins.ts`; what it works out for one pod lives in
 * the filter, scorer or reservation that it returns for that pod's cycle. Returning undefined means: nothing to say of this pod.
 */
export interface SchedulerPlugin {
  readonly name: string;
  /** Factor of its score (0: does not score). */
  readonly weight: number;
  /** The cluster events after which a pod that this plugin rejected is retried. */
  readonly interests: readonly EventInterest[];
  /** Keeps the pod out of the queue until it no longer objects. */
  readonly admits?: (pod: Pod) => boolean;
  /** A Rejection here is of all nodes at once. */
  readonly filterFor?: (cycle: Cycle) => NodeFilter | Rejection | undefined;
  readonly scorerFor?: (cycle: Cycle, nodes: readonly NodeInfo[]) => NodeScorer | undefined;
  readonly reserve?: (cycle: Cycle, node: NodeInfo) => Reservation | undefined;
}

export function isRejection(value: NodeFilter | Rejection): value is Rejection {
  return 'reasons' in value;
}

/** The usual normalization: the greatest becomes 100, the others in proportion; `reverse` makes the least the best. */
export function normalizeToMax(scores: Float64Array, reverse: boolean): void {
  let max = 0;
  for (const score of scores) {
    max = Math.max(max, score);
  }
  for (let i = 0; i < scores.length; i++) {
    const scaled = max === 0 ? 0 : Math.floor((100 * scores[i]!) / max);
    scores[i] = reverse ? 100 - scaled : scaled;
  }
}
