import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { buffer } from 'node:stream/consumers';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import t from 'tap';
import { startingWith } from '../../lib/testing/starting-with.ts';
import { decodeProtobuf, openEnvelope } from '../protobuf/decode.ts';
import { decodeObject, encodeObject } from '../protobuf/envelope.ts';
import { serveApi } from '../testing/serve-api.ts';

const protobuf = 'application/vnd.kubernetes.protobuf';

const { server } = await serveApi(t, { logLevel: 'silent' });

async function send(method: string, path: string, accept: string, body?: Buffer): Promise<IncomingMessage> {
  const headers = { Accept: accept, ...(body === undefined ? {} : { 'Content-Type': protobuf }) };
  const call = request(server.api.url + path, { method, headers, ca: server.ca, ...server.admin, agent: false });
  const [response] = await once(call.end(body), 'response');
  return response;
}

t.test('built-in kinds in protobuf', async (t) => {
  const configMap = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'a', labels: { b: 'c' } },
    data: { d: 'e' },
  };
  const collection = '/api/v1/namespaces/default/configmaps';

  const created = await send('POST', collection, protobuf, encodeObject(configMap));
  t.equal(created.statusCode, 201);
  t.equal(created.headers['content-type'], protobuf);
  t.match(decodeObject(await buffer(created)), configMap);

  const list = await send('GET', `${collection}?labelSelector=b`, `${protobuf},application/json`);
  t.equal(list.headers['content-type'], protobuf);
  t.match(decodeObject(await buffer(list)), {
    kind: 'ConfigMapList',
    items: [{ metadata: { name: 'a' }, data: { d: 'e' } }],
  });

  const as = ';as=PartialObjectMetadata;g=meta.k8s.io;v=v1';
  const partial = openEnvelope(await buffer(await send('GET', `${collection}/a`, protobuf + as)));
  t.strictSame([partial.apiVersion, partial.kind], ['meta.k8s.io/v1', 'PartialObjectMetadata']);
  const reader = new BinaryReader(partial.raw);
  reader.tag();
  t.match(decodeProtobuf('io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta', reader.bytes()), configMap.metadata);

  await t.test("a ControllerRevision's data is escaped as by Go, since kubectl compares its bytes", async (t) => {
    const revisions = '/apis/apps/v1/namespaces/default/controllerrevisions';
    const revision = { apiVersion: 'apps/v1', kind: 'ControllerRevision', metadata: { name: 'a' }, data: { a: '<&>' } };
    await buffer(await send('POST', revisions, protobuf, encodeObject(revision)));
    for (const accept of ['application/json', protobuf])
      for (const path of [revisions, `${revisions}/a`])
        t.match(
          `${await buffer(await send('GET', path, accept))}`,
          '{"a":"\\u003c\\u0026\\u003e"}',
          `${accept} ${path}`,
        );
  });

  const missing = await send('GET', `${collection}/none`, `${protobuf},application/json`);
  t.strictSame([missing.statusCode, missing.headers['content-type']], [404, protobuf]);
  t.match(decodeObject(await buffer(missing)), { kind: 'Status', reason: 'NotFound', code: 404 });

  const table = await send('GET', collection, `${protobuf};as=Table;g=meta.k8s.io;v=v1`);
  t.equal(table.statusCode, 406);
  await buffer(table);
});

t.test('a watch frame holds the event and the object in its envelope', async (t) => {
  const path = '/api/v1/namespaces?watch=true&fieldSelector=metadata.name%3Ddefault';
  const watch = await send('GET', path, `${protobuf};stream=watch`);
  t.equal(watch.headers['content-type'], `${protobuf};stream=watch`);
  for await (const chunk of watch) {
    const bytes = chunk as Buffer;
    const length = bytes.readUInt32BE();
    const reader = new BinaryReader(bytes.subarray(4, 4 + length));
    reader.tag();
    t.equal(reader.string(), 'ADDED');
    reader.tag();
    const raw = new BinaryReader(reader.bytes());
    raw.tag();
    t.match(decodeObject(Buffer.from(raw.bytes())), {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: 'default' },
    });
    break;
  }
});

t.test('discovery in protobuf, and what is no API object in JSON all the same', async (t) => {
  const get = async (path: string, accept = protobuf) => {
    const response = await send('GET', path, accept);
    return { type: response.headers['content-type'], body: await buffer(response) };
  };
  const documents: [path: string, definition: string, holds: object][] = [
    ['/api', 'APIVersions', { versions: ['v1'] }],
    ['/api/v1', 'APIResourceList', { groupVersion: 'v1' }],
    ['/apis', 'APIGroupList', { groups: startingWith({ versions: [{ version: 'v1' }] }) }],
    ['/apis/apps', 'APIGroup', { name: 'apps', preferredVersion: { groupVersion: 'apps/v1', version: 'v1' } }],
    ['/apis/apps/v1', 'APIResourceList', { groupVersion: 'apps/v1' }],
  ];
  for (const [path, kind, holds] of documents) {
    const { type, body } = await get(path);
    const envelope = openEnvelope(body);
    t.strictSame([type, envelope.kind], [protobuf, kind], path);
    t.match(decodeProtobuf(`io.k8s.apimachinery.pkg.apis.meta.v1.${kind}`, envelope.raw), holds);
  }
  // As client-go asks; protobuf alone is refused.
  const version = await get('/version', `${protobuf}, */*`);
  t.strictSame([version.type, JSON.parse(version.body.toString()).major], ['application/json', '1']);
  const watch = await send('GET', '/api/v1/pods?watch=1', 'application/yaml');
  t.match([watch.statusCode, (await buffer(watch)).toString()], [406, /application\/json;stream=watch/]);
});
