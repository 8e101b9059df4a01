import t, { type Test } from 'tap';
import { configmaps, services } from '../../apimachinery/types/resources.ts';
import { createLogger } from '../../lib/logger.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { overlayStore } from '../../store/overlay-store.ts';
import type { Store, WatchHandler } from '../../store/store.ts';
import { defineResource } from '../resources/define-resource.ts';
import { storeKey, WatchCaches } from './watch-caches.ts';

const configMapRow = defineResource(configmaps);
const serviceRow = defineResource(services, { storage: 'services/specs' });
const logger = createLogger('test', 'silent');

/** A store whose watches the test can end, as a compaction or a restored snapshot does. */
function breakable(store: Store): { store: Store; breakWatches: () => void } {
  const handlers: WatchHandler[] = [];
  const watch: Store['watch'] = (request, handler) => {
    handlers.push(handler);
    return store.watch(request, handler);
  };
  return {
    store: overlayStore(store, { watch }),
    breakWatches: () => {
      for (const handler of handlers.splice(0)) handler.onCancel(undefined);
    },
  };
}

const text = (name: string, data: string) =>
  Buffer.from(
    `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"${name}","namespace":"n"},"data":{"a":"${data}"}}`,
  );

async function started(t: Test, store: Store): Promise<WatchCaches> {
  const hub = new WatchCaches(store, [configMapRow, serviceRow], logger);
  t.teardown(() => hub.stop());
  await hub.start();
  return hub;
}

t.test('caches hold what the store holds, with the revision spliced in', async (t) => {
  const store = new MemoryStore();
  await store.put({ key: storeKey(configMapRow, 'n/one'), value: text('one', '1') });
  const hub = await started(t, store);
  const cache = hub.cacheOf(configMapRow);
  const { revision } = await store.put({ key: storeKey(configMapRow, 'n/two'), value: text('two', '2') });
  t.ok(await hub.waitFor(revision, 1000));
  t.same(
    cache.list('').map(({ key }) => key),
    ['n/one', 'n/two'],
  );
  t.equal(
    cache.get('n/two')!.json.toString(),
    `{"kind":"ConfigMap","apiVersion":"v1","metadata":{"resourceVersion":"${revision}","name":"two","namespace":"n"},"data":{"a":"2"}}`,
  );
  t.equal(cache.get('n/two')!.object.metadata?.resourceVersion, String(revision));
  const deleted = await store.deleteRange({ key: storeKey(configMapRow, 'n/one') });
  t.ok(await hub.waitFor(deleted.revision, 1000));
  t.equal(cache.get('n/one'), undefined);
  t.match(cache.since(revision), [{ type: 'DELETED', revision: deleted.revision }]);
});

t.test('text written in another order is served, and damaged text is known as unreadable', async (t) => {
  const store = new MemoryStore();
  const foreign = Buffer.from('{"metadata":{"name":"odd"},"apiVersion":"v1","kind":"ConfigMap"}');
  await store.put({ key: storeKey(configMapRow, 'n/odd'), value: foreign });
  await store.put({ key: storeKey(configMapRow, 'n/broken'), value: Buffer.from('{"metadata":}') });
  await store.put({ key: storeKey(configMapRow, 'n/numeric'), value: Buffer.from('{"metadata":5}') });
  await store.put({ key: storeKey(configMapRow, 'n/garbage'), value: Buffer.from('k8s:enc:...') });
  const open = Buffer.from('{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"op}');
  await store.put({ key: storeKey(configMapRow, 'n/open'), value: open });
  const hub = await started(t, store);
  const cache = hub.cacheOf(configMapRow);
  t.match(JSON.parse(cache.get('n/odd')!.json.toString()), { kind: 'ConfigMap', metadata: { resourceVersion: /\d/ } });
  t.same(
    cache.unreadable.map(({ name, isEncrypted }) => [name, isEncrypted]),
    [
      ['broken', false],
      ['garbage', true],
      ['numeric', false],
      ['open', false],
    ],
  );
  t.equal(cache.size, 1);
});

t.test('when the watch of the store ends, caches load anew and watchers are told', async (t) => {
  const memory = new MemoryStore();
  const { store, breakWatches } = breakable(memory);
  const hub = await started(t, store);
  const cache = hub.cacheOf(configMapRow);
  let resets = 0;
  cache.onReset(() => resets++);
  breakWatches();
  t.equal(hub.ready, false);
  const { revision } = await memory.put({ key: storeKey(configMapRow, 'n/late'), value: text('late', '1') });
  t.ok(await hub.waitFor(revision, 5000));
  t.ok(cache.get('n/late'));
  t.equal(resets, 1);
  t.equal(cache.since(revision - 1), undefined, 'what happened in between is not known');
  t.same(cache.since(revision), []);
});

t.test('keys of two levels find their cache', async (t) => {
  const store = new MemoryStore();
  const hub = await started(t, store);
  const value = Buffer.from('{"kind":"Service","apiVersion":"v1","metadata":{"name":"s","namespace":"n"}}');
  const { revision } = await store.put({ key: Buffer.from('/registry/services/specs/n/s'), value });
  t.ok(await hub.waitFor(revision, 1000));
  t.equal(hub.cacheOf(serviceRow).get('n/s')?.name, 's');
  t.equal(hub.cacheOf(serviceRow).get('n/s')?.namespace, 'n');
});

t.test('a watch of the store that opens after a stop is cancelled', async (t) => {
  const store = new MemoryStore();
  const hub = new WatchCaches(store, [configMapRow], logger);
  t.teardown(() => hub.stop());
  let cancels = 0;
  store.watch = async () => {
    hub.stop();
    return { cancel: () => void cancels++, requestProgress() {} };
  };
  await hub.start();
  t.same({ cancels, ready: hub.ready }, { cancels: 1, ready: false });
});
