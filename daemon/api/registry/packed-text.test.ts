import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { configmaps, secrets } from '../../apimachinery/types/resources.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { customRows } from '../customresources/custom-descriptor.ts';
import { resourceRows } from '../resources/table.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds } from '../testing/set-up.ts';
import { selectionOf, selects } from './selection.ts';
import { encodeForStore, StoredObject } from './stored-object.ts';
import { dropUnpacked } from './unpacked-texts.ts';

const text = 'ü€ and more '.repeat(10_000);
const builtIn = (resource: string) => resourceRows.find(({ storage }) => storage === resource)!;
const stored = (row, object: object) => StoredObject.fromStore(row, 'a/b', 7, encodeForStore(row, object));

function crd(group: string, spec: object = {}) {
  const properties = { text: { type: 'string' }, size: { type: 'integer' }, color: { type: 'string' }, ...spec };
  const schema = { type: 'object', properties: { spec: { type: 'object', properties } } };
  const selectableFields = [{ jsonPath: '.spec.color' }];
  const versions = ['v1', 'v2'].map((name) => crdVersion(name, schema, { selectableFields }));
  return customDefinition('Report', { group, versions });
}

t.test('only large objects that no component holds decoded count for less', async (t) => {
  const rows = [
    [builtIn('configmaps'), { data: { text } }, true],
    [builtIn('configmaps'), { data: { text: 'short' } }, false],
    [builtIn('secrets'), { type: 'helm.sh/release.v1', data: { text: btoa('x'.repeat(1e5)) } }, true],
    [builtIn('secrets'), { type: 'kubernetes.io/tls', data: { text: btoa('x'.repeat(1e5)) } }, false],
    [builtIn('pods'), { metadata: { annotations: { text } } }, false],
    [customRows(crd('scan.test'), 'a').storage, { spec: { text } }, true],
    [customRows(crd('helm.cattle.io'), 'a').storage, { spec: { text } }, false],
  ] as const;
  for (const [row, object, isPacked] of rows) {
    const { cost, size } = stored(row, object);
    t.ok(isPacked ? cost > size / 32 && cost < size / 16 : cost > size, `${row.storage}: ${cost} for ${size}`);
  }
  const finalizers = Array.from({ length: 5000 }, (_, index) => `example.com/${index}`);
  t.ok(stored(builtIn('configmaps'), { metadata: { finalizers } }).cost > 90_000, 'metadata stays in the heap');
});

t.test('packed objects stay outside the heap, however they are read', async (t) => {
  setFlagsFromString('--expose-gc');
  const heapUsed = async () => {
    dropUnpacked();
    await new Promise(setImmediate);
    runInNewContext('gc')();
    return process.memoryUsage().heapUsed;
  };
  const { storage, served } = customRows(crd('scan.test'), 'b');
  const before = await heapUsed();
  const all = Array.from({ length: 100 }, () => stored(storage, { spec: { text, color: 'red' } }));
  const views = all.flatMap((one) => [one, one.viewAs(served[1]!), one.withRevision(8)]);
  t.ok(views.every((view) => view.json.length > text.length && view.object.spec.text === text));
  t.ok(all.every((one) => selects(selectionOf(served[1]!, { fieldSelector: 'spec.color=red' }), one)));
  t.ok((await heapUsed()) - before < (all.length * text.length) / 4);
});

t.test('clients get what they wrote, also from a server that has only read it from the store', async (t) => {
  const store = new MemoryStore();
  const serve = () => serveApi(t, { store, logLevel: 'silent' });
  const [writer, reader] = [await serve(), await serve()];
  const reports = (version: string) => `/apis/scan.test/${version}/namespaces/default/reports`;
  await writer.http.post(crds, crd('scan.test'));
  for (const { http } of [writer, reader])
    await eventually('the CRD is served', async () => (await http.get(reports('v1'))).code === 200);
  const metadata = { name: 'a', labels: { a: 'b' }, annotations: { note: '}"ü' } };
  const report = JSON.stringify({
    apiVersion: 'scan.test/v1',
    kind: 'Report',
    metadata,
    spec: { text, color: 'red', size: 1 },
  });
  const created = await writer.http.post(reports('v1'), report.replace('"size":1', '"size":9007199254740993'));
  const map = await writer.client.create(configmaps, {
    metadata: { ...metadata, namespace: 'default' },
    data: { text },
  });
  await writer.client.create(secrets, { metadata: { ...metadata, namespace: 'default' }, stringData: { text } });

  for (const { http, client } of [writer, reader]) {
    dropUnpacked();
    for (const version of ['v1', 'v2']) {
      const list = await http.get(`${reports(version)}?labelSelector=a=b&fieldSelector=spec.color=red`);
      t.same(list.body.items, [{ ...created.body, apiVersion: `scan.test/${version}` }]);
      t.match(list.text, '"size":9007199254740993');
    }
    t.same((await http.get('/api/v1/namespaces/default/configmaps/a')).body, JSON.parse(JSON.stringify(map)));
    t.equal(
      (await client.list(secrets, { fieldSelector: 'type=Opaque' })).items[0]!.data!['text'],
      Buffer.from(text).toString('base64'),
    );
    const { annotations: _annotations, managedFields: _managedFields, ...short } = map.metadata;
    t.same((await client.list(configmaps, { labelSelector: 'a=b', metadataOnly: true })).items, [{ metadata: short }]);
  }

  const deletions = reader.http.watch(
    `/api/v1/configmaps?watch=true&resourceVersion=${map.metadata.resourceVersion}&labelSelector=a=b`,
  );
  await writer.client.delete(configmaps, { namespace: 'default', name: 'a' });
  const { type, object } = (await deletions.next()).value;
  t.same([type, object.data], ['DELETED', { text }]);
  t.ok(Number(object.metadata.resourceVersion) > Number(map.metadata.resourceVersion));

  const { spec } = crd('scan.test', { added: { type: 'string', default: 'later' } });
  await writer.http.merge(`${crds}/reports.scan.test`, { spec });
  await eventually(
    'a new default',
    async () => (await reader.http.get(`${reports('v1')}/a`)).body.spec?.added === 'later',
  );
  dropUnpacked();
  t.equal((await reader.http.get(`${reports('v1')}/a`)).body.spec.added, 'later');
});
