// What the API server does alone: lists, discovery, field validation, admission and reviews.
import { createLocalJWKSet, jwtVerify } from 'jose';
import t from 'tap';
import { resourceRows } from '../../../daemon/api/resources/table.ts';
import { TestingHttp } from '../../../daemon/api/testing/http.ts';
import { oneOfEach } from '../../../daemon/api/testing/objects.ts';
import { startTestingServer } from '../../../daemon/api/testing/server.ts';
import { apiVersionOf } from '../../../daemon/apimachinery/resource.ts';
import { eventually, lastAnswer } from '../../../daemon/lib/testing/eventually.ts';
import { startEchoWebhook } from '../../rigs/differential/echo-webhook.ts';
import { type Json, namesOf, Rest, versionPath } from './rest.ts';

const server = await startTestingServer();
const http = new TestingHttp(server);
const rest = new Rest(http);
const webhook = await startEchoWebhook(server);
const clientConfig = JSON.parse(webhook.texts['webhook']);
t.teardown(async () => {
  webhook.stop();
  await http.close();
  await server.stop();
});

const object = (properties: object, more = {}) => ({ type: 'object', properties, ...more });
const open = { 'x-kubernetes-preserve-unknown-fields': true };
const text = { type: 'string' };
const version = (name: string, openAPIV3Schema: object, more = {}) => ({
  name,
  served: true,
  storage: name === 'v1',
  schema: { openAPIV3Schema },
  ...more,
});

async function define(kind: string, versions: object[], more = {}): Promise<void> {
  const plural = `${kind.toLowerCase()}s`;
  const spec = { group: 'example.com', scope: 'Cluster', names: { kind, plural }, versions, ...more };
  await rest.create('customresourcedefinitions', `${plural}.example.com`, { spec });
  await rest.waitFor(`/apis/example.com/v1/${plural}`, Boolean);
}

t.test('a list comes in chunks of one revision, and goes on at a newer one after a compaction', async (t) => {
  for (const name of 'abcde') await rest.create('podtemplates', name, oneOfEach['/podtemplates']);
  const after = ({ metadata }: Json) => rest.path(`podtemplates?limit=2&continue=${metadata.continue}`);
  const summary = (page: Json) => [
    namesOf(page).join(''),
    page.metadata.remainingItemCount,
    page.metadata.resourceVersion,
  ];
  const first = await rest.get('podtemplates?limit=2');
  const old = first.metadata.resourceVersion;
  const { metadata } = await rest.create('configmaps', 'unrelated');
  await rest.get('configmaps');
  t.same([first, await rest.get(after(first))].map(summary), [
    ['ab', 3, old],
    ['cd', 1, old],
  ]);

  await server.store.compact(Number(metadata.resourceVersion));
  const { body: expired } = await http.get(after(first));
  t.has(expired, { code: 410, reason: 'Expired' }, 'although no pod template has changed');
  await t.rejects(rest.get(`podtemplates?resourceVersion=${old}&resourceVersionMatch=Exact`), /410/);
  const second = await rest.get(after(expired));
  const newer = second.metadata.resourceVersion;
  t.not(newer, old);
  t.same([second, await rest.get(after(second))].map(summary), [
    ['cd', 1, newer],
    ['e', undefined, newer],
  ]);
});

t.test('plain and aggregated discovery have every built-in resource, and a new CRD', async (t) => {
  await define('Lamp', [version('v1', object({}))]);
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  const answers = await Promise.all(
    ['/api', '/apis'].map((path) => http.get(path, { accept: `${accept},application/json` })),
  );
  t.same(
    answers.map(({ headers }) => headers['content-type']),
    [accept, accept],
  );
  const groups = answers.flatMap(({ body }) => body.items);
  const others = [
    { group: 'authentication.k8s.io', version: 'v1', resource: 'tokenreviews', kind: 'TokenReview' },
    {
      group: 'authorization.k8s.io',
      version: 'v1',
      resource: 'selfsubjectaccessreviews',
      kind: 'SelfSubjectAccessReview',
    },
    { group: 'autoscaling', version: 'v1', resource: 'horizontalpodautoscalers', kind: 'HorizontalPodAutoscaler' },
    { group: 'example.com', version: 'v1', resource: 'lamps', kind: 'Lamp' },
  ];
  for (const handle of [...resourceRows.map((row) => row.handle), ...others]) {
    const plain = await rest.get(versionPath(handle));
    const aggregated = groups
      .find(({ metadata }) => (metadata.name ?? '') === handle.group)
      .versions.find(({ version }) => version === handle.version)
      .resources.find(({ resource }) => resource === handle.resource);
    t.same(
      [
        plain.groupVersion,
        plain.resources.find(({ name }) => name === handle.resource).kind,
        aggregated.responseKind.kind,
      ],
      [apiVersionOf(handle), handle.kind, handle.kind],
    );
  }
});

