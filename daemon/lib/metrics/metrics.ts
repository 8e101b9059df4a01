import { Registry } from 'prom-client';
import { errorMessage } from '../errors.ts';
import { runningTimeout } from '../running-timeout.ts';
import { expositionText } from './exposition.ts';

/** The metrics of the API, the store, the scheduler and the controllers, served at the API's `/metrics`. Names are those Kubernetes and etcd dashboards already use. */
export const metrics: Registry = new Registry();

/** The metrics of a node's parts that have no port of their own, served at the kubelet's `/metrics`. */
export const nodeMetrics: Registry = new Registry();

const included = new Set<() => Promise<string>>();

/** Shows a component's own metrics at the API's `/metrics` too, until the returned function is called. */
export function includeInApiMetrics(collect: () => Promise<string>): () => void {
  included.add(collect);
  return () => void included.delete(collect);
}

/** Well below Prometheus' scrape timeout. */
const collectTimeoutMs = 2000;

/** A component that fails or hangs costs the scrape only its own metrics, and leaves a comment in their place. */
function collectIncluded(collect: () => Promise<string>): Promise<string> {
  return new Promise((resolve) => {
    const omit = (error: unknown): void =>
      resolve(`# Some metrics are missing: ${JSON.stringify(errorMessage(error))}\n`);
    const cancelTimeout = runningTimeout(collectTimeoutMs, () => omit(new Error('timed out')));
    void collect().then(resolve, omit).finally(cancelTimeout);
  });
}

const preparations = new Set<() => Promise<void>>();

/** Runs `prepare` before each scrape of the API's `/metrics`, until the returned function is called. */
export function beforeApiScrape(prepare: () => Promise<void>): () => void {
  preparations.add(prepare);
  return () => void preparations.delete(prepare);
}

export async function apiMetricsText(): Promise<string> {
  for (const prepare of preparations) await prepare();
  return (await Promise.all([expositionText(metrics), ...[...included].map(collectIncluded)])).join('');
}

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
