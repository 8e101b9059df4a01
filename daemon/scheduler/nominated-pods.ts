import type { PodInfo } from './pod-info.ts';

/** The pods that wait for a preemption, with their nominated nodes. Other pods must not take the resources that are freed for them. */
export class NominatedPods {
  readonly #byPod = new Map<string, string>();
  readonly #byNode = new Map<string, Map<string, PodInfo>>();
  /** Called when the resources that were reserved for a pod become free for others. */
  onRelease: ((pod: PodInfo) => void) | undefined;

  set(pod: PodInfo, nodeName: string): void {
    this.delete(pod.uid, nodeName);
    this.#byPod.set(pod.uid, nodeName);
    this.#byNode.getOrInsertComputed(nodeName, () => new Map()).set(pod.uid, pod);
  }

  /** `goesTo`: the node on which the pod uses resources from now on, if any. */
  delete(uid: string, goesTo?: string): void {
    const nodeName = this.#byPod.get(uid);
    if (nodeName === undefined) {
      return;
    }
    this.#byPod.delete(uid);
    const pods = this.#byNode.get(nodeName)!;
    const pod = pods.get(uid)!;
    pods.delete(uid);
    if (pods.size === 0) {
      this.#byNode.delete(nodeName);
    }
    if (goesTo !== nodeName) this.onRelease?.(pod);
  }

  nodeOf(uid: string): string | undefined {
    return this.#byPod.get(uid);
  }

  /** The other pods of no lower priority that are nominated to the node: `pod` must leave resources for them. */
  rivalsOf(pod: PodInfo, nodeName: string): readonly PodInfo[] {
    const all = this.on(nodeName);
    return all.length === 0 ? all : all.filter(({ uid, priority }) => uid !== pod.uid && priority >= pod.priority);
  }

  on(nodeName: string): readonly PodInfo[] {
    const pods = this.#byNode.get(nodeName);
    return pods === undefined ? none : [...pods.values()];
  }
}

const none: readonly PodInfo[] = [];
