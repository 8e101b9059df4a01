import t from 'tap';
import { until } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../memory-store.ts';
import { watchWithExactProgress } from './exact-progress.ts';

t.test('a change outside the range is progress, and none is reported ahead of an event', async (t) => {
  const store = new MemoryStore();
  const told: string[] = [];
  const watcher = await watchWithExactProgress(store)(
    { key: Buffer.from('b'), rangeEnd: Buffer.from('c') },
    {
      onEvents: (events, revision) => told.push(`${events.map(({ kv }) => kv.key)} ${revision}`),
      onProgress: (revision) => told.push(`progress ${revision}`),
      onCancel() {},
    },
  );
  for (const [index, key] of ['a', 'b1', 'c'].entries()) {
    await store.put({ key: Buffer.from(key), value: Buffer.of() });
    watcher.requestProgress();
    await until(() => told.length > index);
  }
  t.same(told, ['progress 2', 'b1 3', 'progress 4']);
  watcher.cancel();
});