t.test('an APIService and its status are patched and replaced, and it is deleted by label', async (t) => {
  const { metadata } = await rest.create('apiservices', '', oneOfEach['apiregistration.k8s.io/apiservices']);
  const target = `apiservices/${metadata.name}`;
  t.equal((await rest.patch(target, { spec: { versionPriority: 77 } })).spec.versionPriority, 77);
  await rest.update(target, (old) => Object.assign(old.metadata, { labels: { sample: 'yes' } }));
  const marked = (type: string) => ({ status: { conditions: [{ type, status: 'True' }] } });
  t.has(await rest.update(`${target}/status`, (old) => Object.assign(old, marked('Replaced'))), marked('Replaced'));
  t.has(await rest.patch(`${target}/status`, marked('Patched')), marked('Patched'));
  await rest.delete('apiservices?labelSelector=sample');
  await t.rejects(rest.get(target), /404/);
});

t.test('strict validation names the unknown and duplicate fields of a built-in kind', async (t) => {
  const refusal = async (body: string) =>
    (await http.post(rest.path('deployments?fieldValidation=Strict'), body)).body.message;
  t.match(
    await refusal('{"spec":{"colour":1,"paused":true,"paused":false}}'),
    'strict decoding error: unknown field "spec.colour", duplicate field "spec.paused"',
  );
  t.match(await refusal('{"metadata":{"colour":1}}'), 'strict decoding error: unknown field "metadata.colour"');
});

t.test('strict validation holds an applied custom resource to its schema', async (t) => {
  const inner = object(
    { metadata: object({ name: text }), spec: object({}) },
    { 'x-kubernetes-embedded-resource': true },
  );
  await define('Shelf', [version('v1', object({ spec: object({ wood: text, inner }, open) }))]);
  await define('Bag', [version('v1', object({}, open))]);
  const apply = (kind: string, tail: string) =>
    http.patch(
      `/apis/example.com/v1/${kind.toLowerCase()}s/a?fieldManager=test&fieldValidation=Strict`,
      'apply-patch+yaml',
      `\napiVersion: example.com/v1\nkind: ${kind}\nmetadata:\n  name: a\n${tail}`,
    );
  for (const [tail, message] of [
    ['colour: red', '.colour: field not declared in schema'],
    ['  colour: red', '.metadata.colour: field not declared in schema'],
    [
      'spec: {inner: {apiVersion: a/v1, kind: B, metadata: {colour: red}}}',
      '.spec.inner.metadata.colour: field not declared in schema',
    ],
    [
      '  colour: red\nspec: {inner: {apiversion: a/v1, kind: B, metadata: {colour: red}}}',
      '.metadata.colour: field not declared in schema',
    ],
    ['spec:\n  wood: oak\n  wood: ash', 'line 8: key "wood" already set in map'],
  ])
    t.match((await apply('Shelf', tail)).body, { status: 'Failure', message });
  t.has(await apply('Shelf', 'spec: {wood: oak}'), { code: 201, body: { spec: { wood: 'oak' } } });
  t.has(await apply('Bag', 'spec: {colour: red}'), { code: 201, body: { spec: { colour: 'red' } } });
});

