import type { Histogram, Registry } from 'prom-client';
import { metrics } from './metrics.ts';

type Samples = Awaited<ReturnType<Histogram['get']>>['values'];

/** Registers a histogram of what `read` returns when someone asks for it. */
export function publishHistogram(
  name: string,
  help: string,
  read: () => Samples | Promise<Samples>,
  registry: Registry = metrics,
): void {
  const about = { name, help, type: 'histogram', aggregator: 'sum' };
  const metric = { ...about, get: async () => ({ ...about, values: await read() }) };
  // A registry wants no more of a metric than this.
  registry.registerMetric(metric as unknown as Histogram);
}
