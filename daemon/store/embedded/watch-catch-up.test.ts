import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from './embedded.ts';

t.test('a watcher that catches up on deletions gets their previous values a few at a time', async (t) => {
  const dataDir = temporaryDirectory(t);
  const logger = createLogger('test', 'silent');
  const { store, stop } = await startEmbeddedStore({ dataDir, nodeName: 'one', autoCompaction: 0, logger });
  t.teardown(() => stop());
  const keys = Array.from({ length: 30 }, (_, index) => Buffer.from(`/a/${index}`));
  for (const key of keys) await store.put({ key, value: Buffer.alloc(400_000) });
  const startRevision = (await store.status()).revision + 1;
  for (const key of keys) await store.deleteRange({ key });

  const batches: string[][] = [];
  await store.watch(
    { key: Buffer.from('/a/'), rangeEnd: Buffer.from('/a0'), startRevision, prevKv: true },
    {
      onEvents: (events) => batches.push(events.map(({ prevKv }) => String(prevKv?.key))),
      onProgress() {},
      onCancel() {},
    },
  );
  await eventually('all deletions', () => batches.flat().length >= keys.length);
  t.same(batches.flat(), keys.map(String));
  t.ok(Math.max(...batches.map(({ length }) => length)) <= 6);
});
