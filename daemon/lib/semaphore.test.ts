import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { KeyedSemaphore } from './semaphore.ts';

t.test('limits each key by itself, in order, past failures and cancellations', async (t) => {
  const semaphore = new KeyedSemaphore(2);
  const running = new Map<string, (error?: Error) => void>();
  const run = (key: string, name: string, signal?: AbortSignal) =>
    semaphore
      .run(
        key,
        signal,
        () => new Promise((resolve, reject) => running.set(name, (e) => (e ? reject(e) : resolve('ok')))),
      )
      .catch((error) => error.message);
  const cancel = new AbortController();
  const results = [run('a', '1'), run('a', '2'), run('a', '3', cancel.signal), run('a', '4'), run('b', '5')];
  await nextTurn();
  t.same([...running.keys()], ['1', '2', '5']);

  cancel.abort(new Error('cancelled'));
  t.equal(await results[2], 'cancelled');
  t.equal(await run('c', '6', cancel.signal), 'cancelled');
  running.get('1')!(new Error('failed'));
  results.push(run('a', '7'));
  await nextTurn();
  t.same([...running.keys()], ['1', '2', '5', '4']);

  for (const name of ['2', '4', '5', '7']) {
    running.get(name)!();
    await nextTurn();
  }
  t.same(await Promise.all(results), ['failed', 'ok', 'cancelled', 'ok', 'ok', 'ok']);
  void run('a', '8');
  void run('a', '9');
  t.ok(running.has('8') && running.has('9'), 'all places are free again');
});
