import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { storeContract } from '../testing/store-contract.ts';
import { startEmbeddedStore } from './embedded.ts';

const logger = createLogger('test', 'warn');

await storeContract(t, async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'balsa-store-'));
  const { store, stop } = await startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, logger });
  return {
    store,
    stop: async () => {
      await stop();
      rmSync(dataDir, { recursive: true });
    },
  };
});
