import { setImmediate as settled } from 'node:timers/promises';
import t from 'tap';
import { ManualClock } from '../lib/testing/manual-clock.ts';
import { listAndWatch } from './list-and-watch.ts';

t.test('a server whose every list has expired is listed again at once, then with a backoff', async (t) => {
  const clock = new ManualClock();
  const stopped = new AbortController();
  const listedAt: number[] = [];
  const began = clock.elapsed();
  const done = listAndWatch({
    async list() {
      if (listedAt.push(clock.elapsed() - began) > 10) stopped.abort();
      return '1';
    },
    async *watch() {
      yield { type: 'ERROR', object: { code: 410 } };
    },
    onSet() {},
    onDelete() {},
    onError(error) {
      throw error;
    },
    backoff: { initialMs: 100, maxMs: 400 },
    clock,
    signal: stopped.signal,
  });
  for (let step = 0; step < 12; step++) {
    await settled();
    clock.advance(100);
  }
  stopped.abort();
  await done;
  t.same(listedAt, [0, 0, 200, 600, 1000]);
  t.equal(clock.pending, 0);
});
