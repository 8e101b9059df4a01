import { setTimeout } from 'node:timers/promises';
import { Registry } from 'prom-client';
import t from 'tap';
import { collectProcessMetrics } from './process-metrics.ts';

t.test('a stall of the event loop shows in its lag', async (t) => {
  const registry = new Registry();
  collectProcessMetrics(registry);
  collectProcessMetrics(registry);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
  await setTimeout(1);
  // The gauge of the current lag waits for an immediate that does not keep the process alive.
  const alive = setInterval(() => {}, 10);
  const text = await registry.metrics().finally(() => clearInterval(alive));
  t.ok(Number(/^nodejs_eventloop_lag_p99_seconds (.*)$/m.exec(text)?.[1]) > 0.15);
  t.match(text, /^process_cpu_seconds_total /m);
});
