import { Counter, Gauge } from 'prom-client';
import { own } from '../../apimachinery/own-keys.ts';
import { Buckets } from '../../metrics/buckets.ts';
import { metrics } from '../../metrics/metrics.ts';
import { publishHistogram } from '../../metrics/read-histogram.ts';
import type { Exchange } from './exchange.ts';
import type { RequestInfo } from './request-info.ts';

new Counter({
  name: 'apiserver_request_total',
  help: 'Counter of apiserver requests broken out for each verb, dry run value, group, version, resource, scope, component, and HTTP response code.',
  labelNames: ['verb', 'dry_run', 'group', 'version', 'resource', 'subresource', 'scope', 'component', 'code'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const { labels, codes } of series.values()) {
      for (const [code, count] of codes) this.inc({ ...labels, dry_run: '', code: String(code) }, count);
    }
  },
});

const durations = 'apiserver_request_duration_seconds';
const durationBounds = [
  0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60,
];
publishHistogram(
  durations,
  'Response latency distribution in seconds for each verb, dry run value, group, version, resource, subresource, scope and component.',
  () => [...series.values()].flatMap((one) => one.whole.samples(durations, { ...one.labels, dry_run: '' })),
);

const objective = 'apiserver_request_sli_duration_seconds';
const objectiveBounds = [0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60];
publishHistogram(
  objective,
  'Response latency distribution (not counting webhook duration and priority & fairness queue wait times) in seconds for each verb, group, version, resource, subresource, scope and component.',
  () => [...series.values()].flatMap((one) => one.own.samples(objective, one.labels)),
);

const sizes = 'apiserver_response_sizes';
const sizeBounds = [1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
publishHistogram(
  sizes,
  'Response size distribution in bytes for each group, version, verb, resource, subresource, scope and component.',
  () => [...series.values()].flatMap((one) => one.sizes?.samples(sizes, one.labels) ?? []),
);

const terminations = new Counter({
  name: 'apiserver_request_terminations_total',
  help: 'Number of requests which apiserver terminated in self-defense.',
  labelNames: ['verb', 'group', 'version', 'resource', 'subresource', 'scope', 'component', 'code'],
  registers: [metrics],
});

/** The server did not get to a request, or ended it before its time. */
export function observeTermination({ verb, resource }: RequestInfo, code: number): void {
  const { group = '', version = '', resource: plural = '', subresource = '', namespace = '' } = resource ?? {};
  const scope = resource === undefined ? '' : namespace === '' ? 'cluster' : 'namespace';
  const about = { group, version, resource: plural, subresource, scope };
  terminations.inc({ verb: own(verbs, verb) ?? 'OTHER', ...about, component: 'apiserver', code: String(code) });
}

class Level {
  value = 0;

  inc(): void {
    this.value++;
  }

  dec(): void {
    this.value--;
  }
}

/** Requests that are being served. */
export const inflightRequests: { readonly readOnly: Level; readonly mutating: Level } = {
  readOnly: new Level(),
  mutating: new Level(),
};

new Gauge({
  name: 'apiserver_current_inflight_requests',
  help: 'Maximal number of currently used inflight request limit of this apiserver per request kind in last second.',
  labelNames: ['request_kind'],
  registers: [metrics],
  collect() {
    this.set({ request_kind: 'readOnly' }, inflightRequests.readOnly.value);
    this.set({ request_kind: 'mutating' }, inflightRequests.mutating.value);
  },
});

const longRunning = new Gauge({
  name: 'apiserver_longrunning_requests',
  help: 'Gauge of all active long-running apiserver requests broken out by verb, group, version, resource, scope and component.',
  labelNames: ['verb', 'group', 'version', 'resource', 'subresource', 'scope', 'component'],
  registers: [metrics],
});

interface Series {
  readonly labels: Readonly<Record<string, string>>;
  /** How many ended with which code. */
  readonly codes: Map<number, number>;
  /** Seconds. */
  readonly whole: Buckets;
  /** Seconds without what the request waited for others. */
  readonly own: Buckets;
  /** Of reads alone. */
  readonly sizes: Buckets | undefined;
}

const series = new Map<string, Series>();
const verbs: Readonly<Record<string, string>> = {
  get: 'GET',
  list: 'LIST',
  watch: 'WATCH',
  create: 'POST',
  update: 'PUT',
  patch: 'PATCH',
  delete: 'DELETE',
  deletecollection: 'DELETECOLLECTION',
  post: 'POST',
  put: 'PUT',
  head: 'GET',
  connect: 'CONNECT',
};
const maxSeries = 2000;

function startSeries({ verb, resource }: RequestInfo, named: boolean, scope: string): Series {
  const { group = '', version = '', resource: plural = '', subresource = '' } = (named && resource) || {};
  const about = { group, version, resource: plural, subresource, scope, component: 'apiserver' };
  const labels = { verb: own(verbs, verb) ?? 'OTHER', ...about };
  return {
    labels,
    codes: new Map(),
    whole: new Buckets(durationBounds),
    own: new Buckets(objectiveBounds),
    sizes: verb === 'get' || verb === 'list' ? new Buckets(sizeBounds) : undefined,
  };
}

/** Counts a request that has ended under the names that dashboards for kube-apiserver use; label sets are looked up once each. */
export function observeRequest(info: RequestInfo, { status, sentBytes, waitedMs }: Exchange, millis: number): void {
  const { resource } = info;
  const code = status || 200;
  const named = code !== 404 && resource !== undefined;
  const scope = !named ? '' : resource.name !== '' ? 'resource' : resource.namespace !== '' ? 'namespace' : 'cluster';
  const key = named
    ? `${info.verb} ${resource.group}/${resource.version}/${resource.resource}/${resource.subresource} ${scope}`
    : `${info.verb} -`;
  let found = series.get(key);
  if (found === undefined) {
    if (series.size >= maxSeries) return;
    found = startSeries(info, named, scope);
    series.set(key, found);
  }
  found.codes.set(code, (found.codes.get(code) ?? 0) + 1);
  found.sizes?.observe(sentBytes);
  if (info.verb === 'watch') return;
  found.whole.observe(millis / 1000);
  found.own.observe(Math.max(0, millis - waitedMs) / 1000);
}

export function watchStarted(info: RequestInfo): () => void {
  const { resource } = info;
  const gauge = longRunning.labels({
    verb: 'WATCH',
    group: resource?.group ?? '',
    version: resource?.version ?? '',
    resource: resource?.resource ?? '',
    subresource: '',
    scope: resource?.namespace === '' ? 'cluster' : 'namespace',
    component: 'apiserver',
  });
  gauge.inc();
  return () => gauge.dec();
}
