import { backoffMs } from './backoff.ts';
import { failureOf } from './components/component.ts';
import { addHealthCheck, LastingFailure } from './components/health-checks.ts';
import { errorMessage } from './errors.ts';
import type { Logger } from './logger.ts';

export interface SyncLoopOptions {
  readonly sync: () => Promise<void>;
  /** Milliseconds from the end of one sync to the start of the next: a burst of changes becomes one sync. */
  readonly minInterval: number;
  /** Milliseconds after which a sync runs though nothing was asked for. */
  readonly maxInterval: number;
  /** The log message for a failed sync. Default: that the kernel's state cannot be synced. */
  readonly failure?: string;
  readonly logger: Logger;
}

const stuckAfterMs = 120_000;
/** A failure is reported until the next sync, so that sync must come soon after an outage. */
const maxRetryMs = 30_000;

/**
 * Runs one sync at a time: soon after a request, many requests in one; after a failure again, with growing delays. Its
 * component is unhealthy while syncs keep failing, or one does not end.
 */
export class SyncLoop {
  readonly #options: SyncLoopOptions;
  readonly #lasting: LastingFailure;
  #timer: NodeJS.Timeout | undefined;
  #dueAt = Number.POSITIVE_INFINITY;
  #running: Promise<void> | undefined;
  #requested = false;
  #lastEnd = Number.NEGATIVE_INFINITY;
  #failures = 0;
  #stopped = false;
  #problem: string | undefined;
  #waiting: (() => void)[] = [];

  constructor(options: SyncLoopOptions) {
    this.#options = options;
    this.#lasting = new LastingFailure(options.logger);
  }

  request(): void {
    this.#requested = true;
    if (this.#running === undefined)
      this.#schedule(Math.max(0, this.#lastEnd + this.#options.minInterval - performance.now()));
  }

  /** Requests a sync, and resolves when one that began after this call has succeeded. */
  completed(): Promise<void> {
    this.request();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** Why the last sync failed, if it did. */
  get problem(): string | undefined {
    return this.#problem;
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    await this.#running;
    this.#lasting.clear();
  }

  #schedule(delay: number): void {
    const dueAt = performance.now() + delay;
    if (this.#stopped || dueAt >= this.#dueAt) return;
    clearTimeout(this.#timer);
    this.#dueAt = dueAt;
    this.#timer = setTimeout(() => {
      this.#dueAt = Number.POSITIVE_INFINITY;
      this.#running = this.#round().finally(() => {
        this.#running = undefined;
        this.#next();
      });
    }, delay);
  }

  async #round(): Promise<void> {
    this.#requested = false;
    const { failure = 'cannot sync kernel state' } = this.#options;
    const waiting = this.#waiting.length;
    const stuckAt = performance.now() + stuckAfterMs;
    const removeCheck = addHealthCheck(this.#options.logger, {
      problem: () => (performance.now() > stuckAt ? `${failure}: an attempt has hung for minutes` : undefined),
    });
    try {
      await this.#options.sync();
      this.#lasting.clear();
      this.#failures = 0;
      this.#problem = undefined;
      for (const resolve of this.#waiting.splice(0, waiting)) resolve();
    } catch (error) {
      this.#failures++;
      this.#problem = `${failure}: ${errorMessage(error)}`;
      this.#lasting.failed(failureOf(failure, error));
      this.#options.logger.error({ err: error, failures: this.#failures }, failure);
    }
    removeCheck();
    this.#lastEnd = performance.now();
  }

  #next(): void {
    const { minInterval, maxInterval } = this.#options;
    const maxMs = Math.min(maxInterval, Math.max(minInterval, maxRetryMs));
    if (this.#failures > 0) this.#schedule(backoffMs(Math.min(this.#failures, 12), { initialMs: minInterval, maxMs }));
    else this.#schedule(this.#requested ? minInterval : maxInterval);
  }
}
