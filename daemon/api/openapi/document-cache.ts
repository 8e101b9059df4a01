import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { KeyedMutex } from '../../lib/mutex.ts';

const keptMs = 60_000;

/** The bodies of OpenAPI documents. All are evicted a minute after the last request, so an idle daemon holds none. */
export class DocumentCache {
  readonly #bodies = new BoundedCache<{ readonly hash: string; readonly body: Buffer }>(cacheBytes.large);
  readonly #making = new KeyedMutex();
  readonly #clock: Clock;
  #cancelEviction: (() => void) | undefined;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
  }

  /** Returns the body of `key` that has this hash. Callers that come while it is made wait for it. */
  get(key: string, hash: string, make: () => Promise<Buffer>): Promise<Buffer> {
    return this.#making.run(key, async () => {
      const kept = this.#bodies.get(key);
      const body = kept?.hash === hash ? kept.body : await make();
      this.#bodies.set(key, { hash, body }, body.length);
      this.#cancelEviction?.();
      this.#cancelEviction = this.#clock.after(keptMs, () => this.#bodies.clear());
      return body;
    });
  }
}
