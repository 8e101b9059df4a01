import type { LabelMatcher } from '../apimachinery/label-selector.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { IndexedCache } from '../client/indexed-cache.ts';
import { indexByLabel, selectedBy } from '../client/label-index.ts';
import { type LabelOf, PodCounts } from './pod-counts.ts';
import type { PodInfo } from './pod-info.ts';

interface PlacedPod extends KubernetesObject {
  info: PodInfo;
  readonly nodeName: string;
}

interface Tracked {
  readonly selector: LabelMatcher;
  readonly withLeaving: boolean;
  readonly counts: PodCounts;
}

/** Each pod that comes or goes is matched against so many selectors. */
const trackedPerNamespace = 64;
const longestTracked = 2048;

/**
 * Counts of pods by selector, kept up to date as pods come and go. Spreading and affinity ask the same question for each
 * pod of a workload: this answers without looking at all pods again. The selectors least recently asked for are let go.
 */
export class SelectorCounts {
  readonly #namespaces = new Map<string, Map<string, Tracked>>();
  readonly #labelOf: LabelOf;
  /** By uid: a selector that is not tracked is counted from here. */
  readonly #placed = new IndexedCache<PlacedPod>();

  constructor(labelOf: LabelOf) {
    this.#labelOf = labelOf;
    indexByLabel(this.#placed);
  }

  /** `withLeaving`: pods that are being deleted count too. */
  of(namespace: string, selector: LabelMatcher, withLeaving: boolean): PodCounts {
    const tracked = this.#namespaces.getOrInsertComputed(namespace, () => new Map());
    const key = `${withLeaving} ${selector.isNothing ? '\0' : selector.toString()}`;
    let entry = tracked.get(key);
    if (entry === undefined) {
      entry = { selector, withLeaving, counts: new PodCounts(this.#labelOf) };
      const placed = { lister: this.#placed, addIndex: this.#placed.addIndex.bind(this.#placed) };
      for (const { info, nodeName } of selectedBy(placed, namespace, selector)) {
        if (info.namespace === namespace) {
          count(entry, info, nodeName, 1);
        }
      }
    }
    if (key.length > longestTracked) return entry.counts;
    tracked.delete(key);
    tracked.set(key, entry);
    if (tracked.size > trackedPerNamespace) {
      tracked.delete(tracked.keys().next().value!);
    }
    return entry.counts;
  }

  podMoved(pod: PodInfo, nodeName: string, by: 1 | -1): void {
    if (by === 1) {
      const metadata = { namespace: pod.namespace, labels: pod.pod.metadata.labels };
      this.#placed.set(pod.uid, { metadata, info: pod, nodeName });
    } else {
      this.#placed.delete(pod.uid);
    }
    const tracked = this.#namespaces.get(pod.namespace);
    if (tracked !== undefined) {
      for (const entry of tracked.values()) {
        count(entry, pod, nodeName, by);
      }
    }
  }

  /** A newer version of a placed pod, with the same labels and node. */
  podUpdated(pod: PodInfo, old: PodInfo): void {
    const placed = this.#placed.get(pod.uid)!;
    placed.info = pod;
    if (isLeaving(pod) === isLeaving(old)) return;
    for (const entry of this.#namespaces.get(pod.namespace)?.values() ?? []) {
      if (entry.withLeaving) continue;
      count(entry, old, placed.nodeName, -1);
      count(entry, pod, placed.nodeName, 1);
    }
  }

  forgetNamespace(namespace: string): void {
    this.#namespaces.delete(namespace);
  }

  forgetLabels(): void {
    for (const tracked of this.#namespaces.values()) {
      for (const { counts } of tracked.values()) {
        counts.forgetLabels();
      }
    }
  }
}

export function isLeaving(pod: PodInfo): boolean {
  return pod.pod.metadata.deletionTimestamp !== undefined;
}

function count({ selector, withLeaving, counts }: Tracked, pod: PodInfo, nodeName: string, by: 1 | -1): void {
  if ((withLeaving || !isLeaving(pod)) && selector.matches(pod.pod.metadata.labels)) {
    counts.add(nodeName, by);
  }
}
