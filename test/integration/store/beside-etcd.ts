import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { startDebianEtcd } from '../../harness/debian-etcd.ts';
import type { Teardown } from '../../harness/test-node.ts';

/** Runs Balsa's store and Debian's etcd until the test ends. `tls` is for the store; the test may write to `directory`. */
export async function startBesideEtcd(t: Teardown, tls?: { cert: string; key: string; ca: string }) {
  const directory = mkdtempSync(join(tmpdir(), 'balsa-store-'));
  const etcd = await startDebianEtcd();
  const balsa = await startEmbeddedStore({
    dataDir: join(directory, 'data'),
    nodeName: 'one',
    clientListen: { host: '127.0.0.1', port: 0, tls },
    autoCompaction: 0,
    logger: createLogger('test', 'error'),
  });
  t.teardown(async () => {
    await balsa.stop();
    await etcd.stop();
    rmSync(directory, { recursive: true });
  });
  return { balsa, etcd, directory };
}
