import { formatDuration } from '../../../apimachinery/duration.ts';
import { type BackoffLimits, backoffMs } from '../../../lib/backoff.ts';
import type { Clock } from '../../../lib/clock.ts';

export interface TaskLimits {
  readonly timeoutMs: number;
  readonly retry: BackoffLimits;
}

/**
 * Runs one kind of work on the repository in the background. Runs never overlap, and after a failure the next run must
 * wait for a back-off.
 */
export class Task {
  readonly #limits: TaskLimits;
  readonly #clock: Clock;
  readonly #onEnd: () => void;
  #run: { readonly ending: AbortController; readonly ended: Promise<void>; readonly startedAt: number } | undefined;
  #isStopped = false;
  #failures = 0;
  #retryAt = Number.NEGATIVE_INFINITY;

  constructor(limits: TaskLimits, clock: Clock, onEnd: () => void) {
    this.#limits = limits;
    this.#clock = clock;
    this.#onEnd = onEnd;
  }

  get isRunning(): boolean {
    return this.#run !== undefined;
  }

  get runningMs(): number {
    return this.#run === undefined ? 0 : this.#clock.elapsed() - this.#run.startedAt;
  }

  /** The remaining time of the pause after a failure. */
  get pauseMs(): number {
    return Math.max(0, this.#retryAt - this.#clock.elapsed());
  }

  get canStart(): boolean {
    return !this.isRunning && this.pauseMs === 0 && !this.#isStopped;
  }

  /** `onFailure` must not reject. It gets the number of failures in a row, and is not called for a run that `stop` ends. */
  start(
    work: (signal: AbortSignal) => Promise<void>,
    onFailure: (error: unknown, failures: number) => Promise<void>,
  ): void {
    if (!this.canStart) return;
    const { timeoutMs, retry } = this.#limits;
    const ending = new AbortController();
    const cancelTimeout = this.#clock.after(timeoutMs, () =>
      ending.abort(new Error(`restic has not finished within ${formatDuration(timeoutMs)}`)),
    );
    const run = async (): Promise<void> => {
      try {
        await work(ending.signal);
        this.#failures = 0;
      } catch (error) {
        this.#retryAt = this.#clock.elapsed() + backoffMs(this.#failures++, retry);
        if (!this.#isStopped) await onFailure(ending.signal.aborted ? ending.signal.reason : error, this.#failures);
      }
    };
    const ended = run().finally(() => {
      cancelTimeout();
      this.#run = undefined;
      this.#onEnd();
    });
    this.#run = { ending, ended, startedAt: this.#clock.elapsed() };
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#run?.ending.abort();
    await this.#run?.ended;
  }
}
