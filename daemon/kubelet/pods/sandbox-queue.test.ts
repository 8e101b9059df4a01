import { setImmediate as settled } from 'node:timers/promises';
import t from 'tap';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { createSandboxQueue } from './sandbox-queue.ts';

t.test('a slot passes on when its sandbox is created, fails or hangs', async (t) => {
  const clock = new ManualClock();
  const queue = createSandboxQueue(clock, 1);
  const started = new Map<string, { resolve(id: string): void; reject(error: Error): void }>();
  const add = (name: string, { signal } = new AbortController()): Promise<unknown> =>
    queue(signal, () => new Promise((resolve, reject) => started.set(name, { resolve, reject }))).catch(String);
  const names = (): Promise<string> => settled().then(() => [...started.keys()].join(' '));
  const deletion = new AbortController();
  const results = [add('quick'), add('deleted', deletion), add('broken'), add('hung'), add('last')];

  deletion.abort('deleted');
  t.equal(await names(), 'quick');
  started.get('quick')?.resolve('first');
  t.equal(await names(), 'quick broken');
  started.get('broken')?.reject(new Error('no address'));
  t.equal(await names(), 'quick broken hung');
  clock.advance(1000);
  t.equal(await names(), 'quick broken hung last');
  started.get('last')?.resolve('second');
  started.get('hung')?.reject(new Error('late'));
  t.same(await Promise.all(results), ['first', 'deleted', 'Error: no address', 'Error: late', 'second']);
  t.equal(clock.pending, 0);
});
