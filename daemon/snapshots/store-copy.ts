import { cpSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import type { Logger } from '../lib/logger.ts';
import { pollUntil } from '../lib/retry.ts';
import { type RunningStore, startEmbeddedStore } from '../store/embedded/embedded.ts';
import { commitWholeLog } from '../store/snapshot/restore.ts';

/** Opens a copy of the store, cut off from the other members, with everything applied that its log holds. */
export async function withStoreCopy<T>(
  config: Config,
  copy: string,
  logger: Logger,
  use: (running: RunningStore) => Promise<T>,
): Promise<T> {
  cpSync(realpathSync(join(config.dataDir, 'store')), copy, { recursive: true, dereference: true });
  const lastIndex = await commitWholeLog(copy);
  let failure: Error | undefined;
  const running = await startEmbeddedStore({
    dataDir: copy,
    nodeName: config.nodeName,
    autoCompaction: 0,
    logger,
    onFatal(error) {
      failure = error;
    },
  });
  try {
    const isApplied = async (): Promise<boolean> => (await running.store.status()).raftAppliedIndex >= lastIndex;
    await pollUntil(() => failure !== undefined || isApplied(), { intervalMs: 50 });
    if (failure !== undefined) throw failure;
    return await use(running);
  } finally {
    await running.stop();
  }
}
