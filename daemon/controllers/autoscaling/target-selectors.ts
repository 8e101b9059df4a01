import type { LabelMatcher } from '../../apimachinery/label-selector.ts';
import { splitKey } from '../../apimachinery/object-key.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';

/** The pod selectors of the autoscalers' targets. Autoscalers that share a pod would undo each other's work. */
export class TargetSelectors {
  readonly #byNamespace = new Map<string | undefined, Map<string, LabelMatcher>>();

  set(key: string, selector: LabelMatcher): void {
    const { namespace } = splitKey(key);
    this.#byNamespace.getOrInsertComputed(namespace, () => new Map()).set(key, selector);
  }

  delete(key: string): void {
    const { namespace } = splitKey(key);
    const selectors = this.#byNamespace.get(namespace);
    selectors?.delete(key);
    if (selectors?.size === 0) this.#byNamespace.delete(namespace);
  }

  /** The keys of the autoscalers that select any of these pods. */
  selecting(namespace: string, pods: readonly Pod[]): string[] {
    return [...(this.#byNamespace.get(namespace) ?? [])]
      .filter(([, selector]) => pods.some(({ metadata }) => selector.matches(metadata.labels)))
      .map(([key]) => key)
      .sort();
  }
}
