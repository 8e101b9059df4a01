// Loops, informers and supervisors add these checks to `logger.owner`, so their component needs no `health` for them.

import type { Logger } from '../logger.ts';
import type { Report } from './component.ts';
import type { HealthCheck } from './owner.ts';

/** Adds a check to the logger's component, if it has one, until that stops or the returned function is called. */
export function addHealthCheck(logger: Logger, check: HealthCheck): () => void {
  const checks = logger.owner?.healthChecks.add(check);
  return () => void checks?.delete(check);
}

export const warnOf = (logger: Logger, warning: string): (() => void) =>
  addHealthCheck(logger, { warning: () => warning });

/** Makes the logger's component unhealthy once an operation that is retried has kept failing for `afterMs`. */
export class LastingFailure {
  readonly #logger: Logger;
  readonly #afterMs: number;
  #firstAt: number | undefined;
  #remove: (() => void) | undefined;

  constructor(logger: Logger, afterMs = 5000) {
    this.#logger = logger;
    this.#afterMs = afterMs;
  }

  failed(problem: Report, now: number = performance.now()): void {
    this.#firstAt ??= now;
    const isLasting = now - this.#firstAt >= this.#afterMs;
    this.#remove?.();
    this.#remove = addHealthCheck(this.#logger, {
      failure: () => problem,
      problem: () => (isLasting ? problem : undefined),
    });
  }

  /** The operation has succeeded, or is no longer wanted. */
  clear(): void {
    this.#remove?.();
    this.#remove = undefined;
    this.#firstAt = undefined;
  }
}
