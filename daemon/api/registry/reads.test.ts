import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { podRow } from '../resources/pod.ts';
import { ReadBarrier } from '../watchcache/read-barrier.ts';
import { storeKey, WatchCaches } from '../watchcache/watch-caches.ts';
import { Reads } from './reads.ts';
import { encodeForStore } from './stored-object.ts';

t.test('a get waits for a cache that is behind only if its own object has changed', async (t) => {
  const store = new MemoryStore();
  const key = (name: string) => storeKey(podRow, `a/${name}`);
  const put = (name: string) =>
    store.put({ key: key(name), value: Buffer.from(encodeForStore(podRow, { metadata: { namespace: 'a', name } })) });
  for (const name of ['same', 'changed', 'deleted']) await put(name);

  const heldBack: (() => void)[] = [];
  const watch = store.watch.bind(store);
  store.watch = (request, handler) =>
    watch(request, {
      onEvents: (events, revision) => heldBack.push(() => handler.onEvents(events, revision)),
      onCancel: handler.onCancel,
    });
  const caches = new WatchCaches(store, [podRow], createLogger('test', 'silent'));
  await caches.start();
  t.teardown(() => caches.stop());
  const reads = new Reads(store, caches, new ReadBarrier(store));

  const { revision } = await put('changed');
  await put('created');
  await store.deleteRange({ key: key('deleted') });
  const answered: string[] = [];
  const [same, changed, created, deleted] = ['same', 'changed', 'created', 'deleted'].map((name) =>
    reads
      .get(podRow, 'a', name)
      .catch((error) => error)
      .finally(() => answered.push(name)),
  );
  t.equal((await same).name, 'same');
  for (let turn = 0; turn < 5; turn++) await nextTurn();
  t.same(answered, ['same']);
  for (const deliver of heldBack) deliver();
  t.equal((await changed).revision, revision);
  t.equal((await created).name, 'created');
  t.equal((await deleted).code, 404);
});
