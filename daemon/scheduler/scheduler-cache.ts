import { isHeld, takeTurns } from '../apimachinery/balsa/successors.ts';
import { equalJson } from '../apimachinery/json-value.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import { AssumedClaims } from './devices/assumed-claims.ts';
import { NodeInfo } from './node-info.ts';
import { bump } from './pod-counts.ts';
import { type PodInfo, podInfoOf } from './pod-info.ts';
import { SelectorCounts } from './selector-counts.ts';
import { TermCounts } from './term-counts.ts';
import { AssumedBindings } from './volumes/assumed-bindings.ts';

interface Placed {
  readonly info: PodInfo;
  readonly nodeName: string;
  /** Placed by a decision that the API has not confirmed yet. */
  readonly assumed: boolean;
}

/**
 * The nodes and what runs on them, as known from the API and from decisions not yet seen there. A scheduling cycle reads
 * it without a copy, since it runs in one turn of the event loop.
 */
export class SchedulerCache {
  readonly #nodes = new Map<string, NodeInfo>();
  readonly #pods = new Map<string, Placed>();
  /** How many pods match a selector, by node and by label of the node. */
  readonly counts: SelectorCounts;
  /** The (anti-)affinities of the pods on the nodes. */
  readonly terms: TermCounts;
  /** On how many nodes each image is. */
  readonly imageNodes: Map<string, number> = new Map();
  readonly assumedBindings: AssumedBindings = new AssumedBindings();
  readonly assumedClaims: AssumedClaims = new AssumedClaims();
  /** Uids of the placed pods that are being preempted, which the informer may not show yet. */
  readonly preempted: Set<string> = new Set();
  /** How many placed pods have each priority. */
  readonly #priorities = new Map<number, number>();
  /** Uids of the placed pods that are held. */
  readonly #held = new Set<string>();
  #list: readonly NodeInfo[] | undefined;

  constructor() {
    const labelOf = (nodeName: string, key: string): string | undefined => this.#nodes.get(nodeName)?.label(key);
    this.counts = new SelectorCounts(labelOf);
    this.terms = new TermCounts(labelOf);
  }

  /** All known nodes, those of different zones in turn so that a search that ends early has looked at every zone. */
  get nodes(): readonly NodeInfo[] {
    this.#list ??= interleaveZones([...this.#nodes.values()].filter((info) => info.node !== undefined));
    return this.#list;
  }

  get podCount(): number {
    return this.#pods.size;
  }

  /** Whether any pod on any node has a lower priority than this. */
  hasBelow(priority: number): boolean {
    return this.#priorities.keys().some((known) => known < priority);
  }

  node(name: string): NodeInfo | undefined {
    const info = this.#nodes.get(name);
    return info?.node === undefined ? undefined : info;
  }

  nodeNameOf(uid: string): string | undefined {
    return this.#pods.get(uid)?.nodeName;
  }

  /** The version of the pod that is counted, and its node. */
  placementOf(uid: string): Placed | undefined {
    return this.#pods.get(uid);
  }

  setNode(node: Node): void {
    const info = this.#infoOf(node.metadata.name ?? '');
    const old = info.node;
    this.#countImages(info, -1);
    info.setNode(node);
    this.#countImages(info, 1);
    if (old === undefined || !equalJson(old.metadata.labels, node.metadata.labels)) {
      this.#list = undefined;
      this.#forgetLabels();
    }
  }

  removeNode(name: string): void {
    const info = this.#nodes.get(name);
    if (info === undefined) {
      return;
    }
    this.#countImages(info, -1);
    info.clearNode();
    if (info.pods.size === 0) {
      this.#nodes.delete(name);
    }
    this.#list = undefined;
    this.#forgetLabels();
  }

  /** Counts the pod on the node before the API knows of it. */
  assume(pod: PodInfo, nodeName: string): void {
    this.#place(pod, nodeName, true);
  }

