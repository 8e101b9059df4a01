import { json } from 'node:stream/consumers';
import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { serveHttps } from '../testing/backends.ts';
import type { Answer } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, untilCrd } from '../testing/set-up.ts';

interface Endpoint {
  apiVersion: string;
  spec: { address?: string; host?: string; port?: number };
}

/** v1 has `address: host:port`, v2 `host` and `port`. */
function convert(object: Endpoint, apiVersion: string): Endpoint {
  const { address, host, port } = object.spec;
  if (apiVersion === object.apiVersion) throw new Error('nothing to convert');
  if (apiVersion.endsWith('/v1')) return { ...object, apiVersion, spec: { address: `${host}:${port}` } };
  const [name = '', number = ''] = (address ?? '').split(':');
  return { ...object, apiVersion, spec: { host: name, port: Number(number) } };
}

let isFailing = false;
const converter = await serveHttps(t, async (request, response) => {
  const review = (await json(request)) as { request: { uid: string; desiredAPIVersion: string; objects: Endpoint[] } };
  const { uid, desiredAPIVersion, objects } = review.request;
  const answer = isFailing
    ? { uid, result: { status: 'Failure', message: 'not today' } }
    : { uid, result: { status: 'Success' }, convertedObjects: objects.map((one) => convert(one, desiredAPIVersion)) };
  response.setHeader('content-type', 'application/json');
  response.end(JSON.stringify({ apiVersion: 'apiextensions.k8s.io/v1', kind: 'ConversionReview', response: answer }));
});

const path = (version: string) => `/apis/example.com/${version}/namespaces/default/endings`;

const typed = (version: string) => ({ apiVersion: `example.com/${version}`, kind: 'Ending' });

