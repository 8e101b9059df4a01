import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { runQueue } from './queue.ts';

t.test('a job starts when those that run leave cores free', async (t) => {
  const cores = { a: 1, b: 1, c: 0.25, d: 0.25, e: 1 };
  const running = new Map();
  const run = (job) => new Promise((resolve) => running.set(job, resolve));
  const runningAfterEndOf = async (job) => {
    running.get(job)();
    running.delete(job);
    await setImmediate();
    return [...running.keys()].join('');
  };

  const queue = runQueue(Object.keys(cores), 1.5, (job) => cores[job], run);
  t.strictSame([...running.keys()], ['a', 'b']);
  t.equal(await runningAfterEndOf('a'), 'bcd');
  t.equal(await runningAfterEndOf('c'), 'bde');
  for (const end of running.values()) end();
  await queue;
});
