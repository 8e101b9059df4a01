import { unlessAborted } from '../../../../lib/bounded-wait.ts';
import { KeyedMutex } from '../../../../lib/mutex.ts';

const locks = new KeyedMutex();

/** Takes the locks, which all callers must name in the same order. Returns their release. */
export async function lock(keys: readonly string[], signal: AbortSignal): Promise<() => void> {
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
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
