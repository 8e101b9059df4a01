// Where the manifests directory does more than `kubectl apply`, and how it takes over objects that others have applied.
import { gzipSync } from 'node:zlib';
import t from 'tap';
import { serveApi } from '../../../daemon/api/testing/serve-api.ts';
import { crds, untilCrd } from '../../../daemon/api/testing/set-up.ts';
import { customDefinition } from '../../../daemon/apimachinery/testing/custom-kind.ts';
import { manifestApplier } from '../../../daemon/manifests/testing/applier.ts';

const { server, http } = await serveApi(t);
const { api, store, apply } = manifestApplier(t, server);

const pathOf = ({ apiVersion, kind, metadata }) =>
  `/${apiVersion === 'v1' ? 'api' : 'apis'}/${apiVersion}/namespaces/default/${kind.toLowerCase()}s/${metadata.name}`;
const read = async (object) => (await http.get(pathOf(object))).body;
const applied = async (object) => apply(object).then(() => read(object));

async function applyAsRelease6(object) {
  const { code, text } = await http.patch(
    `${pathOf(object)}?fieldManager=balsa-manifests&force=true`,
    'apply-patch+yaml',
    object,
  );
  if (code >= 300) throw new Error(text);
}

const core = (kind: string, name: string, fields = {}, metadata = {}) => ({
  apiVersion: 'v1',
  kind,
  metadata: { name, ...metadata },
  ...fields,
});

const deployment = (name: string, container = {}, spec = {}, pod = {}) => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name },
  spec: {
    ...spec,
    selector: { matchLabels: { app: name } },
    template: {
      metadata: { labels: { app: name } },
      spec: { ...pod, containers: [{ name: 'c', image: 'a', ...container }] },
    },
  },
});
const containerOf = (object) => object.spec.template.spec.containers[0];

await t.test('elements with the same merge key are added, changed and removed one by one', async (t) => {
  for (const values of [['UTC', 'CET'], ['UTC', 'EET'], ['EET'], ['UTC', 'UTC', 'CET']]) {
    const env = values.map((value) => ({ name: 'TZ', value }));
    t.strictSame(containerOf(await applied(deployment('twice', { env }))).env, env);
  }
  const [tcp, udp] = [
    { name: 'tcp', port: 53 },
    { name: 'udp', port: 53, protocol: 'UDP' },
  ];
  for (const ports of [[tcp], [udp, tcp], [udp], [tcp, udp], [tcp]]) {
    const { spec } = await applied(core('Service', 'dns', { spec: { ports } }));
    t.strictSame(
      spec.ports,
      ports.map((port) => ({ protocol: 'TCP', targetPort: 53, ...port })),
    );
  }
});

await t.test("others' metadata stays, and so does what they have put in the place of an old null", async (t) => {
  const own = { labels: { own: '1' }, finalizers: ['example.com/own'] };
  const first = core('ConfigMap', 'shared', { data: null }, own);
  await apply(first);
  const metadata = { labels: { other: '1' }, finalizers: ['example.com/own', 'example.com/other'] };
  await http.merge(pathOf(first), { metadata, data: { key: 'generated' } });
  const edited = await applied(core('ConfigMap', 'shared', { data: null }));
  t.strictSame(
    [edited.metadata.labels, edited.metadata.finalizers, edited.data],
    [{ other: '1' }, ['example.com/other'], { key: 'generated' }],
  );
});

await t.test('applying again writes nothing, and the record has no values', async (t) => {
  const secret = core('Secret', 'again', { stringData: { password: 'hunter2' }, data: { empty: null } });
  const first = await applied(secret);
  t.strictSame(await applied(secret), first);
  const { kvs } = await store.range({ key: Buffer.from('/balsa/applied-manifests/Secret again') });
  t.match(String(kvs[0].value), /password/);
  t.notMatch(String(kvs[0].value), /hunter2/);
});

await t.test('a saved object, a large one, and one that is changed at the same moment', async (t) => {
  const data = { large: 'x'.repeat(500_000) };
  const saved = await applied(
    core('ConfigMap', 'saved', { data }, { resourceVersion: '1', uid: 'of-another-cluster' }),
  );
  const { json } = api;
  api.json = async (request) => {
    if (request.method === 'PUT') {
      api.json = json;
      await http.merge(pathOf(saved), { data: { other: '1' } });
    }
    return json(request);
  };
  t.strictSame((await applied({ ...saved, data: { small: '1' } })).data, { other: '1', small: '1' });
});

