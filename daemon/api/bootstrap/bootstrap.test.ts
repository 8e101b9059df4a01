import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import type { Store, WatchHandler } from '../../store/store.ts';
import { serveApi } from '../testing/serve-api.ts';
import { startTestingServer } from '../testing/server.ts';

/** Reports changes after the write that made them has been answered, as a store with a thread of its own does. */
class LateStore extends MemoryStore {
  override watch(request: Parameters<Store['watch']>[0], handler: WatchHandler): ReturnType<Store['watch']> {
    return super.watch(request, {
      ...handler,
      onEvents: (...events) => void setTimeout(() => handler.onEvents(...events), 1),
    });
  }
}

t.test('what the server has made for itself is told in every form', async (t) => {
  const { http } = await serveApi(t, { store: new LateStore() });
  for (const path of ['/api/v1/namespaces/default', '/api/v1/namespaces/default/endpoints/kubernetes']) {
    // People get JSON that is written again, not as it is stored.
    t.match((await http.get(path, { 'user-agent': 'curl/8' })).body, { apiVersion: 'v1', kind: /./ }, path);
    t.equal((await http.get(path, { accept: 'application/vnd.kubernetes.protobuf' })).code, 200, path);
  }
});

t.test('a server that has only a loopback address is no endpoint, and that is no fault', async (t) => {
  const { http } = await serveApi(t, { settings: { advertiseAddress: '127.0.0.1' } });
  const { code, body } = await http.get('/api/v1/namespaces/default/endpoints/kubernetes');
  t.same([code, body.subsets], [200, undefined]);
});

t.test('a restart asks the store for no default role that is unchanged', async (t) => {
  const store = new MemoryStore();
  await (await startTestingServer({ store })).stop();
  const ranges = t.capture(store, 'range', store.range);
  await (await startTestingServer({ store })).stop();
  const singleKeys = ranges().flatMap(({ args: [{ key, rangeEnd }] }) => (rangeEnd?.length ? [] : `${key}`));
  t.same(
    singleKeys.filter((key) => /role(binding)?s\/./.test(key)),
    [],
  );
});

t.test("a server's lease is extended while a slow store holds up the repair of the endpoints", async (t) => {
  const store = new MemoryStore();
  const [range, keepAlive] = [store.range.bind(store), store.leaseKeepAlive.bind(store)];
  const extended = new Promise((resolve) => {
    store.leaseKeepAlive = (id) => {
      const answer = keepAlive(id);
      resolve(answer);
      return answer;
    };
  });
  store.range = async (request) => {
    if (`${request.key}` === '/registry/masterleases/') await extended;
    return range(request);
  };
  const server = await startTestingServer({ store });
  t.teardown(server.stop);
  t.ok((await extended).ttl > 0);
});
