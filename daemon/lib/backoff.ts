export interface BackoffLimits {
  /** The first delay. */
  readonly initialMs: number;
  readonly maxMs: number;
}

/** Exponential backoff: `initialMs` when `failures` is 0, doubled for each failure, and never more than `maxMs`. */
export function backoffMs(failures: number, { initialMs, maxMs }: BackoffLimits): number {
  return Math.min(initialMs * 2 ** failures, maxMs);
}
