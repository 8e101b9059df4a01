// Ways to stop waiting for work that may hang.
import type { Clock } from './clock.ts';

interface TimerOptions {
  /** Whether the timer keeps the process alive. Default: yes. */
  readonly ref?: boolean;
  /** Replaces Node's timers. A clock's timer never keeps the process alive. */
  readonly clock?: Clock;
}

/** Returns the function that cancels the timer. */
function startTimer(ms: number, { ref = true, clock }: TimerOptions, callback: () => void): () => void {
  if (clock !== undefined) return clock.after(ms, callback);
  const timer = setTimeout(callback, ms);
  if (!ref) timer.unref();
  return () => clearTimeout(timer);
}

/** Settles like `promise`, unless the signal is aborted first. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Settles like `promise`, or resolves to undefined after `ms`. The work behind the promise goes on. */
export function within<T>(ms: number, promise: Promise<T>, options: TimerOptions = {}): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const cancel = startTimer(ms, options, () => resolve(undefined));
    promise.then(resolve, reject).finally(cancel);
  });
}

/** Whether `promise` is fulfilled within `ms`. Rejects if it does within that time. */
export async function endsWithin(ms: number, promise: Promise<unknown>, options?: TimerOptions): Promise<boolean> {
  const ended = promise.then(() => true);
  return (await within(ms, ended, options)) ?? false;
}

/** Resolves after `ms`, or as soon as `signal` is aborted. Unlike Node's own sleep, it never rejects. */
export function sleepUnlessAborted(
  ms: number,
  signal: AbortSignal | undefined,
  options: TimerOptions = {},
): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const done = (): void => {
      cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const cancel = startTimer(ms, options, done);
    signal?.addEventListener('abort', done);
  });
}

/** Aborts with `signal`, or after `ms`. The reason then says how long that was. */
export function withTimeout(signal: AbortSignal, ms: number): AbortSignal {
  const timeout = new AbortController();
  setTimeout(() => timeout.abort(new Error(`timed out after ${ms / 1000} s`)), ms).unref();
  return AbortSignal.any([signal, timeout.signal]);
}
