import { gunzipSync } from 'node:zlib';
import t from 'tap';
import { request } from 'undici';
import { serveApi } from './testing/serve-api.ts';

const { server, http, connect } = await serveApi(t);
const clients = [http, connect(server.admin, { http2: true })];

const path = '/api/v1/namespaces/letters/configmaps';
const letters = 'żółw, Ünïcödé, 木 and 🌳';

t.test('letters beyond ASCII come back as they were sent, by every way', async (t) => {
  await http.post('/api/v1/namespaces', { metadata: { name: 'letters' } });
  const since = (await http.get(path)).body.metadata.resourceVersion;
  for (const [index, http] of clients.entries()) {
    const name = `with-letters-${index}`;
    const created = await http.post(path, {
      metadata: { name, annotations: { letters } },
      data: { letters },
    });
    t.equal(created.code, 201);
    t.equal(created.body.data.letters, letters);
    t.equal(created.headers['content-length'], String(Buffer.byteLength(created.text)));
    t.equal((await http.get(`${path}/${name}`)).body.data.letters, letters);
    const patched = await http.merge(`${path}/${name}`, { data: { more: letters } });
    t.same(patched.body.data, { letters, more: letters });
    const metadata = 'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io';
    for (const accept of ['application/json', metadata]) {
      const list = await http.get(path, { accept });
      t.equal(list.body.items.at(-1).metadata.annotations.letters, letters);
    }
    const table = await http.get(path, { accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' });
    t.equal(table.body.rows.at(-1).object.metadata.annotations.letters, letters);
  }
  for await (const event of http.watch(`${path}?watch=1&resourceVersion=${since}`)) {
    const { metadata, data } = event.object;
    t.equal(data.letters, letters);
    if (metadata.name === 'with-letters-1') break;
  }
});

t.test('a compressed object has its letters, too', async (t) => {
  await http.post(path, { metadata: { name: 'long' }, data: { letters: letters.repeat(5000) } });
  const response = await request(`${server.api.url}${path}/long`, {
    dispatcher: http.agent,
    headers: { 'accept-encoding': 'gzip' },
  });
  t.equal(response.headers['content-encoding'], 'gzip');
  const text = gunzipSync(Buffer.from(await response.body.arrayBuffer())).toString();
  t.equal(JSON.parse(text).data.letters, letters.repeat(5000));
});

t.test('a role can have them in its name', async (t) => {
  const roles = '/apis/rbac.authorization.k8s.io/v1/namespaces/letters/roles';
  for (const name of ['jürgen', letters]) await http.post(roles, { metadata: { name } });
  t.equal((await http.get(`${roles}/${encodeURIComponent(letters)}`)).code, 200);
  const first = (await http.get(`${roles}?limit=1`)).body;
  t.equal((await http.delete(roles)).code, 200);
  t.same((await http.get(roles)).body.items, []);
  const rest = (await http.get(`${roles}?continue=${first.metadata.continue}`)).body;
  t.same(
    [...first.items, ...rest.items].map(({ metadata }) => metadata.name),
    ['jürgen', letters],
  );
});
