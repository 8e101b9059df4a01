import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { storePages } from './store-pages.ts';

t.test("the event loop turns between two pages, so that Node frees the earlier one's buffers", async (t) => {
  const store = new MemoryStore();
  for (let index = 0; index < 40; index++)
    await store.put({ key: Buffer.from(`/a/${index}`), value: Buffer.from('x') });
  let hasTurned = false;
  const seen: boolean[] = [];
  for await (const _page of storePages(store, Buffer.from('/a/'), Buffer.from('/a0'))) {
    seen.push(hasTurned);
    setImmediate(() => {
      hasTurned = true;
    });
  }
  t.same(seen, [false, true]);
});