t.test('field selectors list, watch and delete custom resources in a converted version', async (t) => {
  const selectable = (name: string, field: string) =>
    version(name, object({ [field]: text }), { selectableFields: [{ jsonPath: `.${field}` }] });
  const conversion = { strategy: 'Webhook', webhook: { clientConfig, conversionReviewVersions: ['v1'] } };
  await define('Coat', [selectable('v1', 'colour'), selectable('v2', 'shade')], { conversion });
  const [v1, red] = ['/apis/example.com/v1/coats', '/apis/example.com/v2/coats?fieldSelector=shade=red'];
  const coat = (colour: string) => ({
    apiVersion: 'example.com/v1',
    kind: 'Coat',
    metadata: { annotations: { convert: JSON.stringify({ shade: colour }) } },
    colour,
  });
  const { resourceVersion } = (await rest.get(red)).metadata;
  for (const [name, colour] of Object.entries({ a: 'red', b: 'blue', c: 'red' }))
    await rest.create(v1, name, coat(colour));
  t.same(namesOf(await rest.get(red)), ['a', 'c']);
  t.same(namesOf(await rest.get(`${v1}?fieldSelector=colour=blue`)), ['b']);
  await rest.patch(`${v1}/a`, coat('green'));
  await rest.delete(red);
  t.same(namesOf(await rest.get(v1)), ['a', 'b']);
  const seen: string[] = [];
  for await (const { type, object } of http.watch(
    `${red}&watch=1&timeoutSeconds=60&resourceVersion=${resourceVersion}`,
  ))
    if (seen.push(`${type} ${object.metadata.name}`) === 4) break;
  t.same(seen, ['ADDED a', 'ADDED c', 'DELETED a', 'DELETED c']);
});

t.test('ConfigMaps and Secrets can be changed until they are immutable', async (t) => {
  for (const resource of ['configmaps', 'secrets']) {
    const replace = (fields: object) => rest.update(`${resource}/fixed`, (old) => Object.assign(old, fields));
    await rest.create(resource, 'fixed', { data: { a: 'MQ==' } });
    t.same((await replace({ data: { a: 'Mg==' } })).data, { a: 'Mg==' });
    await replace({ immutable: true });
    await t.rejects(replace({ data: { a: 'Mw==' } }), /422/);
    await t.rejects(replace({ immutable: false }), /422/);
    await rest.patch(`${resource}/fixed`, { metadata: { labels: { a: 'b' } } });
    await rest.delete(`${resource}/fixed`);
  }
});

t.test("an Event's message is patched and its series replaced", async (t) => {
  await rest.create('events', 'seen', oneOfEach['/events']);
  await rest.patch('events/seen', { message: 'again' }, 'strategic-merge');
  const series = { count: 7, lastObservedTime: '2026-01-02T03:04:05.000000Z' };
  await rest.update('events/seen', (event) => Object.assign(event, { series, metadata: { name: 'seen' } }));
  t.has((await rest.get('/api/v1/events?fieldSelector=metadata.name=seen')).items, [{ message: 'again', series }]);
  await rest.delete('events/seen');
  await t.rejects(rest.get('events/seen'), /404/);
});

const onCreate = (group: string, resource: string) => [
  { apiGroups: [group], apiVersions: ['v1'], operations: ['CREATE'], resources: [resource] },
];
const hookIf = (expression: string) => ({
  webhooks: [
    {
      name: 'hook.example.com',
      admissionReviewVersions: ['v1'],
      sideEffects: 'None',
      clientConfig,
      rules: onCreate('', 'configmaps'),
      matchConditions: [{ name: 'only', expression }],
    },
  ],
});

t.test("a webhook's match conditions are compiled, stored and replaced", async (t) => {
  for (const resource of ['mutatingwebhookconfigurations', 'validatingwebhookconfigurations']) {
    await t.rejects(rest.create(resource, 'stored', hookIf('.. [')), /422: .*compilation failed/);
    t.has(await rest.create(resource, 'stored', hookIf('false')), hookIf('false'));
    await rest.update(`${resource}/stored`, (old) => Object.assign(old, hookIf('1 > 2')));
    t.has(await rest.get(`${resource}/stored`), hookIf('1 > 2'));
  }
});

