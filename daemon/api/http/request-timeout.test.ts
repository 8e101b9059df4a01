import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { TestingHttp } from '../testing/http.ts';
import { startTestingServer } from '../testing/server.ts';

t.test(
  "a write that the store does not answer ends after the server's timeout, however long the client would wait",
  async (t) => {
    const store = new MemoryStore();
    const server = await startTestingServer({ store, logLevel: 'silent', settings: { requestTimeoutMs: 200 } });
    const http = new TestingHttp(server);
    const txn = store.txn.bind(store);
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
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
