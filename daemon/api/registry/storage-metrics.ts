import { Counter, Gauge } from 'prom-client';
import type { APIService } from '../../apimachinery/types/apiregistration-v1.ts';
import { Buckets } from '../../lib/metrics/buckets.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { publishHistogram } from '../../lib/metrics/read-histogram.ts';
import { type Labels, removeEntries } from '../../lib/metrics/remove-series.ts';
import { flatMapInTimeSlices } from '../../lib/time-slices.ts';
import { overlayStore } from '../../store/overlay-store.ts';
import type { Store, TxnRequest } from '../../store/store.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { qualifiedResource } from '../status-errors.ts';
import { registryPrefix } from '../watchcache/watch-caches.ts';
import type { Registry } from './registry.ts';

const registries = new Map<Registry, Store>();

new Gauge({
  name: 'apiserver_storage_objects',
  help: 'Objects that each resource has.',
  labelNames: ['resource'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const registry of registries.keys()) {
      for (const row of registry.rows) {
        const { group, resource } = row.handle;
        this.set({ resource: group === '' ? resource : `${resource}.${group}` }, registry.hub.cacheOf(row).size);
      }
    }
  },
});

new Gauge({
  name: 'apiserver_storage_size_bytes',
  help: 'Bytes that the store takes on disk.',
  labelNames: ['storage_cluster_id'],
  registers: [metrics],
  async collect() {
    this.reset();
    // A store that does not answer has no size: the other metrics are wanted all the more.
    for (const status of await Promise.allSettled([...registries.values()].map((store) => store.status())))
      if (status.status === 'fulfilled') this.set({ storage_cluster_id: 'etcd-0' }, status.value.dbSize);
  },
});

const storageGauges: readonly [name: string, help: string, valueOf: (registry: Registry) => number][] = [
  ['balsa_stored_bytes', 'What the stored objects count as against the limit.', ({ hub }) => hub.usage.storedBytes],
  ['balsa_stored_bytes_limit', 'The limit past which creates are refused.', ({ limit }) => limit.maxBytes],
  ['balsa_storage_full', '1 while a storage limit refuses creates.', ({ limit }) => (limit.problem() ? 1 : 0)],
  ['balsa_unreadable_objects', 'Objects that cannot be decrypted or decoded.', ({ hub }) => hub.usage.unreadableCount],
];
for (const [name, help, read] of storageGauges) {
  new Gauge({
    name,
    help,
    registers: [metrics],
    collect() {
      for (const registry of registries.keys()) this.set(read(registry));
    },
  });
}

new Gauge({
  name: 'balsa_resource_stored_bytes',
  help: 'The part of balsa_stored_bytes of each resource that has objects.',
  labelNames: ['resource'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const { row, storedBytes } of [...registries.keys()].flatMap(({ hub }) => hub.caches()))
      if (storedBytes > 0) this.set({ resource: qualifiedResource(row.handle) }, storedBytes);
  },
});

new Gauge({
  name: 'aggregator_unavailable_apiservice',
  help: '1 for an APIService that is not available, 0 for the others.',
  labelNames: ['name'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const registry of registries.keys()) {
      for (const { name, object } of registry.hub
        .cacheOf(registry.require('apiregistration.k8s.io', 'v1', 'apiservices'))
        .list(''))
        this.set({ name }, (object as APIService).status?.conditions?.some(({ status }) => status === 'False') ? 1 : 0);
    }
  },
});

/** Tells of the objects of a registry and of its store from now on; returns how to stop. */
export function measureStorage(registry: Registry, store: Store): () => void {
  registries.set(registry, store);
  return () => registries.delete(registry);
}

const durations = 'etcd_request_duration_seconds';
const bounds = [0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60];
const series = new Map<string, { readonly labels: Readonly<Record<string, string>>; readonly buckets: Buckets }>();
publishHistogram(durations, 'Seconds that the store takes to answer, by operation and resource.', () =>
  flatMapInTimeSlices(series.values(), ({ labels, buckets }) => buckets.samples(durations, labels)),
);

new Counter({
  name: 'etcd_requests_total',
  help: 'Requests to the store, by operation and resource.',
  labelNames: ['operation', 'group', 'resource'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const { labels, buckets } of series.values()) this.inc(labels, buckets.samples('', labels).at(-1)!.value);
  },
});

export const removeStoreSeries = (isGone: (labels: Labels) => boolean): void => removeEntries(series, isGone);

const slash = 0x2f;

/** How a key begins: `pods` of `/registry/pods/default/web`; `services/specs`; `example.com/widgets`. */
function storageOf(key: Buffer | undefined): string {
  if (key === undefined) return '';
  const upTo = (end: number) => key.toString('latin1', registryPrefix.length, end === -1 ? key.length : end);
  const end = key.indexOf(slash, registryPrefix.length);
  const first = upTo(end);
  return end !== -1 && (first === 'services' || first.includes('.')) ? upTo(key.indexOf(slash, end + 1)) : first;
}

function operationOf({ success, compare: [condition] }: TxnRequest): { operation: string; key: Buffer | undefined } {
  const [first] = success;
  const isNew = condition !== undefined && 'modRevision' in condition.target && condition.target.modRevision === 0;
  if (first !== undefined && 'put' in first) return { operation: isNew ? 'create' : 'update', key: first.put.key };
  if (first !== undefined && 'deleteRange' in first) return { operation: 'delete', key: first.deleteRange.key };
  return { operation: 'get', key: undefined };
}

/** Wraps a store to record metrics of its calls. `rows`: the built-in resources. */
export function measuredStore(store: Store, rows: readonly ResourceDescriptor[]): Store {
  const durationsOf = (operation: string, storage: string): Buckets => {
    const name = `${operation} ${storage}`;
    const found = series.getOrInsertComputed(name, () => {
      const [resource = '', group = ''] = storage.split('/').reverse();
      const about = rows.find((row) => row.storage === storage && row.stored === undefined)?.handle ?? {
        group,
        resource,
      };
      return { labels: { operation, group: about.group, resource: about.resource }, buckets: new Buckets(bounds) };
    });
    return found.buckets;
  };
  const timed = async <T>(operation: string, key: Buffer | undefined, answer: Promise<T>): Promise<T> => {
    const started = performance.now();
    try {
      return await answer;
    } finally {
      durationsOf(operation, storageOf(key)).observe((performance.now() - started) / 1000);
    }
  };
  const own: Pick<Store, 'range' | 'txn'> = {
    range: (request) => timed(request.rangeEnd === undefined ? 'get' : 'list', request.key, store.range(request)),
    txn(request) {
      const { operation, key } = operationOf(request);
      return timed(operation, key, store.txn(request));
    },
  };
  return overlayStore(store, own);
}
