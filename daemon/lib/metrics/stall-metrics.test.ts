import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { pino } from 'pino';
import { Registry } from 'prom-client';
import t from 'tap';
import { BackgroundWork } from '../background-work.ts';
import { workFor } from '../thread-turns.ts';
import { nextTurn, TimeSlices } from '../time-slices.ts';
import { guarded } from '../uncaught-errors.ts';
import { StallMetrics } from './stall-metrics.ts';

const registry = new Registry();
const stalls = new StallMetrics(registry);
const realNow = performance.now.bind(performance);
let now = 0;
performance.now = () => now;

async function read(name: string) {
  for (let turn = 0; turn < 10; turn++) await nextTurn();
  const { values } = await registry.getSingleMetric(`balsa_event_loop_${name}`)!.get();
  return Object.fromEntries(values.map(({ labels, value }) => [labels['source'] ?? '', value]));
}

t.test('a long turn is counted for the source that took most of it', async (t) => {
  // Later than any real garbage collection.
  now = 6e9;
  workFor('get pods');
  now += 40;
  t.same(await read('stalls_total'), {});
  t.same(await read('longest_stall_seconds'), { '': 0.04 });

  workFor('list pods');
  const slices = new TimeSlices();
  await slices.yield();
  now += 70;
  workFor('get pods');
  now += 30;
  await read('stalls_total');
  await new BackgroundWork().turn('replicaset');
  now += 200;
  await read('stalls_total');
  guarded(pino({ enabled: false }).child({ component: 'history' }), () => (now += 60))();
  await read('stalls_total');
  now += 300;
  stalls.onTimer(now - 300);
  t.same(await read('stall_seconds_max'), { 'list pods': 0.1, replicaset: 0.2, history: 0.06, unknown: 0.3 });

  workFor('list pods');
  now += 400;
  stalls.onTimer(now - 400);
  t.same(await read('stalls_total'), { 'list pods': 2, replicaset: 1, history: 1, unknown: 1 }, 'and only once');
  now += 60_000;
  t.same(await read('longest_stall_seconds'), { '': 0.4 });
  now += 60_000;
  t.same(await read('longest_stall_seconds'), { '': 0 });
});

t.test('a stall that is mostly garbage collection is not blamed on the work that it interrupted', async (t) => {
  setFlagsFromString('--expose-gc');
  const collect: () => void = runInNewContext('gc');
  now = realNow();
  workFor('get secrets');
  for (const until = now + 60; now < until; now = realNow()) collect();
  const counts = await read('stalls_total');
  t.equal(counts['get secrets'], undefined);
  t.equal(counts['gc'], 1);
});
