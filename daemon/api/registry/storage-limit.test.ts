import t from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { memoryBudget } from '../memory-budget.ts';
import { TestingHttp } from '../testing/http.ts';
import { startTestingServer } from '../testing/server.ts';
import { parseMaxStoredBytes } from './storage-limit.ts';

const path = '/api/v1/namespaces/default/configmaps';
const configMap = (name: string, bytes = 0) => ({ metadata: { name }, data: { a: 'x'.repeat(bytes) } });

async function serve(store: MemoryStore, maxStoredBytes: string) {
  const server = await startTestingServer({ store, logLevel: 'silent', settings: { maxStoredBytes } });
  const http = new TestingHttp(server);
  return { http, stop: () => http.close().then(server.stop) };
}

t.test('--max-stored-bytes is a quantity', async (t) => {
  t.equal(parseMaxStoredBytes(''), memoryBudget.stored);
  t.equal(parseMaxStoredBytes('1.5Gi'), 1.5 * 2 ** 30);
  for (const bad of ['lots', '200MB', '0', '-1Gi', '200', '200m'])
    t.throws(() => parseMaxStoredBytes(bad), /--max-stored-bytes: .* such as 200Mi/, bad);
});

t.test('past the limit creates are refused, and what keeps the cluster going is not', async (t) => {
  const { http, stop } = await serve(new MemoryStore(), '2Mi');
  t.teardown(stop);
  const burst = await Promise.all(Array.from({ length: 40 }, (_, i) => http.post(path, configMap(`big-${i}`, 1e5))));
  const created = burst.filter(({ code }) => code === 201).map(({ body }) => body.metadata.name);
  t.ok(created.length > 5 && created.length <= 20, `writes in flight count: ${created.length} fit`);
  t.match(
    burst.find(({ code }) => code !== 201),
    {
      code: 403,
      body: {
        message: /storage limit of 2Mi is reached.*delete objects.*--max-stored-bytes/,
        details: { causes: [{ reason: 'StorageLimitReached' }] },
      },
    },
  );
  while ((await http.post(path, configMap(`more-${Math.random()}`, 1e5))).code === 201);
  let small = 0;
  while ((await http.post(path, configMap(`small-${small}`))).code === 201) small++;
  t.ok(small < 100, 'a small object counts as more than its text');

  const one = `${path}/${created[0]}`;
  const patch = async (body: object) => (await http.patch(one, 'merge-patch+json', body)).code;
  t.equal((await http.post(path, configMap(created[0]))).code, 409);
  t.equal(await patch({ data: { b: 'x'.repeat(1e4) } }), 403);
  t.equal(await patch({ metadata: { labels: { a: 'b' }, finalizers: ['example.com/a'] } }), 200);
  const lease = (namespace: string) =>
    http.post(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, { metadata: { name: 'n' } });
  t.equal((await http.post('/api/v1/nodes', { metadata: { name: 'n' } })).code, 201);
  t.equal((await lease('kube-node-lease')).code, 201);
  t.equal((await lease('default')).code, 403);
  t.equal((await http.get('/readyz')).code, 200);
  t.equal((await http.delete(one)).code, 200);
  t.equal(await patch({ metadata: { finalizers: null } }), 200);
  t.equal((await http.get(one)).code, 404);
  t.equal((await http.post(path, configMap('again', 1e4))).code, 201);
});

t.test('a server starts far above its limit, and the reserve has an end', async (t) => {
  const store = new MemoryStore();
  const roomy = await serve(store, '');
  for (let i = 0; i < 20; i++) await roomy.http.post(path, configMap(`big-${i}`, 1e6));
  await roomy.stop();
  const { http, stop } = await serve(store, '1Mi');
  t.teardown(stop);
  t.match((await http.post(path, configMap('a'))).body.message, /configmaps take the most/);
  let fitted = 0;
  while ((await http.post('/api/v1/namespaces/kube-system/configmaps', configMap(`c-${fitted}`, 6e4))).code === 201)
    fitted++;
  t.ok(fitted > 100 && fitted < 150, `8Mi hold ${fitted}`);
  t.equal((await http.delete(path)).code, 200);
});
