import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createTcpServer } from 'node:net';
import t from 'tap';
import { nodes } from '../../apimachinery/types/resources.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { dialTcp } from '../../transport/dial.ts';
import { listenDuring } from '../testing/backends.ts';
import { serveApi } from '../testing/serve-api.ts';
import { kubeletAt } from '../testing/set-up.ts';

t.test(
  "a write that the store does not answer ends after the server's timeout, however long the client would wait",
  async (t) => {
    const store = new MemoryStore();
    const { http } = await serveApi(t, { store, logLevel: 'silent', settings: { requestTimeoutMs: 200 } });
    const txn = store.txn.bind(store);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    store.txn = (request) => released.then(() => txn(request));
    // The default of a minute would run into the test's own timeout.
    t.setTimeout(55_000);
    const { code } = await http.post('/api/v1/namespaces?timeout=1h', { metadata: { name: 'late' } });
    t.equal(code, 504);
    release();
  },
);

t.test(
  'a long poll through a proxy and a profile outlast the timeout, and a kubelet that hangs does not',
  async (t) => {
    const application = createServer();
    const applicationPort = await listenDuring(t, application);
    const hungKubelet = createTcpServer((socket) => socket.resume().unref());
    const status = kubeletAt('192.0.2.7', await listenOnLoopback(hungKubelet));
    t.teardown(() => hungKubelet.close());
    const { http, client } = await serveApi(t, {
      logLevel: 'silent',
      settings: { requestTimeoutMs: 900, dial: ({ port }, signal) => dialTcp({ host: '127.0.0.1', port }, signal) },
    });
    await client.create(nodes, { metadata: { name: 'n' }, spec: {}, status });

    const poll = http.get(`/api/v1/nodes/n:${applicationPort}/proxy/poll`);
    const [, response] = await once(application, 'request');
    const profile = http.get('/debug/pprof/profile?seconds=1');
    t.equal((await http.get('/api/v1/nodes/n/proxy/healthz')).code, 504);
    response.end('news');
    t.match(await poll, { code: 200, text: 'news' });
    t.equal((await profile).code, 200);
  },
);
