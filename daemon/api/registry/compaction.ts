import { failureOf } from '../../lib/components/component.ts';
import { LastingFailure } from '../../lib/components/health-checks.ts';
import type { Logger } from '../../lib/logger.ts';
import { every } from '../../lib/periodic.ts';
import { type Store, StoreError } from '../../store/store.ts';

const compactEveryMs = 5 * 60_000;

/** An administrator, or etcd itself, may have compacted further. */
function unlessCompacted(error: unknown): void {
  if (!(error instanceof StoreError && error.code === 'compacted')) throw error;
}

/** Forgets what is older than one to two intervals, as kube-apiserver does: long lists and watches have that long. */
export function compactRegularly(store: Store, logger: Logger): () => void {
  let previous = 0;
  const failure = new LastingFailure(logger);
  const timer = every(compactEveryMs, { logger }, async () => {
    try {
      const { revision } = await store.status();
      if (previous > 0 && store.isLeader()) await store.compact(previous).catch(unlessCompacted);
      previous = revision;
      failure.clear();
    } catch (error) {
      logger.warn({ err: error }, 'cannot compact the store');
      failure.failed(failureOf('cannot compact the store', error));
    }
  });
  return () => void timer.stop();
}
