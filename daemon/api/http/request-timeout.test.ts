import { once } from 'node:events';
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import t from 'tap';
import { nodes } from '../../apimachinery/types/resources.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { dialTcp } from '../../transport/dial.ts';
import { TestingHttp } from '../testing/http.ts';
import { startTestingServer } from '../testing/server.ts';

t.test(
  "a write that the store does not answer ends after the server's timeout, however long the client would wait",
  async (t) => {
    const store = new MemoryStore();
    const server = await startTestingServer({ store, logLevel: 'silent', settings: { requestTimeoutMs: 200 } });
    const http = new TestingHttp(server);
    const txn = store.txn.bind(store);
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    store.txn = (request) => released.then(() => txn(request));
    // The default of a minute would run into the test's own timeout.
    t.setTimeout(55_000);
    const { code } = await http.post('/api/v1/namespaces?timeout=1h', { metadata: { name: 'late' } });
    t.equal(code, 504);
    release();
    await http.close();
    await server.stop();
  },
);

t.test(
  'a long poll through a proxy and a profile outlast the timeout, and a kubelet that hangs does not',
  async (t) => {
    const application = createServer().listen(0, '127.0.0.1');
    const hungKubelet = createTcpServer((socket) => socket.resume().unref()).listen(0, '127.0.0.1');
    await Promise.all([application, hungKubelet].map((listener) => once(listener, 'listening')));
    const [applicationPort, Port] = [application, hungKubelet].map((one) => (one.address() as AddressInfo).port);
    const server = await startTestingServer({
      logLevel: 'silent',
      settings: { requestTimeoutMs: 900, dial: ({ port }, signal) => dialTcp({ host: '127.0.0.1', port }, signal) },
    });
    const http = new TestingHttp(server);
    t.teardown(async () => {
      for (const listener of [application, hungKubelet]) listener.close();
      application.closeAllConnections();
      await http.close().then(server.stop);
    });
    await server.api.clientFor({ name: 'admin', groups: ['system:masters'] }).create(nodes, {
      metadata: { name: 'n' },
      spec: {},
      status: {
        addresses: [{ type: 'InternalIP', address: '192.0.2.7' }],
        daemonEndpoints: { kubeletEndpoint: { Port } },
      },
    });

    const poll = http.get(`/api/v1/nodes/n:${applicationPort}/proxy/poll`);
    const [, response] = await once(application, 'request');
    const profile = http.get('/debug/pprof/profile?seconds=1');
    t.equal((await http.get('/api/v1/nodes/n/proxy/healthz')).code, 504);
    response.end('news');
    t.match(await poll, { code: 200, text: 'news' });
    t.equal((await profile).code, 200);
  },
);
