import { mock } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { createLogger, withOwner } from './logger.ts';
import { every, repeat, startPeriodicCheck } from './periodic.ts';
import { until } from './testing/eventually.ts';

t.test('runs do not overlap, and a stop waits for the last', async (t) => {
  const ends = [];
  let ticks = 0;
  const slow = every(1, {}, () => new Promise((resolve) => ends.push(resolve)));
  const fast = every(1, {}, () => ticks++);
  t.teardown(fast.stop);
  await until(() => ticks > 5);
  const stopped = slow.stop();
  t.equal(await Promise.race([stopped, nextTurn('waits')]), 'waits');
  ends[0]();
  await stopped;
  ticks = 0;
  await until(() => ticks > 5);
  t.equal(ends.length, 1);
});

t.test('a check that rejects is reported, and runs again', async (t) => {
  const errors = [];
  const logger = withOwner(createLogger('test', 'silent'), { onUncaught: ({ err }) => errors.push(err) });
  t.teardown(startPeriodicCheck(1, logger, () => Promise.reject('broken')).stop);
  await until(() => errors.length > 1);
  t.same(errors.slice(0, 2), ['broken', 'broken']);
});

t.test("an interval beyond the range of Node's timers is kept", async (t) => {
  const dayMs = 86_400_000;
  mock.timers.enable({ apis: ['setInterval'] });
  t.teardown(() => mock.timers.reset());
  const days = [];
  let day = 1;
  every(30 * dayMs, {}, () => days.push(day));
  for (; day <= 70; day++) mock.timers.tick(dayMs);
  t.same(days, [30, 60]);
});

t.test('aligned tasks run in the same moments, whenever they began', async (t) => {
  let now = 0;
  const timers = new Set<{ run(): void; dueAt: number }>();
  mock.method(globalThis, 'setInterval', (run: () => void, ms: number) => {
    const timer = { run, dueAt: now + ms, unref() {} };
    timers.add(timer);
    return timer;
  });
  mock.method(globalThis, 'clearInterval', (timer) => timers.delete(timer));
  mock.method(performance, 'now', () => now);
  t.teardown(() => mock.reset());
  const runs = { sync: [], async: [] };
  const advanceTo = async (time: number): Promise<void> => {
    while (now < time) {
      now += 100;
      for (const { run, dueAt } of [...timers]) if (dueAt <= now) run();
      await nextTurn();
    }
  };
  await advanceTo(300);
  const first = every(1000, { isAligned: true }, () => runs.sync.push(now));
  await advanceTo(800);
  every(2000, { isAligned: true }, async () => runs.async.push(now));
  await advanceTo(3000);
  await first.stop();
  await advanceTo(7000);
  t.same(runs, { sync: [1000, 2000, 3000], async: [3000, 5000, 7000] });
});

t.test('repeat ends with its signal, or with the first failure', async (t) => {
  const abort = new AbortController();
  let steps = 0;
  await repeat(1, abort.signal, () => (++steps === 3 ? abort.abort() : undefined));
  const failing = () => (++steps === 6 ? Promise.reject(new Error('broken')) : undefined);
  await t.rejects(repeat(1, new AbortController().signal, failing), /broken/);
  t.equal(steps, 6);
});
