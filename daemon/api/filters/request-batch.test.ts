import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import { backgroundWork } from '../../lib/background-work.ts';
import { joinRequestBatch } from './request-batch.ts';

const upTo = (count: number) => Array.from({ length: count }, (_, index) => index);

t.test('all requests begin in one turn, and a batch is flushed before the next begins', async (t) => {
  let begun = 0;
  const flushedAt = new Set();
  const requests = upTo(40).map(async () => {
    await joinRequestBatch();
    begun++;
    for (const step of upTo(5)) await step;
    afterMicrotasks(() => flushedAt.add(begun));
  });
  await nextTurn();
  t.same([...flushedAt], [16, 32, 40]);
  await Promise.all(requests);
});

t.test('beside busy controllers, a burst is spread over turns and keeps its order', async (t) => {
  const begun: number[] = [];
  const requests = upTo(72).map((index) => joinRequestBatch().then(() => begun.push(index)));
  const totals = [];
  while (begun.length < requests.length) {
    void backgroundWork.turn('controller');
    await nextTurn();
    totals.push(begun.length);
  }
  t.same(totals, [12, 22, 30, 38, 46, 54, 62, 70, 72]);
  t.same(begun, upTo(72));
});
