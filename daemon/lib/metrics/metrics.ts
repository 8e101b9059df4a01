import { Registry } from 'prom-client';

/** The metrics of the API, the store, the scheduler and the controllers, served at the API's `/metrics`. Names are those Kubernetes and etcd dashboards already use. */
export const metrics: Registry = new Registry();

const processMetricNames = [
  'process_cpu_seconds_total',
  'process_resident_memory_bytes',
  'process_start_time_seconds',
  'process_open_fds',
];

/** Returns the few metrics of the whole daemon that every component's port shows, as text. */
export async function processMetricsText(): Promise<string> {
  const known = processMetricNames.filter((name) => metrics.getSingleMetric(name) !== undefined);
  const texts = await Promise.all(known.map((name) => metrics.getSingleMetricAsString(name)));
  return texts.map((text) => `${text}\n`).join('');
}
