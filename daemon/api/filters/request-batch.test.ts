import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import { backgroundWork } from '../../lib/background-work.ts';
import { joinRequestBatch } from './request-batch.ts';

let now = 0;
mock.method(performance, 'now', () => now);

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

t.test(
  'beside busy controllers, a long backlog gets larger turns, never begins all at once, and keeps its order',
  async (t) => {
    const begun: number[] = [];
    const requests = upTo(160).map((index) => joinRequestBatch().then(() => begun.push(index)));
    const totals = [];
    while (begun.length < requests.length) {
      void backgroundWork.turn('controller');
      await nextTurn();
      totals.push(begun.length);
      now += 25;
    }
    t.same(totals, [64, 128, 136, 144, 152, 160]);
    t.same(begun, upTo(160));
  },
);

t.test('fewer requests begin in a turn while they are slow', async (t) => {
  let begun = 0;
  let requestMs = 2;
  const requests = upTo(48).map(async () => {
    await joinRequestBatch();
    begun++;
    now += requestMs;
  });
  const counts = [];
  while (begun < requests.length) {
    const before = begun;
    if (counts.length === 7) requestMs = 0.25;
    void backgroundWork.turn('controller');
    await nextTurn();
    counts.push(begun - before);
    now += 20;
  }
  t.same(counts, [8, 2, 2, 2, 2, 2, 2, 2, 8, 8, 8, 2]);
});

t.test('a turn ends after the batch that overruns it, as when V8 begins to mark the heap', async (t) => {
  let begun = 0;
  const requests = upTo(200).map(async () => {
    await joinRequestBatch();
    begun++;
    now += 5;
  });
  await nextTurn();
  t.equal(begun, 16);
  await Promise.all(requests);
});
