// Nulls and empty values in a server-side apply. The rig's `histories` compare generated ones with kube-apiserver.
import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, untilCrd } from '../testing/set-up.ts';

const { http } = await serveApi(t);

const applier =
  (collection: string, type: object) =>
  async (name: string, { metadata = {}, ...fields }, manager = 'a', subresource = '') => {
    const config = { ...type, metadata: { name, ...metadata }, ...fields };
    const path = `${collection}/${name}${subresource}?fieldManager=${manager}`;
    const { code, body } = await http.patch(path, 'apply-patch+yaml', config);
    if (code >= 300) throw new Error(body.message);
    return body;
  };
const ownedBy = ({ metadata }, name: string) =>
  metadata.managedFields.find(({ manager }) => manager === name)?.fieldsV1;

const applyTemplate = applier('/api/v1/namespaces/default/podtemplates', { apiVersion: 'v1', kind: 'PodTemplate' });
async function applyPod(name: string, container: object, spec = {}, manager = 'a') {
  const containers = [{ name: 'c', image: 'a', ...container }];
  return (await applyTemplate(name, { template: { spec: { containers, ...spec } } }, manager)).template.spec;
}

const text = { type: 'string' };
const set = { type: 'array', 'x-kubernetes-list-type': 'set', items: text };
const properties = {
  mirror: { type: 'object', nullable: true, required: ['url'], properties: { url: text } },
  zones: { ...set, nullable: true },
  free: { type: 'object', nullable: true, 'x-kubernetes-preserve-unknown-fields': true },
  listed: { type: 'object', nullable: true, properties: { zones: set, url: text } },
  strict: { type: 'object', properties: { url: text } },
  defaulted: { type: 'object', default: { url: 'default' }, properties: { url: text } },
};
const part = { type: 'object', properties };
const version = crdVersion(
  'v1',
  { type: 'object', properties: { spec: part, status: part } },
  { subresources: { status: {} } },
);
await http.create(crds, customDefinition('Store', { versions: [version] }));
await untilCrd(http, 'stores.example.com');
const applyStore = applier('/apis/example.com/v1/namespaces/default/stores', {
  apiVersion: 'example.com/v1',
  kind: 'Store',
});
const url = { url: 'a' };
const full = { mirror: url, zones: ['a'], free: { a: { b: 1 } }, strict: url, defaulted: url };
const defaulted = { url: 'default' };

await t.test('null takes away one side of a union', async (t) => {
  const valueFrom = { fieldRef: { fieldPath: 'metadata.name' } };
  await applyPod(
    'union',
    { env: [{ name: 'A', valueFrom }], readinessProbe: { exec: { command: ['a'] } } },
    { volumes: [{ name: 'data', emptyDir: { sizeLimit: '1Gi' } }] },
  );
  const persistentVolumeClaim = { claimName: 'data' };
  const { containers, volumes } = await applyPod(
    'union',
    { env: [{ name: 'A', value: '1', valueFrom: null }], readinessProbe: { exec: null, tcpSocket: { port: 80 } } },
    { volumes: [{ name: 'data', emptyDir: null, persistentVolumeClaim }] },
  );
  t.strictSame(volumes, [{ name: 'data', persistentVolumeClaim }]);
  t.strictSame(containers[0].env, [{ name: 'A', value: '1' }]);
  t.equal(containers[0].readinessProbe.exec, undefined);
});

await t.test("null leaves others' parts, and conflicts over a value that has one owner", async (t) => {
  await applyPod('shared', {}, { securityContext: { runAsUser: 1 } });
  await applyPod('shared', {}, { securityContext: { fsGroup: 2 }, hostname: 'b' }, 'b');
  t.strictSame((await applyPod('shared', {}, { securityContext: null })).securityContext, { fsGroup: 2 });
  await t.rejects(applyPod('shared', {}, { hostname: null }), /conflict with "b": .template.spec.hostname/);
  await t.rejects(applyPod('shared', { env: [null] }), /may not have a null element/);
});

await t.test("a custom resource's field becomes null, its default, or absent, as its schema allows", async (t) => {
  await applyStore('nulls', { metadata: { labels: { a: '1' } }, spec: full });
  const spec = { mirror: null, zones: null, free: null, strict: null, defaulted: null };
  const store = await applyStore('nulls', { metadata: { labels: null }, spec });
  t.strictSame(store.spec, { mirror: null, zones: null, free: null, defaulted });
  t.strictSame(ownedBy(store, 'a'), {
    'f:metadata': { 'f:labels': {} },
    'f:spec': { 'f:defaulted': {}, 'f:free': {}, 'f:mirror': {}, 'f:strict': {}, 'f:zones': {} },
  });
  t.strictSame(await applyStore('nulls', { metadata: { labels: null }, spec }), store);
});

await t.test('a map that loses its last part becomes null too, unless its schema refuses that', async (t) => {
  await applyStore('empty', { spec: full });
  const { spec } = await applyStore('empty', {
    spec: { mirror: {}, zones: [], free: { a: {} }, strict: {}, defaulted: {} },
  });
  t.strictSame(spec, { mirror: null, free: { a: null }, strict: {}, defaulted });
});

await t.test('a struct goes if only empty lists are left in it', async (t) => {
  await applyStore('lists', { spec: { listed: { zones: [], url: 'a' } } });
  t.strictSame((await applyStore('lists', { spec: { listed: null } })).spec, { defaulted });
});

await t.test('a write to the status owns the metadata of a CRD, and none of a custom resource', async (t) => {
  const change = { metadata: { labels: { by: 'status' } }, status: {} };
  const store = await applyStore('empty', change, 'b', '/status');
  t.strictSame([store.metadata.labels, ownedBy(store, 'b')], [undefined, { 'f:status': {} }]);
  const applyCrd = applier(crds, { apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' });
  const crd = await applyCrd('stores.example.com', change, 'b', '/status');
  t.strictSame(ownedBy(crd, 'b')['f:metadata'], { 'f:labels': { 'f:by': {} } });
});
