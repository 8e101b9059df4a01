import { Counter, Gauge, type Registry } from 'prom-client';

export interface SampledMetric {
  set(labels: Readonly<Record<string, string>>, value: number): void;
}

/** A metric of one scrape, whose values the kernel or the runtime keeps. A name that ends in `_total` is a counter. */
export function sampledMetric(
  registry: Registry,
  name: string,
  help: string,
  labelNames: readonly string[] = [],
): SampledMetric {
  const configuration = { name, help, labelNames, registers: [registry] };
  if (!name.endsWith('_total')) return new Gauge(configuration);
  const counter = new Counter(configuration);
  return {
    set(labels, value) {
      // A pod and its successor of the same name have the same labels, and their values must not add up.
      counter.remove(labels);
      counter.inc(labels, value);
    },
  };
}
