import { type BackoffLimits, backoffMs } from '../backoff.ts';
import { type Clock, systemClock } from '../clock.ts';

export interface RestartPolicy extends BackoffLimits {
  /** After a run this long, the back-off starts over. Default: a minute. */
  readonly stableMs?: number;
}

/** The pending restart of one process, which comes later with each short run. */
export class RestartTimer {
  readonly #policy: RestartPolicy;
  readonly #clock: Clock;
  #failures = 0;
  #cancel: (() => void) | undefined;

  constructor(policy: RestartPolicy, clock: Clock = systemClock) {
    this.#policy = policy;
    this.#clock = clock;
  }

  /** Since the last reset. */
  get failures(): number {
    return this.#failures;
  }

  /** Replaces a pending restart, and returns the delay. */
  schedule(restart: () => void, ranMs = 0): number {
    this.cancel();
    if (ranMs > (this.#policy.stableMs ?? 60_000)) this.reset();
    const delayMs = backoffMs(this.#failures++, this.#policy);
    this.#cancel = this.#clock.after(delayMs, restart);
    return delayMs;
  }

  reset(): void {
    this.#failures = 0;
  }

  cancel(): void {
    this.#cancel?.();
  }
}
