import { join } from 'node:path';
import type { Test } from 'tap';
import { createLogger } from '../../../daemon/lib/logger.ts';
import { temporaryDirectory } from '../../../daemon/lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../../../daemon/store/embedded/embedded.ts';
import { startDebianEtcd } from '../../harness/debian-etcd.ts';

/** Runs Balsa's store and Debian's etcd until the test ends. `tls` is for the store; the test may write to `directory`. */
export async function startBesideEtcd(t: Test, tls?: { cert: string; key: string; ca: string }) {
  const directory = temporaryDirectory(t);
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
  });
  return { balsa, etcd, directory };
}
