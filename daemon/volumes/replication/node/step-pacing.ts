import { backoffMs } from '../../../lib/backoff.ts';

const freeAttempts = 2;
const backoff = { initialMs: 500, maxMs: 15_000 };
const forgetAfterMs = 30_000;

/**
 * Slows down a step that is needed again and again, because it fails or does not last. Each kind of step has its own
 * pace, so one that keeps failing never delays a failover.
 */
export class StepPacing {
  readonly #attempts = new Map<string, { readonly count: number; readonly at: number }>();
  readonly #now: () => number;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Returns 0 and counts an attempt, or else returns how many milliseconds the step must wait. */
  attempt(step: string): number {
    const [last, now] = [this.#attempts.get(step), this.#now()];
    const { count, at } = last !== undefined && now - last.at < forgetAfterMs ? last : { count: 0, at: now };
    const waitMs = count < freeAttempts ? 0 : at + backoffMs(count - freeAttempts, backoff) - now;
    if (waitMs > 0) return waitMs;

    this.#attempts.set(step, { count: count + 1, at: now });
    return 0;
  }

  forget(step: string): void {
    this.#attempts.delete(step);
  }
}
