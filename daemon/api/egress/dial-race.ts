import type { Duplex } from 'node:stream';

export type Attempt = (signal: AbortSignal) => Promise<Duplex>;

/** The delay between connection attempts, as in Happy Eyeballs (RFC 8305). */
const staggerMs = 250;
/** As Go's default dialer. */
const dialTimeoutMs = 30_000;

/** Tries several ways to one destination, each when the one before has failed or is slow. The first connection wins. */
export class DialRace {
  readonly #outcome = Promise.withResolvers<Duplex>();
  /** Rejects with the last error once every attempt has failed. */
  readonly winner = this.#outcome.promise;
  readonly #queue: Attempt[];
  readonly #over = new AbortController();
  #inFlight = 0;
  #stagger: NodeJS.Timeout | undefined;

  constructor(attempts: readonly Attempt[], signal: AbortSignal | undefined) {
    this.#queue = [...attempts];
    const expire = (): void => this.fail(Object.assign(new Error('i/o timeout'), { code: 'ETIMEDOUT' }));
    const deadline = setTimeout(expire, dialTimeoutMs).unref();
    const cancel = (): void => this.fail(signal?.reason);
    signal?.addEventListener('abort', cancel);
    this.#over.signal.addEventListener('abort', () => {
      clearTimeout(deadline);
      clearTimeout(this.#stagger);
      signal?.removeEventListener('abort', cancel);
    });
    this.#startNext();
  }

  /** Starts one more attempt now. */
  add(attempt: Attempt): void {
    this.#queue.unshift(attempt);
    this.#startNext();
  }

  /** Ends all attempts. */
  fail(error: unknown): void {
    this.#outcome.reject(error);
    this.#over.abort();
  }

  #startNext(): void {
    const { signal } = this.#over;
    const attempt = this.#queue.shift();
    clearTimeout(this.#stagger);
    if (attempt === undefined || signal.aborted) return;
    this.#inFlight++;
    this.#stagger = setTimeout(() => this.#startNext(), staggerMs);
    attempt(signal).then(
      (socket) => {
        if (signal.aborted) socket.destroy();
        this.#outcome.resolve(socket);
        this.#over.abort();
      },
      (error: unknown) => {
        if (--this.#inFlight + this.#queue.length === 0) this.fail(error);
        else this.#startNext();
      },
    );
  }
}
