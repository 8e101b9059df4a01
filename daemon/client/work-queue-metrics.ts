import { Counter, Gauge } from 'prom-client';
import { Buckets } from '../lib/metrics/buckets.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { publishHistogram } from '../lib/metrics/read-histogram.ts';

/** The counts of the work queues of one name. Labels are looked up only when the metrics are read. */
export interface QueueMetrics {
  depth: number;
  adds: number;
  retries: number;
  readonly queueDuration: Buckets;
  readonly workDuration: Buckets;
}

const seconds = [1e-8, 1e-7, 1e-6, 1e-5, 1e-4, 1e-3, 1e-2, 0.1, 1, 10];
const byName = new Map<string, QueueMetrics>();

export function queueMetrics(name: string): QueueMetrics {
  return byName.getOrInsertComputed(name, () => ({
    depth: 0,
    adds: 0,
    retries: 0,
    queueDuration: new Buckets(seconds),
    workDuration: new Buckets(seconds),
  }));
}

for (const [Metric, field, name, help] of [
  [Gauge, 'depth', 'workqueue_depth', 'Keys that wait'],
  [Counter, 'adds', 'workqueue_adds_total', 'Keys that have been added'],
  [Counter, 'retries', 'workqueue_retries_total', 'Keys that have been put back for another try'],
] as const) {
  const collect = (): void => {
    metric.reset();
    for (const [queue, counts] of byName) metric.labels(queue).inc(counts[field]);
  };
  const metric: Gauge | Counter = new Metric({ name, help, labelNames: ['name'], registers: [metrics], collect });
}

for (const [field, name, help] of [
  ['queueDuration', 'workqueue_queue_duration_seconds', 'Seconds that a key waits until a worker takes it'],
  ['workDuration', 'workqueue_work_duration_seconds', 'Seconds that a worker spends on a key'],
] as const) {
  publishHistogram(name, help, () =>
    [...byName].flatMap(([queue, counts]) => counts[field].samples(name, { name: queue })),
  );
}
