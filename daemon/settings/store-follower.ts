import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import type { Store, Watcher } from '../store/store.ts';

/** `prefix` ends in a slash. */
export const keysBelow = (prefix: string): { key: Buffer; rangeEnd: Buffer } => ({
  key: Buffer.from(prefix),
  rangeEnd: Buffer.from(`${prefix.slice(0, -1)}0`),
});

/** Writes a key, or without a value deletes it, unless it has changed since `modRevision`; that is 0 for a new key. */
export async function replaceKey(
  store: Store,
  key: Buffer,
  modRevision: number,
  value: Buffer | undefined,
): Promise<boolean> {
  const success = [value === undefined ? { deleteRange: { key } } : { put: { key, value } }];
  return (await store.txn({ compare: [{ key, result: 'equal', target: { modRevision } }], success, failure: [] }))
    .succeeded;
}

export interface StoreFollowerOptions {
  readonly store: Store;
  readonly prefix: string;
  /** Resolves to whether it wants to be called again even if no key changes. */
  readonly sync: () => Promise<boolean>;
  readonly logger: Logger;
}

const pollMs = 5000;
const retryMs = 1000;

/** Calls `sync` whenever a key below a prefix changes, and again while it fails. It has no timer while all is well. */
export class StoreFollower {
  /** The error of the last sync. */
  error: unknown;
  readonly #options: StoreFollowerOptions;
  readonly #rounds = new Mutex();
  #watcher: Watcher | undefined;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(options: StoreFollowerOptions) {
    this.#options = options;
  }

  request(delayMs = 0): void {
    if (this.#isStopped || (delayMs > 0 && this.#timer !== undefined)) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      void this.sync();
    }, delayMs).unref();
  }

  /** Runs one sync. Never rejects. */
  sync(): Promise<void> {
    return this.#rounds.run(async () => {
      if (this.#isStopped) return;
      const { sync, prefix, logger } = this.#options;
      try {
        this.#watcher ??= await this.#watch();
        if (this.#isStopped) this.#watcher.cancel();
        else if (await sync()) this.request(pollMs);
        this.error = undefined;
      } catch (err) {
        if (!this.#isStopped && errorMessage(err) !== errorMessage(this.error))
          logger.warn({ prefix }, `${errorMessage(err)}; will retry`);
        this.error = err;
        this.request(retryMs);
      }
    });
  }

  /** Does not wait for a running sync, which may itself wait for a quorum. */
  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
    this.#watcher?.cancel();
  }

  #watch(): Promise<Watcher> {
    return this.#options.store.watch(keysBelow(this.#options.prefix), {
      onEvents: () => this.request(),
      onCancel: () => {
        this.#watcher = undefined;
        this.request(retryMs);
      },
    });
  }
}
