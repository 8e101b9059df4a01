import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { serveApi } from './testing/serve-api.ts';

// Requests that take minutes, or all memory, where work grows faster than what is sent. No clock is needed to see that.

t.setTimeout(180_000);
const { server, http, connect } = await serveApi(t);
const stranger = connect(null);

const maps = '/api/v1/namespaces/default/configmaps';
const templates = '/api/v1/namespaces/default/podtemplates';
const dry = '?dryRun=All&fieldManager=test';
const yaml = { 'content-type': 'application/yaml' };
const many = <T>(length: number, make: (index: number) => T): T[] => Array.from({ length }, (_, index) => make(index));
const template = (container: object, spec = {}) => ({
  metadata: { name: 'a' },
  template: { spec: { containers: [{ name: 'a', image: 'a', ...container }], ...spec } },
});
await http.post(maps, { metadata: { name: 'a' } });

t.test('texts that nearly match a pattern', async (t) => {
  t.equal((await stranger.get(`/version?timeout=${'11s'.repeat(60)}x`)).code, 400);
  const digits = `${'1'.repeat(1e6)}!`;
  t.equal((await http.post(templates + dry, template({ resources: { limits: { cpu: digits } } }))).code, 400);
  const volumes = [{ name: 'a', configMap: { name: 'a', items: [{ key: 'a', path: `a${'/'.repeat(1e6)}a` }] } }];
  t.equal((await http.post(templates + dry, template({}, { volumes }))).code, 201);
  const shown = await http.post(
    maps + dry,
    { metadata: { name: 'b' }, data: { digits } },
    { accept: 'application/yaml' },
  );
  t.equal(shown.code, 201);
});

t.test('JSON patches that grow', async (t) => {
  const patched = async (operations: object[]) =>
    (await http.patch(`${maps}/a`, 'json-patch+json', [{ op: 'add', path: '/x', value: [] }, ...operations])).code;
  const double = { op: 'copy', from: '/x', path: '/x/-' };
  t.equal(await patched(many(5, () => double)), 200);
  t.equal(await patched(many(60, () => double)), 422);
  const wrap = [
    { op: 'add', path: '/y', value: [] },
    { op: 'move', from: '/x', path: '/y/-' },
    { op: 'move', from: '/y', path: '/x' },
  ];
  t.equal(await patched(many(3000, () => wrap).flat()), 422);
});

t.test('depth', async (t) => {
  const deep = `{"apiVersion":"v1","kind":"ConfigMap","n":1234567890123456789,"data":${'{"a":'.repeat(20_000)}1${'}'.repeat(20_001)}`;
  for (const type of ['merge-patch+json', 'strategic-merge-patch+json', 'apply-patch+yaml'])
    t.equal((await http.patch(`${maps}/a${dry}`, type, deep)).code, 400, type);
});

t.test('long lists', async (t) => {
  const ownerReferences = many(40_000, (index) => ({
    apiVersion: 'v1',
    kind: 'A',
    name: 'a',
    uid: String(index >> 1),
  }));
  const owned = await http.post(maps + dry, { metadata: { name: 'b', ownerReferences } });
  t.equal(owned.body.metadata.ownerReferences.length, 20_000);
  const managedFields = many(20_000, (index) => ({
    manager: `m${index}`,
    operation: 'Update',
    fieldsType: 'FieldsV1',
    fieldsV1: { [`f:${index}`]: {} },
  }));
  const managed = await http.merge(`${maps}/a${dry}`, { metadata: { managedFields } });
  t.equal(managed.body.metadata.managedFields.length, 10);
});

t.test('refusals come to an end', async (t) => {
  const ownerReferences = many(10_000, (index) => ({
    apiVersion: 'v1',
    kind: 'A',
    name: 'a',
    uid: String(index),
    controller: true,
  }));
  const { code, text } = await http.post(maps, { metadata: { name: 'b', ownerReferences } });
  t.equal(code, 422);
  t.ok(text.length < 5e6, 'though each cause shows the whole list');
  const unknown = Object.fromEntries(many(500, (index) => [`a${index}`, 1]));
  const strict = await http.post(`${maps}?fieldValidation=Strict`, unknown);
  t.equal(strict.body.message.match(/unknown field/g).length, 100);
  const below = `{"${'a'.repeat(1e6)}":{${many(50_000, (index) => `"${index}":1,"${index}":1`)}}}`;
  t.equal((await http.merge(`${maps}/a`, below)).code, 200);
});

t.test('long YAML', async (t) => {
  const head = 'metadata: {name: b}\ndata:\n';
  const [repeated, broken, aliased, plain] = await Promise.all([
    http.post(maps + dry, head + '  a: b\n'.repeat(50_000), yaml),
    http.post(maps + dry, `${head}${'  a: b\n'.repeat(2000)}\tc: d`, yaml),
    http.post(maps + dry, `${head}  a: &a ${'a'.repeat(1e5)}\nx: [${'*a,'.repeat(99)}]`, yaml),
    http.post(maps + dry, head + many(2000, (index) => `  a${index}: ü\n`).join(''), yaml),
  ]);
  t.match(repeated.headers['warning']?.[0], /line 4: key \\"a\\" already set/);
  t.match(broken.body.message, /yaml: line 2003: found character/);
  t.match(aliased.body.message, /excessive aliasing/);
  t.same(
    Object.values(plain.body.data),
    many(2000, () => 'ü'),
  );
});

t.test('a long list of large and small objects reaches slow readers whole', async (t) => {
  const values = many(300, (index) => `${index}ü`.repeat(index % 10 === 0 ? 100_000 : index + 1));
  for (const [index, a] of values.entries())
    await http.post(maps, { metadata: { name: `n${1000 + index}`, labels: { a: 'a' } }, data: { a } });
  for (const http2 of [false, true]) {
    const { agent } = connect(server.admin, { http2 });
    for (const coding of ['identity', 'gzip']) {
      const { body } = await agent.request({
        origin: server.api.url,
        method: 'GET',
        path: `${maps}?labelSelector=a`,
        headers: { 'accept-encoding': coding },
      });
      await delay(200);
      const bytes = Buffer.from(await body.arrayBuffer());
      const { items }: { items: { data: { a: string } }[] } = JSON.parse(
        String(coding === 'gzip' ? gunzipSync(bytes) : bytes),
      );
      t.ok(items.map(({ data }) => data.a).join() === values.join(), `${coding}, HTTP/${http2 ? 2 : 1.1}`);
    }
  }
});
