import t from 'tap';
import { request } from 'undici';
import { configmaps, storageclasses } from '../../apimachinery/types/resources.ts';
import { writeYaml } from '../../apimachinery/yaml.ts';
import { decodeObject } from '../protobuf/envelope.ts';
import { serveApi } from '../testing/serve-api.ts';

const path = '/api/v1/namespaces/default/configmaps';
const as = (form: string) => `application/json;as=${form};v=v1;g=meta.k8s.io`;

t.test('a long list, made in pieces, is the list as a whole', async (t) => {
  const { server, http, client } = await serveApi(t, { logLevel: 'silent' });
  const annotations = { braces: '}{', quotes: '"}\\"\\', nested: '{"metadata":{}}' };
  for (let i = 0; i < 280; i++) {
    await client.create(configmaps, {
      metadata: { namespace: 'default', name: `item-${i}`, annotations },
      data: { text: 'é'.repeat(3 * i), z: `a\nb${'\n'.repeat(i % 3)}` },
    });
  }
  for (const accept of ['application/json', as('PartialObjectMetadataList'), as('Table')]) {
    const chunks = await http.get(path, { accept });
    const whole = await http.get(`${path}?pretty=true`, { accept });
    t.equal(chunks.code, 200);
    for (const { body } of [chunks, whole]) {
      // The age may have changed in between, and the server's own writes raise the list's version.
      t.match(body.metadata.resourceVersion, /^\d+$/);
      body.metadata.resourceVersion = '';
      for (const row of body.rows ?? []) row.cells.pop();
    }
    t.same(chunks.body, whole.body, accept);
    t.equal((chunks.body.items ?? chunks.body.rows).length, 280);
  }

  // Short lists are made at once, and a long one has their very text.
  t.ok((await http.get(path, { accept: 'application/yaml' })).text === writeYaml((await http.get(path)).body));
  const indented = await http.get(`${path}?pretty=true`);
  t.ok(indented.text === `${JSON.stringify(indented.body, null, 2)}\n`);
  const beta = await http.get(path, { accept: as('Table').replace('v=v1', 'v=v1beta1') });
  t.same([beta.body.rows.length, beta.body.rows[279].object.apiVersion], [280, 'meta.k8s.io/v1beta1']);

  const zipped = await request(server.api.url + path, {
    dispatcher: http.agent,
    headers: { 'accept-encoding': 'gzip', accept: as('PartialObjectMetadataList') },
  });
  t.equal(zipped.headers['content-encoding'], 'gzip');
  await zipped.body.dump();

  const binary = await request(server.api.url + path, {
    dispatcher: http.agent,
    headers: { accept: 'application/vnd.kubernetes.protobuf' },
  });
  const bytes = Buffer.from(await binary.body.arrayBuffer());
  t.equal(Number(binary.headers['content-length']), bytes.length);
  const { items } = (await http.get(path)).body;
  const decoded = decodeObject(bytes) as unknown as { kind: string; items: object[] };
  t.equal(decoded.kind, 'ConfigMapList');
  t.same(decoded.items, items, 'the list alone says what its items are');
});

t.test('tables that tell one object by the others', async (t) => {
  const { http, client } = await serveApi(t, { logLevel: 'silent' });
  const names = async (list: string): Promise<string[]> =>
    (await http.get(list, { accept: as('Table') })).body.rows.map(({ cells }: { cells: string[] }) => cells[0]);
  const classes = '/apis/storage.k8s.io/v1/storageclasses';
  const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' };
  await http.send('POST', classes, { metadata: { name: 'fast', annotations }, provisioner: 'example.com/disk' });
  await http.send('POST', classes, { metadata: { name: 'slow' }, provisioner: 'example.com/tape' });
  t.same(await names(classes), ['fast (default)', 'local-path', 'slow']);
  const [first] = await names('/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas');
  t.equal(first, 'exempt', 'the schema that is asked first');
  await Promise.all(
    Array.from({ length: 250 }, (_, i) =>
      client.create(storageclasses, { metadata: { name: `tape-${i}` }, provisioner: 'example.com/tape' }),
    ),
  );
  t.equal((await names(classes))[0], 'fast (default)', 'in a long list, too');
  const none = await http.get('/api/v1/secrets', { accept: as('PartialObjectMetadataList') });
  t.equal(none.body.items, null, 'what is sent for no objects at all');
});

t.test('a client that leaves in the middle of a list costs nothing more', async (t) => {
  const { server, http, client } = await serveApi(t, { logLevel: 'silent' });
  for (let i = 0; i < 260; i++) {
    await client.create(configmaps, {
      metadata: { namespace: 'default', name: `item-${i}` },
      data: { text: 'x'.repeat(20_000) },
    });
  }
  for (const accept of ['application/json', 'application/vnd.kubernetes.protobuf']) {
    const gone = new AbortController();
    const response = await request(server.api.url + path, {
      dispatcher: http.agent,
      headers: { accept },
      signal: gone.signal,
    });
    response.body.on('error', () => {});
    gone.abort();
    t.equal((await http.get(`${path}/item-0`)).code, 200);
  }
});
