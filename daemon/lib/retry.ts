// Repeats an attempt until it succeeds or a condition holds. The first attempt begins at once, and no pause follows the last.
import { setTimeout as delay } from 'node:timers/promises';

interface Schedule {
  /** The pause after an attempt. A function gets the attempt's index, which starts at 0. */
  readonly intervalMs: number | ((index: number) => number);
  /** An attempt that ends after this time is the last. No attempt is interrupted. Default: no limit. */
  readonly timeoutMs?: number;
  /** Includes the first attempt. Default: no limit. */
  readonly maxAttempts?: number;
  /** Ends a pause with an AbortError. */
  readonly signal?: AbortSignal;
  /** Whether a pause keeps the process alive. Default: yes. */
  readonly ref?: boolean;
  /** Replaces Node's timer for the pauses. If it is set, `signal` and `ref` have no effect. */
  readonly sleep?: (ms: number) => Promise<unknown>;
}

interface PollOptions<T> extends Schedule {
  /** Default: the value is truthy. */
  readonly isDone?: (value: T) => boolean;
  /** Runs before each pause. Its error ends the polling. */
  readonly onPending?: (value: T, index: number) => unknown;
}

interface RetryOptions extends Schedule {
  /** Default: every error is retried. */
  readonly isRetryable?: (error: unknown) => boolean;
  /** Runs before each pause. Its error ends the retries. */
  readonly onRetry?: (error: unknown, index: number) => unknown;
}

/** Calls `read` until its value is done or a limit is reached, and returns the last value in both cases. Rejects if `read` does. */
export async function pollUntil<T>(read: (index: number) => T | Promise<T>, options: PollOptions<T>): Promise<T> {
  const { intervalMs, timeoutMs = Infinity, maxAttempts = Infinity, isDone = Boolean, onPending } = options;
  const { signal, ref, sleep = (ms: number) => delay(ms, undefined, { signal, ref }) } = options;
  const deadline = performance.now() + timeoutMs;
  for (let index = 0; ; index++) {
    const value = await read(index);
    if (isDone(value) || index + 1 >= maxAttempts || performance.now() >= deadline) return value;
    await onPending?.(value, index);
    await sleep(typeof intervalMs === 'number' ? intervalMs : intervalMs(index));
  }
}

/** Calls `attempt` until it succeeds. Rejects with its error if that is not retryable, or if a limit is reached. */
export async function retry<T>(attempt: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { isRetryable = () => true, onRetry, ...schedule } = options;
  let lastError: unknown;
  const tryOnce = async (): Promise<{ value: T } | undefined> => {
    try {
      return { value: await attempt() };
    } catch (error) {
      if (!isRetryable(error)) throw error;
      lastError = error;
      return undefined;
    }
  };
  const success = await pollUntil(tryOnce, { ...schedule, onPending: (_, index) => onRetry?.(lastError, index) });
  if (success === undefined) throw lastError;
  return success.value;
}
