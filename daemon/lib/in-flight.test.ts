import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { InFlight } from './in-flight.ts';

t.test('gives back what was put in, once', async (t) => {
  const requests = new InFlight<string, number>();
  requests.set('a', 1);
  requests.set('b', 2);
  requests.set('a', 3);
  t.equal(requests.size, 2);
  t.equal(requests.get('a'), 3);
  t.equal(requests.take('a'), 3);
  t.equal(requests.take('a'), undefined);
  t.equal(requests.get('a'), undefined);
  t.equal(requests.size, 1);
});

t.test('gives out the oldest that are due', async (t) => {
  const requests = new InFlight<number, number>();
  for (const at of [1, 2, 3, 4]) requests.set(at, at);
  t.same([...requests.takeWhile((at) => at < 3)], [1, 2]);
  t.same([...requests.takeWhile(() => true)], [3, 4]);
  t.equal(requests.size, 0);
});

t.test('what is done is forgotten without a collection of the whole heap', async (t) => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as (options?: { type: 'minor' }) => void;
  const requests = new InFlight<number, Buffer>();
  const inFlight = 40;
  requests.set(0, Buffer.alloc(0));
  // Its table is an old one from here on, and so is each that follows it.
  collect();
  const before = process.memoryUsage().arrayBuffers;
  for (let n = 1; n < 5000; n++) {
    requests.set(n, Buffer.allocUnsafeSlow(10_000));
    requests.take(n - inFlight);
    if (n % 500 === 0) for (let i = 0; i < 3; i++) collect({ type: 'minor' });
  }
  t.ok(process.memoryUsage().arrayBuffers - before < 1e7, 'of 50 MB');
});
