// Keeps what is costly to open, such as an ssh login, for as long as requests follow each other.
import { unlessAborted } from '../../../../lib/bounded-wait.ts';

/** Opens a resource, passes it to `keep`, and closes it when that resolves. `signal` is aborted at the same time. */
export type Open<T> = (keep: (resource: T) => Promise<void>, signal: AbortSignal) => Promise<unknown>;

interface Entry<T> {
  readonly resource: Promise<T>;
  readonly closing: AbortController;
  users: number;
  idleTimer?: NodeJS.Timeout;
}

interface Limits {
  readonly idleMs: number;
  /** How many resources stay open without a user. */
  readonly maxIdle: number;
}

export class IdlePool<T> {
  readonly #limits: Limits;
  readonly #entries = new Map<string, Entry<T>>();

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** Users of the same key share one resource. If `open` fails or ends early, the next user opens it again. */
  async use<R>(key: string, open: Open<T>, signal: AbortSignal, task: (resource: T) => Promise<R>): Promise<R> {
    const entry = this.#entries.get(key) ?? this.#open(key, open);
    clearTimeout(entry.idleTimer);
    entry.users++;
    try {
      return await task(await unlessAborted(entry.resource, signal));
    } finally {
      if (--entry.users === 0) this.#onIdle(key, entry);
    }
  }

  closeAll(): void {
    for (const [key, entry] of this.#entries) this.#close(key, entry);
  }

  #open(key: string, open: Open<T>): Entry<T> {
    const closing = new AbortController();
    const closed = new Promise<void>((resolve) => closing.signal.addEventListener('abort', () => resolve()));
    const resource = new Promise<T>((resolve, reject) => {
      const keep = (opened: T): Promise<void> => {
        resolve(opened);
        return closed;
      };
      void open(keep, closing.signal)
        .finally(() => this.#close(key, entry))
        .catch(reject);
    });
    const entry: Entry<T> = { resource, closing, users: 0 };
    this.#entries.set(key, entry);
    return entry;
  }

  #onIdle(key: string, entry: Entry<T>): void {
    entry.idleTimer = setTimeout(() => this.#close(key, entry), this.#limits.idleMs).unref();

    const idle = [...this.#entries].filter(([, { users }]) => users === 0);
    const oldest = idle.find(([, other]) => other !== entry);
    if (oldest !== undefined && idle.length > this.#limits.maxIdle) this.#close(...oldest);
  }

  #close(key: string, entry: Entry<T>): void {
    clearTimeout(entry.idleTimer);
    if (this.#entries.get(key) === entry) this.#entries.delete(key);
    entry.closing.abort();
  }
}