t.test('conversion by a webhook', async (t) => {
  const { server, http } = await serveApi(t);
  const version = (name: string, storage: boolean, properties) => {
    const schema = { type: 'object', properties: { spec: { type: 'object', properties } } };
    const selectableFields = [{ jsonPath: name === 'v1' ? '.spec.address' : '.spec.host' }];
    return crdVersion(name, schema, { storage, selectableFields });
  };
  const v2Fields = { host: { type: 'string' }, port: { type: 'integer', maximum: 100 } };
  const versions = [version('v1', true, { address: { type: 'string' } }), version('v2', false, v2Fields)];
  const clientConfig = { url: `${converter.url}/convert`, caBundle: btoa(converter.ca) };
  const conversion = { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } };
  const made = await http.post(crds, customDefinition('Ending', { versions, conversion }));
  t.equal(made.code, 201, made.text);
  await untilCrd(http, 'endings.example.com');

  await t.test('each version shows its own form, and one is stored', async (t) => {
    await http.post(path('v1'), { ...typed('v1'), metadata: { name: 'one' }, spec: { address: 'a:1' } });
    t.match((await http.get(`${path('v2')}/one`)).body, { apiVersion: 'example.com/v2', spec: { host: 'a', port: 1 } });
    const two = await http.post(path('v2'), {
      ...typed('v2'),
      metadata: { name: 'two' },
      spec: { host: 'b', port: 2 },
    });
    t.match(two.body, { apiVersion: 'example.com/v2', spec: { host: 'b', port: 2 }, metadata: { generation: 1 } });
    const stored = await server.store.range({ key: Buffer.from('/registry/example.com/endings/default/two') });
    t.match(JSON.parse(stored.kvs[0]!.value.toString()), { apiVersion: 'example.com/v1', spec: { address: 'b:2' } });
    const list = (await http.get(path('v2'))).body.items.map(({ spec }: Endpoint) => spec);
    t.same(list, [
      { host: 'a', port: 1 },
      { host: 'b', port: 2 },
    ]);
    const patched = await http.merge(`${path('v2')}/two`, { spec: { port: 3 } });
    t.same(patched.body.spec, { host: 'b', port: 3 });
    t.equal((await http.merge(`${path('v2')}/two`, { spec: { port: 101 } })).code, 422);
    t.equal((await http.get(`${path('v1')}/two`)).body.spec.address, 'b:3');
  });

  await t.test('a watch converts what it tells', async (t) => {
    const events: string[] = [];
    const watching = http.watch(`${path('v2')}?watch=true`);
    for await (const { type, object } of watching) {
      const { metadata, spec } = object;
      events.push(`${type} ${metadata.name} ${spec.host}:${spec.port}`);
      if (events.length === 2) await http.merge(`${path('v1')}/one`, { spec: { address: 'c:9' } });
      if (events.length === 3) break;
    }
    t.same(events, ['ADDED one a:1', 'ADDED two b:3', 'MODIFIED one c:9']);
  });

  await t.test('field selectors look at the form that is shown', async (t) => {
    const made = (name: string, address: string) =>
      http.post(path('v1'), { ...typed('v1'), metadata: { name }, spec: { address } });
    const events: string[] = [];
    const started = (await http.get(path('v2'))).body.metadata.resourceVersion;
    await made('s1', 'x:1');
    await made('s2', 'y:1');
    await http.merge(`${path('v1')}/s1`, { spec: { address: 'x:2' } });
    await http.merge(`${path('v1')}/s1`, { spec: { address: 'z:2' } });
    for await (const { type, object } of http.watch(
      `${path('v2')}?watch=true&fieldSelector=spec.host=x&resourceVersion=${started}`,
    )) {
      const { metadata, spec } = object;
      events.push(`${type} ${metadata.name} ${spec.host}:${spec.port}`);
      if (events.length === 3) break;
    }
    t.same(events, ['ADDED s1 x:1', 'MODIFIED s1 x:2', 'DELETED s1 x:2']);
    await made('s3', 'y:2');
    const found = (await http.get(`${path('v2')}?fieldSelector=spec.host=y`)).body.items;
    t.same(
      found.map(({ metadata }: Answer['body']) => metadata.name),
      ['s2', 's3'],
    );
    t.equal((await http.delete(`${path('v2')}?fieldSelector=spec.host=y`)).code, 200);
    t.equal((await http.delete(`${path('v1')}/s1`)).code, 200);
  });

  await t.test('a conversion that fails is an error of the server', async (t) => {
    await http.post(path('v1'), { ...typed('v1'), metadata: { name: 'three' }, spec: { address: 'd:4' } });
    isFailing = true;
    const failed = await http.get(`${path('v2')}/three`);
    t.equal(failed.code, 500);
    t.equal(failed.body.message, 'conversion webhook for example.com/v1, Kind=Ending failed: not today');
    t.equal((await http.get(`${path('v1')}/three`)).code, 200, 'the stored version needs none');
    isFailing = false;
    t.equal((await http.delete(`${path('v2')}/three`)).code, 200);
  });

  await t.test('what was stored in another version than today shows its own form in each', async (t) => {
    const versions = [version('v1', false, { address: { type: 'string' } }), version('v2', true, v2Fields)];
    const changed = await http.merge(`${crds}/endings.example.com`, { spec: { versions } });
    t.equal(changed.code, 200, changed.text);
    await http.post(path('v1'), { ...typed('v1'), metadata: { name: 'later' }, spec: { address: 'e:5' } });
    const stored = await server.store.range({ key: Buffer.from('/registry/example.com/endings/default/later') });
    t.match(JSON.parse(stored.kvs[0]!.value.toString()), {
      apiVersion: 'example.com/v2',
      spec: { host: 'e', port: 5 },
    });
    const shown = async (name: string) =>
      (await http.get(path(name))).body.items.map(({ apiVersion, spec }: Endpoint) => ({ apiVersion, spec }));
    t.same(await shown('v1'), [
      { apiVersion: 'example.com/v1', spec: { address: 'e:5' } },
      { apiVersion: 'example.com/v1', spec: { address: 'c:9' } },
      { apiVersion: 'example.com/v1', spec: { address: 'b:3' } },
    ]);
    t.same(await shown('v2'), [
      { apiVersion: 'example.com/v2', spec: { host: 'e', port: 5 } },
      { apiVersion: 'example.com/v2', spec: { host: 'c', port: 9 } },
      { apiVersion: 'example.com/v2', spec: { host: 'b', port: 3 } },
    ]);
  });
});
