interface User {
  bytes: number;
  /** The bytes of each call, by the function that evicts it. */
  readonly calls: Map<() => void, number>;
}

/** One call's part of a budget. */
export interface CallShare {
  /** States how many bytes the call holds now. Does nothing after `release`. */
  set(bytes: number): void;
  release(): void;
}

/**
 * Bounds the bytes that calls hold together. Above the limit, the user who holds the most loses their largest call.
 * Refusing the newest call instead would let one user keep all others out.
 */
export class CallBudget {
  readonly #maxBytes: number;
  readonly #users = new Map<string, User>();
  #bytes = 0;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** `onEvicted` must free the call's memory. */
  open(name: string, onEvicted: () => void): CallShare {
    const user = this.#users.getOrInsertComputed(name, () => ({ bytes: 0, calls: new Map() }));
    let held = 0;

    const count = (bytes: number): void => {
      user.bytes += bytes - held;
      this.#bytes += bytes - held;
      held = bytes;
      user.calls.set(evict, bytes);
    };
    const release = (): void => {
      if (!user.calls.has(evict)) return;
      count(0);
      user.calls.delete(evict);
      if (user.calls.size === 0) this.#users.delete(name);
    };
    const evict = (): void => {
      release();
      onEvicted();
    };
    count(0);

    return {
      release,
      set: (bytes) => {
        if (!user.calls.has(evict)) return;
        count(bytes);
        while (this.#bytes > this.#maxBytes) this.#evictOne();
      },
    };
  }

  #evictOne(): void {
    const largest = [...this.#users.values()].reduce((most, user) => (user.bytes > most.bytes ? user : most));
    const [evict] = [...largest.calls].reduce((most, call) => (call[1] > most[1] ? call : most));
    evict();
  }
}
