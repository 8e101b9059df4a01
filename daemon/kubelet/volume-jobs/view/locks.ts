import { setTimeout as sleep } from 'node:timers/promises';
import { KeyedMutex } from '../../../lib/mutex.ts';

const locks = new KeyedMutex();

/** Settles like `promise`, unless the signal is aborted first. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    promise.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
  });
}

/** Undefined if the promise takes longer. */
export const within = <T>(ms: number, promise: Promise<T>): Promise<T | undefined> =>
  Promise.race([promise, sleep(ms, undefined, { ref: false })]);

/** Takes the locks, which all callers must name in the same order. Returns their release. */
export async function lock(keys: readonly string[], signal: AbortSignal): Promise<() => void> {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const take = (key: string): Promise<void> =>
    new Promise((resolve) => {
      void locks.run(key, () => {
        resolve();
        return released;
      });
    });
  try {
    for (const key of keys) await unlessAborted(take(key), signal);
    return release;
  } catch (error) {
    release();
    throw error;
  }
}
