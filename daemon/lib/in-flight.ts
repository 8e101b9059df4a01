interface Held<V> {
  value: V | undefined;
}

/**
 * A Map, oldest entry first, that clears a value on removal. V8 keeps a Map's old hash tables, and their values, until the next full
 * collection.
 */
export class InFlight<K, V> {
  readonly #held = new Map<K, Held<V>>();

  get size(): number {
    return this.#held.size;
  }

  get(key: K): V | undefined {
    return this.#held.get(key)?.value;
  }

  set(key: K, value: V): void {
    const held = this.#held.get(key);
    if (held === undefined) this.#held.set(key, { value });
    else held.value = value;
  }

  /** Takes out what is under `key`, and lets go of it. */
  take(key: K): V | undefined {
    const held = this.#held.get(key);
    if (held === undefined) return undefined;
    this.#held.delete(key);
    const { value } = held;
    held.value = undefined;
    return value;
  }

  /** Takes out the oldest for as long as `isDue` says so. */
  *takeWhile(isDue: (value: V) => boolean): Generator<V> {
    for (const [key, { value }] of this.#held) {
      if (value === undefined || !isDue(value)) return;
      this.take(key);
      yield value;
    }
  }
}
