/** Lets a limited number of tasks run for each key, in the order of the calls. A key takes memory only while it has tasks. */
export class KeyedSemaphore {
  readonly #limit: number;
  readonly #keys = new Map<string, { running: number; readonly waiting: Set<() => void> }>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /** Returns the task's result. If `signal` aborts before the task starts, it never does, and this rejects with the reason. */
  async run<T>(key: string, signal: AbortSignal | undefined, task: () => Promise<T>): Promise<T> {
    signal?.throwIfAborted();
    const state = this.#keys.getOrInsertComputed(key, () => ({ running: 0, waiting: new Set() }));
    if (state.running < this.#limit) state.running++;
    else await turnIn(state.waiting, signal);
    try {
      return await task();
    } finally {
      const [next] = state.waiting;
      // The place passes straight to the next, so no newcomer can take it.
      if (next !== undefined) next();
      else if (--state.running === 0) this.#keys.delete(key);
    }
  }
}

function turnIn(waiting: Set<() => void>, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const start = (): void => {
      waiting.delete(start);
      signal?.removeEventListener('abort', abort);
      resolve();
    };
    const abort = (): void => {
      waiting.delete(start);
      reject(signal?.reason);
    };
    waiting.add(start);
    signal?.addEventListener('abort', abort, { once: true });
  });
}