t.test('a mutating webhook is not called for what its match condition excludes', async (t) => {
  await rest.create('mutatingwebhookconfigurations', 'marks', hookIf('object.metadata.name != "spared"'));
  const respond = JSON.stringify({ patch: [{ op: 'add', path: '/data', value: { marked: 'yes' } }] });
  const dataOf = async (name: string) =>
    (await rest.create('configmaps?dryRun=All', name, { metadata: { annotations: { respond } } })).data;
  t.same(await eventually('the webhook is called', () => dataOf('any')), { marked: 'yes' });
  t.equal(await dataOf('spared'), undefined);
  await rest.delete('mutatingwebhookconfigurations/marks');
});

const deploymentsOf = (policy: string) => ({
  resourceRules: onCreate('apps', 'deployments'),
  objectSelector: { matchLabels: { policy } },
});
const tryDeployment = (policy: string, replicas: number) =>
  http.post(rest.path('deployments?dryRun=All'), {
    metadata: { name: 'web', labels: { policy } },
    spec: { ...oneOfEach['apps/deployments'].spec, replicas },
  });

t.test("a mutating policy changes a Deployment's spec and annotations", async (t) => {
  const mutations = [
    'Object{spec: Object.spec{replicas: object.spec.replicas * 2}}',
    'Object{metadata: Object.metadata{annotations: {"doubled": "yes"}}}',
  ].map((expression) => ({ patchType: 'ApplyConfiguration', applyConfiguration: { expression } }));
  await rest.create('mutatingadmissionpolicies', 'double', {
    spec: { matchConstraints: deploymentsOf('double'), reinvocationPolicy: 'Never', mutations },
  });
  await rest.create('mutatingadmissionpolicybindings', 'double', { spec: { policyName: 'double' } });
  const { body } = await lastAnswer(
    () => tryDeployment('double', 3),
    ({ body }) => body.spec?.replicas !== 3,
  );
  t.has(body, { metadata: { annotations: { doubled: 'yes' } }, spec: { replicas: 6 } });
});

t.test("a ServiceAccount's token passes a TokenReview, and verifies with the issuer's published keys", async (t) => {
  await rest.create('serviceaccounts', 'robot');
  const { token } = (await rest.create('serviceaccounts/robot/token', 'robot', { spec: {} })).status;
  const username = 'system:serviceaccount:default:robot';
  const { status } = await rest.create('/apis/authentication.k8s.io/v1/tokenreviews', '', { spec: { token } });
  t.has(status, { authenticated: true, user: { username } });
  const robot = new Rest(new TestingHttp(server, null));
  t.teardown(() => robot.http.close());
  const headers = { authorization: `Bearer ${token}` };
  const {
    issuer,
    jwks_uri,
    id_token_signing_alg_values_supported: algorithms,
  } = await robot.get('/.well-known/openid-configuration', headers);
  const keys = createLocalJWKSet(await robot.get(new URL(jwks_uri).pathname, headers));
  t.equal((await jwtVerify(token, keys, { issuer, algorithms })).payload.sub, username);
});

t.test('access reviews agree with what an impersonated ServiceAccount may do', async (t) => {
  const user = 'system:serviceaccount:default:default';
  await rest.create('roles', 'reader', { rules: [{ apiGroups: [''], resources: ['configmaps'], verbs: ['list'] }] });
  await rest.create('rolebindings', 'reader', {
    roleRef: { kind: 'Role', name: 'reader' },
    subjects: [{ kind: 'ServiceAccount', name: 'default' }],
  });
  const list = (resource: string) => rest.get(resource, { 'impersonate-user': user });
  await eventually('the binding takes effect', () => list('configmaps'));
  await t.rejects(list('secrets'), /403/);
  for (const review of ['subjectaccessreviews', 'namespaces/default/localsubjectaccessreviews'])
    for (const resource of ['configmaps', 'secrets']) {
      const spec = { user, resourceAttributes: { namespace: 'default', verb: 'list', resource } };
      const { status } = await rest.create(`/apis/authorization.k8s.io/v1/${review}`, '', { spec });
      t.equal(status.allowed, resource === 'configmaps');
    }
});
