import { createHistogram, type Histogram } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';
import { mainThreadOverload } from './overload.ts';
import { StallMetrics } from './stall-metrics.ts';

/** Every sample wakes the process, so an idle one takes few. They drift past the polls of each whole second. */
const sampleMs = { busy: 10, idle: 1100 };
/** The share of its time that the event loop works, from which it counts as busy. */
const busyUtilization = 0.25;

const statistics: Readonly<Record<string, (lags: Histogram) => number>> = {
  min: (lags) => lags.min,
  max: (lags) => lags.max,
  mean: (lags) => lags.mean,
  stddev: (lags) => lags.stddev,
  p50: (lags) => lags.percentile(50),
  p90: (lags) => lags.percentile(90),
  p99: (lags) => lags.percentile(99),
};

/** Calls `record` from each of a series of timers, with the time at which the timer was due. */
function sampleEventLoopLag(record: (dueAt: number) => void): void {
  const sample = (ms: number): void => {
    const dueAt = performance.now() + ms;
    const before = performance.eventLoopUtilization();
    setTimeout(() => {
      record(dueAt);
      sample(performance.eventLoopUtilization(before).utilization > busyUtilization ? sampleMs.busy : sampleMs.idle);
    }, ms).unref();
  };
  sample(sampleMs.busy);
}

/** Adds `process_*`, `nodejs_*` and `balsa_event_loop_*`, once. The statistics of the event loop's lag cover the time since the last scrape. */
export function collectProcessMetrics(registry: Registry): void {
  if (registry.getSingleMetric('process_cpu_seconds_total') !== undefined) return;
  // prom-client's own sampler has a fixed rate and cannot be turned off. Its gauges are replaced below.
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: 2 ** 31 - 1 });
  const lags = createHistogram({ figures: 2 });
  const stalls = new StallMetrics(registry);
  sampleEventLoopLag((dueAt) => {
    lags.record(Math.max(1, Math.round((performance.now() - dueAt) * 1000)));
    stalls.onTimer(dueAt);
    mainThreadOverload.record(performance.now() - dueAt, performance.now());
  });
  const gauges = Object.entries(statistics).map(([statistic, read], index) => {
    const name = `nodejs_eventloop_lag_${statistic}_seconds`;
    registry.removeSingleMetric(name);
    const help = `The ${statistic} of the event loop's lag since the last scrape.`;
    const gauge: Gauge = new Gauge({ name, help, registers: [registry], ...(index === 0 ? { collect } : {}) });
    return { gauge, read };
  });
  function collect(): void {
    if (lags.count === 0) return;
    for (const { gauge, read } of gauges) gauge.set(read(lags) / 1e6);
    lags.reset();
  }
}
