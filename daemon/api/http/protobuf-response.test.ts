import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import t from 'tap';
import { startingWith } from '../../lib/testing/starting-with.ts';
import { decodeProtobuf, openEnvelope } from '../protobuf/decode.ts';
import { decodeObject, encodeObject } from '../protobuf/envelope.ts';
import { startTestingServer, type TestingServer } from '../testing/server.ts';

const protobuf = 'application/vnd.kubernetes.protobuf';

function send(
  server: TestingServer,
  method: string,
  path: string,
  accept: string,
  body?: Buffer,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const { cert, key } = server.admin;
    const headers = { Accept: accept, ...(body === undefined ? {} : { 'Content-Type': protobuf }) };
    const call = request(
      new URL(path, server.api.url),
      { method, headers, ca: server.ca, cert, key, agent: false },
      resolve,
    );
    call.on('error', reject);
    call.end(body);
  });
}

async function read(response: IncomingMessage): Promise<Buffer> {
  const chunks = await Array.fromAsync(response);
  return Buffer.concat(chunks);
}

t.test('built-in kinds in protobuf', async (t) => {
  const server = await startTestingServer({ logLevel: 'silent' });
  t.teardown(() => server.stop());
  const configMap = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'a', labels: { b: 'c' } },
    data: { d: 'e' },
  };
  const collection = '/api/v1/namespaces/default/configmaps';

  const created = await send(server, 'POST', collection, protobuf, encodeObject(configMap));
  t.equal(created.statusCode, 201);
  t.equal(created.headers['content-type'], protobuf);
  t.match(decodeObject(await read(created)), configMap);

  const list = await send(server, 'GET', `${collection}?labelSelector=b`, `${protobuf},application/json`);
  t.equal(list.headers['content-type'], protobuf);
  t.match(decodeObject(await read(list)), {
    kind: 'ConfigMapList',
    items: [{ metadata: { name: 'a' }, data: { d: 'e' } }],
  });

  const as = ';as=PartialObjectMetadata;g=meta.k8s.io;v=v1';
  const partial = openEnvelope(await read(await send(server, 'GET', `${collection}/a`, protobuf + as)));
  t.strictSame([partial.apiVersion, partial.kind], ['meta.k8s.io/v1', 'PartialObjectMetadata']);
  const reader = new BinaryReader(partial.raw);
  reader.tag();
  t.match(decodeProtobuf('io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta', reader.bytes()), configMap.metadata);

  await t.test("a ControllerRevision's data is escaped as by Go, since kubectl compares its bytes", async (t) => {
    const revisions = '/apis/apps/v1/namespaces/default/controllerrevisions';
    const revision = { apiVersion: 'apps/v1', kind: 'ControllerRevision', metadata: { name: 'a' }, data: { a: '<&>' } };
    await read(await send(server, 'POST', revisions, protobuf, encodeObject(revision)));
    for (const accept of ['application/json', protobuf])
      for (const path of [revisions, `${revisions}/a`])
        t.match(
          `${await read(await send(server, 'GET', path, accept))}`,
          '{"a":"\\u003c\\u0026\\u003e"}',
          `${accept} ${path}`,
        );
  });

  const missing = await send(server, 'GET', `${collection}/none`, `${protobuf},application/json`);
  t.strictSame([missing.statusCode, missing.headers['content-type']], [404, protobuf]);
  t.match(decodeObject(await read(missing)), { kind: 'Status', reason: 'NotFound', code: 404 });

  const table = await send(server, 'GET', collection, `${protobuf};as=Table;g=meta.k8s.io;v=v1`);
  t.equal(table.statusCode, 406);
  await read(table);
});

t.test('a watch frame holds the event and the object in its envelope', async (t) => {
  const server = await startTestingServer({ logLevel: 'silent' });
  t.teardown(() => server.stop());
  const path = '/api/v1/namespaces?watch=true&fieldSelector=metadata.name%3Ddefault';
  const watch = await send(server, 'GET', path, `${protobuf};stream=watch`);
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
  const server = await startTestingServer({ logLevel: 'silent' });
  t.teardown(() => server.stop());
  const get = async (path: string, accept = protobuf) => {
    const response = await send(server, 'GET', path, accept);
    return { type: response.headers['content-type'], body: await read(response) };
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
  const watch = await send(server, 'GET', '/api/v1/pods?watch=1', 'application/yaml');
  t.match([watch.statusCode, (await read(watch)).toString()], [406, /application\/json;stream=watch/]);
});
