import t from 'tap';
import { configmaps } from '../apimachinery/types/resources.ts';
import { countTurns } from '../lib/testing/count-turns.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { serveApi } from './testing/serve-api.ts';

const store = new MemoryStore();
const { http, client } = await serveApi(t, { store });

const cm = (name: string, extra: object = {}) => ({ metadata: { name }, data: { a: 'b' }, ...extra });

t.test('who may see one object may list it by its name', async (t) => {
  const path = '/api/v1/namespaces/kube-system/configmaps';
  const headers = { 'impersonate-user': 'system:kube-scheduler' };
  const selected = await http.get(`${path}?fieldSelector=metadata.name%3Dextension-apiserver-authentication`, headers);
  t.equal(selected.code, 200);
  t.equal(selected.body.items.length, 1);
  t.equal((await http.get(path, headers)).code, 403);
  t.equal((await http.get(`${path}?fieldSelector=metadata.name%3Dother`, headers)).code, 403);
});

t.test('a revision is a number', async (t) => {
  const { code, body } = await http.get('/api/v1/pods?resourceVersion=cool');
  t.equal(code, 400);
  t.equal(
    body.message,
    'invalid resource version: resourceVersion: Invalid value: "cool": strconv.ParseUint: parsing "cool": invalid syntax',
  );
  t.equal((await http.get('/api/v1/pods?limit=-1')).code, 200, 'a limit below zero is none');
});

t.test('lists in pages show one moment', async (t) => {
  await http.post('/api/v1/namespaces', { metadata: { name: 'pages' } });
  const path = '/api/v1/namespaces/pages/configmaps';
  for (let i = 0; i < 10; i++)
    await http.post(path, cm(`c${i}`, { metadata: { name: `c${i}`, labels: { even: String(i % 2 === 0) } } }));
  const first = await http.get(`${path}?limit=4`);
  t.equal(first.body.items.length, 4);
  t.equal(first.body.metadata.remainingItemCount, 6);
  await http.delete(`${path}/c5`);
  await http.post(path, cm('c55'));
  const second = await http.get(`${path}?limit=4&continue=${first.body.metadata.continue}`);
  t.same(
    second.body.items.map((item: { metadata: { name: string } }) => item.metadata.name),
    ['c4', 'c5', 'c6', 'c7'],
  );
  t.equal(second.body.metadata.resourceVersion, first.body.metadata.resourceVersion);
  const third = await http.get(`${path}?continue=${second.body.metadata.continue}`);
  t.equal(third.body.items.length, 2);
  t.equal(third.body.metadata.continue, undefined);
  t.equal((await http.get(`${path}?labelSelector=even%3Dtrue`)).body.items.length, 5);
  t.equal((await http.get(`${path}?fieldSelector=metadata.name%3Dc3`)).body.items.length, 1);
  t.equal((await http.get(`${path}?fieldSelector=spec.foo%3Dc3`)).code, 400);
  t.equal((await http.get(`${path}?labelSelector=%3D%3D`)).code, 400);
  const wrong = await http.get(`${path}?resourceVersionMatch=Maybe`);
  t.equal(wrong.code, 422);
  t.equal(
    wrong.body.message,
    'ListOptions.meta.k8s.io "" is invalid: [resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided, resourceVersionMatch: Unsupported value: "Maybe": supported values: "Exact", "NotOlderThan", ""]',
  );
  t.match(
    (await http.get(`${path}?sendInitialEvents=true`)).body.message,
    /sendInitialEvents: Forbidden: sendInitialEvents is forbidden for list$/,
  );
  const past = await http.get(`${path}?limit=50&resourceVersion=${first.body.metadata.resourceVersion}`);
  t.equal(past.body.items.length, 10, 'pages of a named revision are exactly of that revision');
  t.match((await http.get(`${path}?resourceVersion=99999999`)).body, { code: 504, reason: 'Timeout' });
});

t.test('a list that outlives its revision can go on with what is there now', async (t) => {
  const path = '/api/v1/namespaces/pages/configmaps';
  const first = await http.get(`${path}?limit=4`);
  await http.post(path, cm('last'));
  await store.compact((await store.status()).revision);
  const expired = await http.get(`${path}?limit=4&continue=${first.body.metadata.continue}`);
  t.match(expired.body, { code: 410, reason: 'Expired', message: /^The provided continue parameter is too old/ });
  const rest = await http.get(`${path}?continue=${expired.body.metadata.continue}`);
  t.equal(rest.code, 200);
  t.equal(rest.body.items.length, 7);
  t.not(rest.body.metadata.resourceVersion, first.body.metadata.resourceVersion);
});

t.test('a watch from a version of before a restore expires, so that its client lists again', async (t) => {
  const { body } = await http.get('/api/v1/configmaps?watch=true&timeoutSeconds=10&resourceVersion=5000000000');
  t.match(body, { type: 'ERROR', object: { code: 410, reason: 'Expired' } });
});

t.test('a continue token expires at a compaction even if its resource is unchanged', async (t) => {
  const first = await http.get('/api/v1/namespaces?limit=1');
  await http.post('/api/v1/namespaces/default/configmaps', cm('unrelated'));
  await http.get('/api/v1/namespaces/default/configmaps'); // Waits until the caches have the write.
  await store.compact((await store.status()).revision);
  t.equal((await http.get(`/api/v1/namespaces?limit=1&continue=${first.body.metadata.continue}`)).code, 410);
});

t.test('the deletion of a collection yields the thread even if it writes nothing', async (t) => {
  const namespace = 'kube-public';
  for (let index = 0; index < 100; index++)
    await client.create(configmaps, { metadata: { namespace, name: `c${index}` } });
  const [, turns] = await countTurns(() => client.deleteCollection(configmaps, { namespace }, { dryRun: true }));
  t.ok(turns >= 5, `${turns} turns`);
});
