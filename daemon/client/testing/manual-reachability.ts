import type {
  Reachability,
  ReachabilityWatch,
  Unreachable,
  UnreachableNodes,
} from '../../node-loss/rules/reachability.ts';

/** A judge whose verdicts the test sets. */
export class ManualReachability implements Reachability {
  /** The nodes of the last call of `follow`, sorted. */
  followed: string[] = [];
  #verdicts: UnreachableNodes = new Map();
  readonly #listeners = new Set<() => void>();

  set(verdicts: Record<string, Unreachable>): void {
    this.#verdicts = new Map(Object.entries(verdicts));
    for (const listener of this.#listeners) listener();
  }

  watch(onChange: () => void): ReachabilityWatch {
    this.#listeners.add(onChange);
    return {
      follow: (nodeNames) => {
        this.followed = [...nodeNames].sort();
      },
      unreachable: () => this.#verdicts,
      stop: () => this.#listeners.delete(onChange),
    };
  }
}
