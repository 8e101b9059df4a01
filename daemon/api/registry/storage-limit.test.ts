import { randomBytes } from 'node:crypto';
import t, { type Test } from 'tap';
import { MemoryStore } from '../../store/memory-store.ts';
import { memoryBudget } from '../memory-budget.ts';
import { serveApi } from '../testing/serve-api.ts';
import { parseMaxStoredBytes } from './storage-limit.ts';

const path = '/api/v1/namespaces/default/configmaps';
/** Half of a random text's length remains when it is compressed, so a large one counts as an eighth. */
const noise = (bytes: number) => randomBytes(bytes / 2).toString('hex');
const configMap = (name: string, bytes = 0) => ({ metadata: { name }, data: { a: noise(bytes) } });

const serve = (t: Test, store: MemoryStore, maxStoredBytes: string) =>
  serveApi(t, { store, logLevel: 'silent', settings: { maxStoredBytes } });

t.test('--max-stored-bytes is a quantity', async (t) => {
  t.equal(parseMaxStoredBytes(''), memoryBudget.stored);
  t.equal(parseMaxStoredBytes('1.5Gi'), 1.5 * 2 ** 30);
  for (const bad of ['lots', '200MB', '0', '-1Gi', '200', '200m'])
    t.throws(() => parseMaxStoredBytes(bad), /--max-stored-bytes: .* such as 200Mi/, bad);
});

t.test('past the limit creates are refused, and what keeps the cluster going is not', async (t) => {
  const { http } = await serve(t, new MemoryStore(), '2Mi');
  const burst = await Promise.all(Array.from({ length: 40 }, (_, i) => http.post(path, configMap(`big-${i}`, 8e5))));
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
  const patch = async (body: object) => (await http.merge(one, body)).code;
  t.equal((await http.post(path, configMap(created[0]))).code, 409);
  t.equal(await patch({ data: { b: noise(8e4) } }), 403);
  t.equal(await patch({ metadata: { labels: { a: 'b' }, finalizers: ['example.com/a'] } }), 200);
  const lease = (namespace: string) =>
    http.post(`/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases`, { metadata: { name: 'n' } });
  t.equal((await http.post('/api/v1/nodes', { metadata: { name: 'n' } })).code, 201);
  t.equal((await lease('kube-node-lease')).code, 201);
  t.equal((await lease('default')).code, 201);
  t.equal((await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'n' } })).code, 403);
  t.equal((await http.get('/readyz')).code, 200);
  t.equal((await http.delete(one)).code, 200);
  t.equal(await patch({ metadata: { finalizers: null } }), 200);
  t.equal((await http.get(one)).code, 404);
  t.equal((await http.post(path, configMap('again', 1e4))).code, 201);
});

t.test('a server starts far above its limit, and the reserve has an end', async (t) => {
  const store = new MemoryStore();
  const roomy = await serve(t, store, '');
  for (let i = 0; i < 80; i++) await roomy.http.post(path, configMap(`big-${i}`, 1e6));
  await roomy.stop();
  const { http } = await serve(t, store, '1Mi');
  t.match((await http.post(path, configMap('a'))).body.message, /configmaps take the most/);
  let fitted = 0;
  while ((await http.post('/api/v1/namespaces/kube-system/configmaps', configMap(`c-${fitted}`, 1e4))).code === 201)
    fitted++;
  t.ok(fitted > 100 && fitted < 130, `a sixth of 8Mi holds ${fitted}`);
  t.equal((await http.post('/api/v1/nodes', { metadata: { name: 'n' } })).code, 201, 'the rest is for others');
  t.equal((await http.delete(path)).code, 200);
});

t.test('the status warns from 80%, and is unhealthy while creates are refused', async (t) => {
  const { http, server } = await serve(t, new MemoryStore(), '2Mi');
  const status = () => server.api.components().find(({ name }) => name === 'storage-limit')!;
  const metric = async (name: string) =>
    Number(new RegExp(`^${name} (.*)`, 'm').exec((await http.get('/metrics')).text)![1]);
  let count = 0;
  const add = async () => (await http.post(path, configMap(`c-${count++}`, 4e5))).code === 201;
  while ((await metric('balsa_stored_bytes')) < 0.8 * 2 * 2 ** 20) {
    t.equal(status().message, '');
    await add();
  }
  t.match(status(), {
    state: 'running',
    message: /^warning: 8\d% of .* limit of 2Mi is used, and configmaps take the most/,
  });
  t.equal(await metric('balsa_storage_full'), 0);
  while (await add());
  t.match(status(), { state: 'unhealthy', message: /^creates are refused: .* configmaps take the most/ });
  t.equal(await metric('balsa_storage_full'), 1);
  t.ok((await metric('balsa_resource_stored_bytes{resource="configmaps"}')) > 2 ** 20);
  await http.delete(`${path}/c-0`);
  t.equal(status().state, 'running');
});