  /** Includes the pods of deleted Nodes, which may still run. */
  countPods(matches: (pod: PodInfo) => boolean): number {
    let count = 0;
    for (const { info } of this.#pods.values()) if (matches(info)) count++;
    return count;
  }

  /**
   * Runs `decide`, which must be synchronous, without the pods that never run at the same time as this one. It also leaves
   * out other held pods whose room their predecessors keep, or a mistyped tag would take that room twice.
   */
  withoutThoseTakingTurns(pod: Pod, decide: () => void): void {
    const absent = (isHeld(pod) ? this.#pods.keys() : this.#held.values())
      .map((uid) => this.#pods.get(uid)!)
      .filter((placed) => takeTurns(pod, placed.info.pod) || this.#isCovered(placed))
      .toArray();
    for (const { info } of absent) this.#remove(info.uid);
    try {
      decide();
    } finally {
      for (const { info, nodeName, assumed } of absent) this.#place(info, nodeName, assumed);
    }
  }

  #isCovered({ info, nodeName }: Placed): boolean {
    if (!this.#held.has(info.uid)) return false;
    const demands = ({ pod: { spec }, hostPorts, claims }: PodInfo) => [
      [...(spec.initContainers ?? []), ...spec.containers].map(({ resources }) => resources),
      [spec.resources, spec.overhead, spec.priority, hostPorts, claims],
    ];
    const neighbours = this.#infoOf(nodeName).pods.values();
    return neighbours.some((other) => takeTurns(info.pod, other.pod) && equalJson(demands(info), demands(other)));
  }

  /** Takes back what `assume` did; a no-op once the API has confirmed it. */
  forget(uid: string): void {
    if (this.#pods.get(uid)?.assumed === true) {
      this.removePod(uid);
    }
  }

  /** A pod that the API has on a node: added, changed, or confirmed. */
  setPod(pod: Pod): void {
    const info = podInfoOf(pod);
    const nodeName = pod.spec.nodeName ?? '';
    const old = this.#pods.get(info.uid);
    const staysPut =
      old?.nodeName === nodeName && old.info.priority === info.priority && isHeld(old.info.pod) === isHeld(pod);
    if (!staysPut || !equalJson(old.info.pod.metadata.labels, pod.metadata.labels)) {
      this.#place(info, nodeName, false);
      return;
    }
    // Most updates are of the status: the index of labels needs no work.
    const node = this.#infoOf(nodeName);
    node.removePod(info.uid);
    node.addPod(info);
    this.#pods.set(info.uid, { info, nodeName, assumed: false });
    this.counts.podUpdated(info, old.info);
    this.terms.podMoved(old.info, nodeName, -1);
    this.terms.podMoved(info, nodeName, 1);
  }

  removePod(uid: string): void {
    this.preempted.delete(uid);
    this.#remove(uid);
  }

  #place(info: PodInfo, nodeName: string, assumed: boolean): void {
    this.#remove(info.uid);
    const node = this.#infoOf(nodeName);
    node.addPod(info);
    this.#pods.set(info.uid, { info, nodeName, assumed });
    if (isHeld(info.pod)) this.#held.add(info.uid);
    this.counts.podMoved(info, nodeName, 1);
    this.terms.podMoved(info, nodeName, 1);
    bump(this.#priorities, info.priority, 1);
  }

  #remove(uid: string): void {
    const placed = this.#pods.get(uid);
    if (placed === undefined) {
      return;
    }
    this.#pods.delete(uid);
    this.#held.delete(uid);
    this.counts.podMoved(placed.info, placed.nodeName, -1);
    this.terms.podMoved(placed.info, placed.nodeName, -1);
    bump(this.#priorities, placed.info.priority, -1);
    const node = this.#nodes.get(placed.nodeName);
    if (node !== undefined) {
      node.removePod(uid);
      if (node.node === undefined && node.pods.size === 0) {
        this.#nodes.delete(placed.nodeName);
      }
    }
  }

  #forgetLabels(): void {
    this.counts.forgetLabels();
    this.terms.forgetLabels();
  }

  #infoOf(name: string): NodeInfo {
    return this.#nodes.getOrInsertComputed(name, () => new NodeInfo(name));
  }

  #countImages(info: NodeInfo, by: 1 | -1): void {
    for (const name of info.imageSizes.keys()) bump(this.imageNodes, name, by);
  }
}

function zoneOf(info: NodeInfo): string {
  return `${info.label('topology.kubernetes.io/region') ?? ''}:${info.label('topology.kubernetes.io/zone') ?? ''}`;
}

function interleaveZones(nodes: readonly NodeInfo[]): readonly NodeInfo[] {
  const zones = Map.groupBy(nodes, zoneOf);
  if (zones.size <= 1) {
    return nodes;
  }
  const result: NodeInfo[] = [];
  for (let i = 0; result.length < nodes.length; i++) {
    for (const members of zones.values()) {
      const node = members[i];
      if (node !== undefined) {
        result.push(node);
      }
    }
  }
  return result;
}
