import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { pacedWakeUps } from './paced-wake-ups.ts';

t.test('wake-ups in a row give the event loop its turn, and the last is not lost', async (t) => {
  let now = 0;
  mock.method(performance, 'now', () => now);
  let delivered = 0;
  const wake = pacedWakeUps(() => {
    delivered++;
    now += 5;
  });
  for (let call = 0; call < 3; call++) wake();
  t.equal(delivered, 2);
  await nextTurn();
  t.equal(delivered, 3);
  await nextTurn();
  t.equal(delivered, 3);
});
