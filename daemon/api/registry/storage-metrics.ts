import { Gauge } from 'prom-client';
import { Buckets } from '../../metrics/buckets.ts';
import { metrics } from '../../metrics/metrics.ts';
import { publishHistogram } from '../../metrics/read-histogram.ts';
import { overlayStore } from '../../store/overlay-store.ts';
import type { Store, TxnRequest } from '../../store/store.ts';
import { registryPrefix } from './cache-hub.ts';
import type { Registry } from './registry.ts';

const registries = new Set<Registry>();

new Gauge({
  name: 'apiserver_storage_objects',
  help: 'Number of stored objects at the time of last check split by kind.',
  labelNames: ['resource'],
  registers: [metrics],
  collect() {
    this.reset();
    for (const registry of registries) {
      for (const row of registry.rows) {
        const { group, resource } = row.handle;
        this.set({ resource: group === '' ? resource : `${resource}.${group}` }, registry.hub.cacheOf(row).size);
      }
    }
  },
});

/** Counts the objects of a registry from now on; yields how to stop. */
export function countObjects(registry: Registry): () => void {
  registries.add(registry);
  return () => registries.delete(registry);
}

const durations = 'etcd_request_duration_seconds';
const bounds = [0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60];
const series = new Map<string, { readonly labels: Readonly<Record<string, string>>; readonly buckets: Buckets }>();
publishHistogram(durations, 'Etcd request latency in seconds for each operation and object type.', () =>
  [...series.values()].flatMap(({ labels, buckets }) => buckets.samples(durations, labels)),
);

const slash = 0x2f;

/** `/registry/pods/default/web` is of type `pods`. */
function typeOf(key: Buffer | undefined): string {
  if (key === undefined) return '';
  const end = key.indexOf(slash, registryPrefix.length);
  return key.toString('latin1', registryPrefix.length, end === -1 ? key.length : end);
}

function durationsOf(operation: string, key: Buffer | undefined): Buckets {
  const type = typeOf(key);
  const name = `${operation} ${type}`;
  let found = series.get(name);
  if (found === undefined) {
    found = { labels: { operation, type }, buckets: new Buckets(bounds) };
    series.set(name, found);
  }
  return found.buckets;
}

function operationOf({ success }: TxnRequest): { operation: string; key: Buffer | undefined } {
  const [first] = success;
  if (first !== undefined && 'put' in first) return { operation: 'update', key: first.put.key };
  if (first !== undefined && 'deleteRange' in first) return { operation: 'delete', key: first.deleteRange.key };
  return { operation: 'get', key: undefined };
}

/** The same store, with what it takes measured. */
export function measuredStore(store: Store): Store {
  const timed = async <T>(operation: string, key: Buffer | undefined, answer: Promise<T>): Promise<T> => {
    const started = performance.now();
    try {
      return await answer;
    } finally {
      durationsOf(operation, key).observe((performance.now() - started) / 1000);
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
