import type { Node } from '../../apimachinery/types/core-v1.ts';
import { type Readiness, readinessOf } from './node-health.ts';

/** A node with this label does not count towards the state of its zone. */
const excludeDisruptionLabel = 'node.kubernetes.io/exclude-disruption';

/** How carefully nodes are given up. */
export interface EvictionLimits {
  /** Nodes whose pods are evicted, per second, in a zone that is well or wholly down, and in a large disrupted one. */
  readonly nodeEvictionRate: number;
  readonly secondaryNodeEvictionRate: number;
  /** Share of unready nodes from which on a zone counts as disrupted. */
  readonly unhealthyZoneThreshold: number;
  /** Zones with more nodes than this evict slowly when disrupted; smaller ones stop. */
  readonly largeClusterSizeThreshold: number;
}

export const defaultEvictionLimits: EvictionLimits = {
  nodeEvictionRate: 0.1,
  secondaryNodeEvictionRate: 0.01,
  unhealthyZoneThreshold: 0.55,
  largeClusterSizeThreshold: 50,
};

export type ZoneState = 'Normal' | 'PartialDisruption' | 'FullDisruption';

export function zoneOf(node: Node): string {
  const labels = node.metadata.labels ?? {};
  const region = labels['topology.kubernetes.io/region'] ?? labels['failure-domain.beta.kubernetes.io/region'] ?? '';
  const zone = labels['topology.kubernetes.io/zone'] ?? labels['failure-domain.beta.kubernetes.io/zone'] ?? '';
  return `${region}\0${zone}`;
}

export function zoneState(
  readiness: readonly Readiness[],
  { unhealthyZoneThreshold } = defaultEvictionLimits,
): ZoneState {
  const unready = readiness.filter((status) => status !== 'True').length;
  if (unready === readiness.length && unready > 0) return 'FullDisruption';
  return unready > 2 && unready / readiness.length >= unhealthyZoneThreshold ? 'PartialDisruption' : 'Normal';
}

/**
 * How fast nodes of a zone may be tainted NoExecute, per second. When every zone is down the fault is more likely ours than
 * theirs, and nothing is evicted. One zone that is down alone is evicted at the full rate; a partly disrupted one slowly.
 */
export function evictionRate(
  state: ZoneState,
  size: number,
  allDown: boolean,
  limits: EvictionLimits = defaultEvictionLimits,
): number {
  if (allDown) return 0;
  if (state !== 'PartialDisruption') return limits.nodeEvictionRate;
  return size > limits.largeClusterSizeThreshold ? limits.secondaryNodeEvictionRate : 0;
}

/** The eviction rate of each zone of these nodes, and whether all zones are down. */
export function evictionRates(
  all: readonly Node[],
  limits: EvictionLimits,
): { allDown: boolean; rateOf(zone: string): number } {
  const zones = new Map<string, Readiness[]>();
  for (const node of all) {
    if (node.metadata.labels?.[excludeDisruptionLabel] !== undefined) continue;
    const zone = zoneOf(node);
    zones.getOrInsert(zone, []).push(readinessOf(node) ?? 'Unknown');
  }
  const states = new Map([...zones].map(([zone, members]) => [zone, zoneState(members, limits)]));
  const allDown = states.size > 0 && [...states.values()].every((state) => state === 'FullDisruption');
  return {
    allDown,
    rateOf: (zone) => evictionRate(states.get(zone) ?? 'Normal', zones.get(zone)?.length ?? 0, allDown, limits),
  };
}

/** Lets the nodes of a zone through at the zone's rate. It is asked every `periodMs`, so one period's share may pass at once. */
export class EvictionLimiter {
  readonly #takenAt = new Map<string, number>();
  readonly #periodMs: number;

  constructor(periodMs: number) {
    this.#periodMs = periodMs;
  }

  mayTake(zone: string, rate: number, nowMs: number): boolean {
    return rate > 0 && nowMs >= this.#dueAt(zone, rate);
  }

  took(zone: string, rate: number, nowMs: number): void {
    this.#takenAt.set(zone, Math.max(this.#dueAt(zone, rate), nowMs - Math.max(0, this.#periodMs - 1000 / rate)));
  }

  #dueAt(zone: string, rate: number): number {
    return (this.#takenAt.get(zone) ?? -Infinity) + 1000 / rate;
  }
}