await t.test(
  'an edit that the API refuses leaves the object, and the next edit removes what the one before had',
  async (t) => {
    const first = await applied(core('Secret', 'typed', { type: 'a', data: { old: 'YQ==' } }));
    await t.rejects(apply(core('Secret', 'typed', { type: 'b', data: {} })), /field is immutable/);
    t.strictSame(await read(first), first);
    t.strictSame((await applied(core('Secret', 'typed', { type: 'a', data: { new: 'YQ==' } }))).data, { new: 'YQ==' });
  },
);

await t.test("a custom resource keeps its nulls and others' long integers", async (t) => {
  await http.create(crds, customDefinition('Widget'));
  await untilCrd(http, 'widgets.example.com');
  const widget = (spec) => ({ apiVersion: 'example.com/v1', kind: 'Widget', metadata: { name: 'a' }, spec });
  await apply(widget({ values: { a: 1 } }));
  await http.merge(pathOf(widget({})), '{"spec":{"id":9007199254740993}}');
  t.strictSame((await applied(widget({ values: { a: null, b: null } }))).spec.values, { a: null, b: null });
  t.strictSame((await applied(widget({ values: { b: null } }))).spec.values, { b: null });
  t.match((await http.get(pathOf(widget({})))).text, '"id":9007199254740993');
});

await t.test('an object of 0.6.0 is left as it is until its manifest changes', async (t) => {
  const placeholder = core('ConfigMap', 'placeholder', { data: null });
  await applyAsRelease6(placeholder);
  await http.merge(pathOf(placeholder), { data: { key: 'generated' } });
  const env = [{ name: 'A', value: '1' }];
  const old = deployment('old', { env, ports: [{ containerPort: 80 }] }, {}, { nodeSelector: { a: '1', b: '1' } });
  for (const object of [placeholder, core('ConfigMap', 'blank', { data: { password: null } }), old]) {
    await applyAsRelease6(object);
    const before = await read(object);
    for (const start of [1, 2]) t.strictSame(await applied(object), before, `${object.metadata.name}, start ${start}`);
  }
});

await t.test('what 0.6.0 has applied can be removed, also after a rollback', async (t) => {
  const variable = (name: string) => ({ name, value: '1' });
  const first = deployment(
    'edited',
    { env: [variable('A')], ports: [{ containerPort: 80 }] },
    {},
    { nodeSelector: { a: '1', b: '1' } },
  );
  await applyAsRelease6(first);
  const patch = { spec: { template: { spec: { containers: [{ name: 'c', env: [variable('OTHER')] }] } } } };
  await http.patch(pathOf(first), 'strategic-merge-patch+json', patch);

  const second = (more = {}) =>
    deployment('edited', { env: [], ...more }, { strategy: { type: 'Recreate' } }, { nodeSelector: { a: '1' } });
  const edited = await applied(second());
  t.strictSame([containerOf(edited).env, containerOf(edited).ports], [[variable('OTHER')], undefined]);
  t.strictSame([edited.spec.strategy, edited.spec.template.spec.nodeSelector], [{ type: 'Recreate' }, { a: '1' }]);

  await applyAsRelease6(second({ args: ['rolled-back'] }));
  // The entry's time counts in seconds, and this test takes less than one.
  const { managedFields } = (await read(first)).metadata;
  managedFields.find(({ operation }) => operation === 'Apply').time = '2100-01-01T00:00:00Z';
  await http.merge(pathOf(first), { metadata: { managedFields, labels: { time: 'later' } } });
  t.equal(containerOf(await applied(second())).args, undefined);
});

await t.test("what k3s has applied is removed, and what kubectl has only if it is in the manifest's way", async (t) => {
  const probed = (name: string) => deployment(name, { args: ['old'], livenessProbe: { httpGet: { port: 80 } } });
  const create = (name: string, annotations) =>
    http.create('/apis/apps/v1/namespaces/default/deployments', { ...probed(name), metadata: { name, annotations } });
  await create('k3s', {
    'objectset.rio.cattle.io/owner-gvk': 'k3s.cattle.io/v1, Kind=Addon',
    'objectset.rio.cattle.io/applied': gzipSync(JSON.stringify(probed('k3s')))
      .toString('base64')
      .replace(/=+$/, ''),
  });
  t.equal(containerOf(await applied(deployment('k3s'))).args, undefined);

  await create('kubectl', { 'kubectl.kubernetes.io/last-applied-configuration': JSON.stringify(probed('kubectl')) });
  t.strictSame(containerOf(await applied(deployment('kubectl'))).args, ['old']);
  const { livenessProbe } = containerOf(
    await applied(deployment('kubectl', { livenessProbe: { tcpSocket: { port: 80 } } })),
  );
  t.strictSame([livenessProbe.httpGet, livenessProbe.tcpSocket], [undefined, { port: 80 }]);
});
