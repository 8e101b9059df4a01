import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { startEmbeddedStore } from '../embedded/embedded.ts';
import type { EmbeddedStore } from '../embedded/embedded-store.ts';
import { AuthGate } from './auth-gate.ts';
import { LockQueue } from './lock-queue.ts';

t.test('who has gone before its turn came leaves nothing behind', async (t) => {
  const running = await startEmbeddedStore({
    dataDir: t.testdir(),
    nodeName: 'one',
    autoCompaction: 0,
    logger: createLogger('test', 'silent'),
  });
  t.teardown(() => running.stop());
  const store = running.store as EmbeddedStore;
  const gone = new AbortController();
  const caller = { headers: {}, commonName: undefined, gone: gone.signal };
  const queue = new LockQueue(store, new AuthGate(store), caller, Buffer.from('lock'));
  const first = await queue.enter((await store.leaseGrant(60)).id, Buffer.alloc(0));
  await queue.turn(first);
  const second = await queue.enter((await store.leaseGrant(60)).id, Buffer.alloc(0));
  const { watchers } = store.native.stats();
  gone.abort();
  await t.rejects(queue.turn(second), { name: 'AbortError' });
  t.equal(store.native.stats().watchers, watchers, 'nobody watches for it');
  t.equal(await queue.isIn(second), false, 'its key is gone');
  t.equal(await queue.isIn(first), true);
});
