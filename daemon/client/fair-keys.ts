interface Ready {
  readonly key: string;
  readonly namespace: string;
  readonly addedAt: number;
}

/** The keys that wait in a work queue. Namespaces take turns, and each one's keys keep their order. */
export class FairKeys {
  readonly #keys = new Map<string, Ready>();
  /** The namespace whose turn is next comes first. */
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

  /** Removes and returns the next key of the first namespace that `mayRun`. */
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
