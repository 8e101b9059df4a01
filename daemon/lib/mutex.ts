const ignore = (): void => {};

/** Runs asynchronous tasks one at a time, in the order of the calls. Not reentrant: a task must not await `run`. */
export class Mutex {
  #last: Promise<void> = Promise.resolve();

  /** Returns the task's result. The task never starts synchronously, and its failure does not affect later tasks. */
  run<T>(task: () => T | Promise<T>): Promise<T> {
    const result = this.#last.then(task);
    this.#last = result.then(ignore, ignore);
    return result;
  }

  /** Resolves when the tasks queued so far have ended, whether or not they failed. */
  idle(): Promise<void> {
    return this.#last;
  }
}

/** One mutex for each key. A key takes memory only while it has tasks. */
export class KeyedMutex {
  readonly #last = new Map<string, Promise<void>>();

  /** How many keys have tasks. */
  get size(): number {
    return this.#last.size;
  }

  run<T>(key: string, task: () => T | Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(task);
    const release = (): void => {
      if (this.#last.get(key) === ended) this.#last.delete(key);
    };
    const ended = result.then(release, release);
    this.#last.set(key, ended);
    return result;
  }
}

/** One mutex that parties, such as namespaces, take in turns: a party's first task waits for at most one task of each other party. */
export class FairMutex {
  readonly #parties = new KeyedMutex();
  readonly #shared = new Mutex();

  run<T>(party: string, task: () => T | Promise<T>): Promise<T> {
    return this.#parties.run(party, () => this.#shared.run(task));
  }
}
