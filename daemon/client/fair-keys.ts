interface Ready {
  readonly key: string;
  readonly namespace: string;
  readonly addedAt: number;
}

/**
 * The keys that wait in a work queue. Keys are taken round-robin across namespaces, and in the order of
 * arrival within a namespace.
 */
export class FairKeys {
  readonly #keys = new Map<string, Ready>();
  /**
   * The waiting keys of each namespace. The map's order is the round-robin order: `take` moves the
   * namespace that it served to the end.
   */
  readonly #byNamespace = new Map<string, Set<Ready>>();

  get size(): number {
    return this.#keys.size;
  }

  has(key: string): boolean {
    return this.#keys.has(key);
  }

  /** `ready.key` must not be waiting already. */
  add(ready: Ready): void {
    this.#keys.set(ready.key, ready);
    const waiting = this.#byNamespace.get(ready.namespace);
    if (waiting === undefined) this.#byNamespace.set(ready.namespace, new Set([ready]));
    else waiting.add(ready);
  }

  /** Removes and returns the oldest key of the first namespace for which `mayRun` returns true. */
  take(mayRun: (namespace: string) => boolean): Ready | undefined {
    for (const [namespace, waiting] of this.#byNamespace) {
      if (!mayRun(namespace)) continue;
      const ready = waiting.values().next().value!;
      waiting.delete(ready);
      this.#keys.delete(ready.key);
      this.#byNamespace.delete(namespace);
      if (waiting.size > 0) this.#byNamespace.set(namespace, waiting);
      return ready;
    }
    return undefined;
  }

  clear(): void {
    this.#keys.clear();
    this.#byNamespace.clear();
  }
}
