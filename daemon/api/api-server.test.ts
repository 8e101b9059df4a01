import t from 'tap';
import { workload } from '../apimachinery/testing/objects.ts';
import { MemoryStore } from '../store/memory-store.ts';
import { serveApi } from './testing/serve-api.ts';
import { bindRole } from './testing/set-up.ts';

const store = new MemoryStore();
// Revisions from before the server started: it cannot tell what happened then.
for (let i = 0; i < 5; i++) await store.put({ key: Buffer.from('/elsewhere'), value: Buffer.from(String(i)) });
const { server, http, connect, connectAs } = await serveApi(t, { store });

const cm = (name: string, extra: object = {}) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name },
  data: { a: 'b' },
  ...extra,
});
const configmaps = '/api/v1/namespaces/default/configmaps';
const failure = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure' };

t.test('an object is created, read, updated and deleted', async (t) => {
  const created = await http.post(configmaps, cm('one'));
  t.equal(created.code, 201);
  t.match(created.body, {
    kind: 'ConfigMap',
    apiVersion: 'v1',
    metadata: {
      name: 'one',
      namespace: 'default',
      uid: /^[0-9a-f-]{36}$/,
      resourceVersion: /^\d+$/,
      creationTimestamp: /Z$/,
    },
    data: { a: 'b' },
  });
  t.same((await http.get(`${configmaps}/one`)).body, created.body);
  const unchanged = await http.put(`${configmaps}/one`, created.body);
  t.equal(unchanged.body.metadata.resourceVersion, created.body.metadata.resourceVersion, 'a no-op writes nothing');
  const updated = await http.put(`${configmaps}/one`, { ...created.body, data: { a: 'c' } });
  t.equal(updated.code, 200);
  t.not(updated.body.metadata.resourceVersion, created.body.metadata.resourceVersion);
  const stale = await http.put(`${configmaps}/one`, { ...created.body, data: { a: 'd' } });
  t.same(stale.body, {
    ...failure,
    message:
      'Operation cannot be fulfilled on configmaps "one": the object has been modified; please apply your changes to the latest version and try again',
    reason: 'Conflict',
    details: { name: 'one', kind: 'configmaps' },
    code: 409,
  });
  const deleted = await http.delete(`${configmaps}/one`);
  const { resourceVersion } = deleted.body.metadata;
  t.ok(Number(resourceVersion) > Number(created.body.metadata.resourceVersion));
  t.same(deleted.body, {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: { resourceVersion },
    status: 'Success',
    details: { name: 'one', kind: 'configmaps', uid: created.body.metadata.uid },
  });
});

t.test('failures are the Status objects that Kubernetes sends', async (t) => {
  const missing = await http.get('/apis/apps/v1/namespaces/default/deployments/nope');
  t.same(missing.body, {
    ...failure,
    message: 'deployments.apps "nope" not found',
    reason: 'NotFound',
    details: { name: 'nope', group: 'apps', kind: 'deployments' },
    code: 404,
  });
  await http.post(configmaps, cm('twice'));
  t.match((await http.post(configmaps, cm('twice'))).body, {
    message: 'configmaps "twice" already exists',
    reason: 'AlreadyExists',
    code: 409,
  });
  t.match((await http.post('/api/v1/namespaces/nowhere/configmaps', cm('x'))).body, {
    message: 'namespaces "nowhere" not found',
    reason: 'NotFound',
    code: 404,
  });
  t.match((await http.post(configmaps, { apiVersion: 'v1', kind: 'ConfigMap', metadata: {} })).body, {
    reason: 'Invalid',
    code: 422,
    message: /name or generateName is required/,
  });
  t.match((await http.post(configmaps, '{"a":')).body, {
    reason: 'BadRequest',
    code: 400,
    message: /unexpected end of JSON input/,
  });
  t.match((await http.send('POST', configmaps, 'x', { 'content-type': 'text/plain' })).body, {
    code: 415,
    reason: 'UnsupportedMediaType',
  });
  t.match((await http.get(configmaps, { accept: 'image/png' })).body, { code: 406, reason: 'NotAcceptable' });
  t.match(
    (await http.get(`${configmaps}/none`, { accept: 'application/yaml' })).text,
    /^apiVersion: v1\ncode: 404\n[\s\S]*\nstatus: Failure\n$/,
  );
  t.match(
    (await http.post(`${configmaps}?fieldManager=a%07`, {})).body.message,
    'fieldManager: Invalid value: "a\\a": invalid character U+0007 (at position 1)',
  );
  t.equal((await http.get(`${configmaps}?timeoutSeconds=x`)).code, 400);
  t.match((await http.post(configmaps, cm('big', { data: { a: 'x'.repeat(3 * 1024 * 1024) } }))).body, {
    code: 413,
    message: 'Request entity too large: limit is 3145728',
  });
  t.match((await http.get('/api/v1/nonsense')).body, {
    code: 404,
    message: 'the server could not find the requested resource',
  });
  const unknown = await http.get('/nonsense');
  t.equal(unknown.code, 404);
  t.match(unknown.body, { kind: 'Status', reason: 'NotFound', message: '404 page not found' });
  t.match((await http.put(configmaps, cm('x'))).body, { code: 405, reason: 'MethodNotAllowed' });
});

t.test('a body that cannot be read is refused with the reason and its beginning', async (t) => {
  const unrecognized = 'the object provided is unrecognized (must be of type ConfigMap): ';
  for (const [type, body, message] of [
    ['json', '', "couldn't get version/kind; json parse error: unexpected end of JSON input (<empty>)"],
    [
      'json',
      'nope',
      "couldn't get version/kind; json parse error: invalid character 'o' in literal null (expecting 'u') (6e6f7065)",
    ],
    [
      'json',
      '{"metadata":{"name":"a-long-one"}} {',
      `couldn't get version/kind; json parse error: invalid character '{' after top-level value ({"metadata":{"name":"a-long-on ...)`,
    ],
    ['yaml', 'a: b: c', 'yaml: mapping values are not allowed in this context (613a20623a2063)'],
    ['yaml', 'a:\n  b: c\n d: e', 'yaml: line 2: did not find expected key (613a0a2020623a20630a20643a2065)'],
    ['vnd.kubernetes.protobuf', 'x', /expected prefix \[107 56 115 0\] \(78\)$/],
  ] as const) {
    const refused = await http.post(configmaps, body, { 'content-type': `application/${type}` });
    t.equal(refused.code, 400);
    t.match(refused.body.message, typeof message === 'string' ? unrecognized + message : message);
  }
  t.equal((await http.post(configmaps, 'null')).code, 422, 'null is an object that says nothing');
  const read = await http.post(`${configmaps}?dryRun=All`, 'metadata: {name: read}\ndata: {a: "0644"}', {
    'content-type': 'application/yaml',
  });
  t.match(read.body, { metadata: { name: 'read' }, data: { a: '0644' } });
  const patched = await http.send('PATCH', `${configmaps}/none?fieldManager=x`, 'a: b: c', {
    'content-type': 'application/apply-patch+yaml',
  });
  t.equal(
    patched.body.message,
    'error decoding YAML: error converting YAML to JSON: yaml: mapping values are not allowed in this context',
  );
});

t.test('options that do not fit the request are refused by name', async (t) => {
  await http.post(configmaps, cm('optional'));
  const one = `${configmaps}/optional`;
  const apply = await http.patch(one, 'apply-patch+yaml', cm('optional'));
  t.equal(apply.code, 422);
  t.equal(
    apply.body.message,
    'PatchOptions.meta.k8s.io "" is invalid: fieldManager: Required value: is required for apply patch',
  );
  const forced = await http.merge(`${one}?force=true`, {});
  t.equal(forced.code, 422);
  t.match(forced.body.details, { group: 'meta.k8s.io', kind: 'PatchOptions', causes: [{ field: 'force' }] });
  t.match((await http.delete(one, { preconditions: { uid: 'other' } })).body, {
    code: 409,
    message: /^Operation cannot be fulfilled on ConfigMap "optional": the UID in the precondition \(other\)/,
    details: { name: 'optional', kind: 'ConfigMap' },
  });
  await http.delete(one);
});

t.test('types and unknown fields are checked against the schema', async (t) => {
  const deployments = '/apis/apps/v1/namespaces/default/deployments';
  const deployment = (spec: object) => ({ apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'd' }, spec });
  t.equal(
    (await http.post(deployments, deployment({ replicas: 'three' }))).body.message,
    'Deployment in version "v1" cannot be handled as a Deployment: json: cannot unmarshal string into Go struct field DeploymentSpec.spec.replicas of type int32',
  );
  const odd = deployment({
    foo: 1,
    selector: { matchLabels: { a: 'b' } },
    template: { metadata: { labels: { a: 'b' } }, spec: { containers: [{ name: 'c', image: 'i', bar: 2 }] } },
  });
  const strict = await http.post(`${deployments}?fieldValidation=Strict`, odd);
  t.equal(strict.code, 400);
  t.equal(
    strict.body.message,
    'Deployment in version "v1" cannot be handled as a Deployment: strict decoding error: unknown field "spec.foo", unknown field "spec.template.spec.containers[0].bar"',
  );
  const warned = await http.post(`${deployments}?dryRun=All`, odd);
  t.equal(warned.code, 201);
  t.match([warned.headers['warning']].flat().join('|'), /299 - "unknown field \\"spec.foo\\""/);
  t.equal(warned.body.spec.foo, undefined);
  t.equal((await http.get(`${deployments}/d`)).code, 404, 'a dry run stores nothing');
  const duplicate = '{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"dup"},"data":{"a":"1","a":"2"}}';
  t.equal(
    (await http.post(`${configmaps}?fieldValidation=Strict`, duplicate)).body.message,
    'ConfigMap in version "v1" cannot be handled as a ConfigMap: strict decoding error: duplicate field "data.a"',
  );
});

t.test('who deletes a job without a word on its pods is told that they stay', async (t) => {
  const jobs = '/apis/batch/v1/namespaces/default/jobs';
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'c', image: 'i' }] } };
  const deleted = async (name: string, query: string) => {
    await http.post(jobs, { metadata: { name }, spec: { template } });
    return http.delete(`${jobs}/${name}${query}`);
  };
  const silent = await deleted('silent', '');
  t.match(silent.headers['warning'], /^299 - "child pods are preserved by default when jobs are deleted; /);
  t.match(silent.body.metadata.finalizers, ['orphan']);
  t.equal((await deleted('clear', '?propagationPolicy=Background')).headers['warning'], undefined);
});

t.test('authentication and authorization', async (t) => {
  const anonymous = connect(null);
  const stranger = connectAs('eve', ['dev']);
  const listWith = (authorization: string) => anonymous.get('/api/v1/namespaces/default/pods', { authorization });
  const denied = await stranger.get('/api/v1/namespaces/default/pods');
  t.same(denied.body, {
    ...failure,
    message: 'pods is forbidden: User "eve" cannot list resource "pods" in API group "" in the namespace "default"',
    reason: 'Forbidden',
    details: { kind: 'pods' },
    code: 403,
  });
  t.equal((await stranger.get('/metrics')).body.message, 'forbidden: User "eve" cannot get path "/metrics"');
  t.equal(
    (await stranger.get('/api/v1/nodes/n1')).body.message,
    'nodes "n1" is forbidden: User "eve" cannot get resource "nodes" in API group "" at the cluster scope',
  );
  const bad = await http.send('GET', '/api/v1/pods', undefined, { authorization: 'Bearer nonsense' });
  t.equal(bad.code, 200, 'the certificate counts');
  const token = await listWith('Bearer nonsense');
  t.same(token.body, { ...failure, message: 'Unauthorized', reason: 'Unauthorized', code: 401 });
  t.equal((await anonymous.get('/version')).body.gitVersion, 'v1.38.0+balsa');
  t.match((await anonymous.get('/api/v1/pods')).body.message, /User "system:anonymous" cannot list/);

  await bindRole(http, 'edit', 'eve', 'default');
  t.equal((await stranger.get('/api/v1/namespaces/default/pods')).code, 200, 'a binding counts at once');
  t.equal((await stranger.get('/api/v1/namespaces/kube-system/pods')).code, 403);
  t.equal((await stranger.post(configmaps, cm('eves'))).code, 201);

  const account = await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'robot' } });
  const issued = await http.post('/api/v1/namespaces/default/serviceaccounts/robot/token', {
    spec: { expirationSeconds: 600 },
  });
  t.equal(issued.code, 201);
  const bearer = `Bearer ${issued.body.status.token}`;
  const self = await anonymous.post('/apis/authentication.k8s.io/v1/selfsubjectreviews', {}, { authorization: bearer });
  t.match(self.body.status.userInfo, {
    username: 'system:serviceaccount:default:robot',
    uid: account.body.metadata.uid,
    groups: ['system:serviceaccounts', 'system:serviceaccounts:default', 'system:authenticated'],
  });
  await http.delete('/api/v1/namespaces/default/serviceaccounts/robot');
  t.equal((await listWith(bearer)).code, 401, 'a token dies with its account');
});

t.test('no one grants what they do not have', async (t) => {
  const roles = '/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles';
  await bindRole(http, 'admin', 'mallory', 'default');
  const mallory = connectAs('mallory');
  const fine = await mallory.post(roles, {
    metadata: { name: 'fine' },
    rules: [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }],
  });
  t.equal(fine.code, 201);
  const greedy = await mallory.post(roles, {
    metadata: { name: 'greedy' },
    rules: [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }],
  });
  t.equal(greedy.code, 403);
  t.equal(
    greedy.body.message,
    'roles.rbac.authorization.k8s.io "greedy" is forbidden: user "mallory" (groups=["system:authenticated"]) is attempting to grant RBAC permissions not currently held:\n{APIGroups:["*"], Resources:["*"], Verbs:["*"]}',
  );
});

t.test('patches of each type', async (t) => {
  await http.post(configmaps, cm('patched'));
  const path = `${configmaps}/patched`;
  t.equal((await http.merge(path, { data: { b: '2' } })).body.data.b, '2');
  t.equal(
    (await http.patch(path, 'json-patch+json', [{ op: 'replace', path: '/data/b', value: '3' }])).body.data.b,
    '3',
  );
  t.equal((await http.patch(path, 'strategic-merge-patch+json', { data: { b: null } })).body.data.b, undefined);
  const conflict = await http.merge(path, { metadata: { resourceVersion: '1' }, data: { b: '9' } });
  t.equal(conflict.code, 409);
  t.equal((await http.patch(path, 'foo+json', {})).code, 415);
});

t.test('who creates an object owns what it says and its defaults, not what the server adds', async (t) => {
  await http.post('/api/v1/namespaces', { metadata: { name: 'owned' } });
  await http.post('/api/v1/namespaces/owned/serviceaccounts', { metadata: { name: 'default' } });
  const spec = { containers: [{ name: 'c', image: 'i' }] };
  const pod = (await http.post('/api/v1/namespaces/owned/pods', { metadata: { name: 'p' }, spec })).body;
  t.equal(pod.metadata.managedFields.length, 1);
  const owned = pod.metadata.managedFields[0].fieldsV1['f:spec'];
  t.match(owned, { 'f:restartPolicy': Object, 'f:containers': { 'k:{"name":"c"}': { 'f:image': Object } } });
  t.equal(pod.spec.serviceAccountName, 'default');
  for (const added of ['f:serviceAccountName', 'f:tolerations', 'f:priority', 'f:volumes'])
    t.notOk(owned[added], added);
});

t.test('deletion waits for grace periods and finalizers', async (t) => {
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const pods = '/api/v1/namespaces/default/pods';
  const pod = { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  t.equal((await http.post(pods, pod)).code, 201);
  t.equal(
    (await http.post(`${pods}/p/binding`, { metadata: { name: 'p' }, target: { kind: 'Node', name: 'n1' } })).code,
    201,
  );
  t.match((await http.get(`${pods}/p`)).body, { metadata: { generation: 1 }, spec: { nodeName: 'n1' } });
  const bound = await http.post(`${pods}/p/binding`, { metadata: { name: 'p' }, target: { kind: 'Node', name: 'n2' } });
  t.equal(
    bound.body.message,
    'Operation cannot be fulfilled on pods/binding "p": pod p is already assigned to node "n1"',
  );
  const deleted = await http.delete(`${pods}/p`);
  t.equal(deleted.code, 200);
  t.equal(deleted.body.metadata.deletionGracePeriodSeconds, 30);
  t.equal((await http.get(`${pods}/p`)).code, 200);
  t.equal((await http.delete(`${pods}/p?gracePeriodSeconds=0`)).code, 200);
  t.equal((await http.get(`${pods}/p`)).code, 404);
  const classes = '/apis/storage.k8s.io/v1/storageclasses';
  await http.post(classes, { metadata: { name: 'slow' }, provisioner: 'example.com/disk' });
  t.match((await http.delete(`${classes}/slow`)).body, { kind: 'StorageClass', metadata: { name: 'slow' } });

  await http.post(configmaps, cm('held', { metadata: { name: 'held', finalizers: ['example.com/wait'] } }));
  const held = await http.delete(`${configmaps}/held`);
  t.ok(held.body.metadata.deletionTimestamp);
  t.equal((await http.get(`${configmaps}/held`)).code, 200);
  await http.merge(`${configmaps}/held`, { metadata: { finalizers: null } });
  t.equal((await http.get(`${configmaps}/held`)).code, 404);

  const wrong = await http.post(configmaps, cm('guarded'));
  t.equal((await http.delete(`${configmaps}/guarded`, { preconditions: { uid: 'other' } })).code, 409);
  t.equal((await http.delete(`${configmaps}/guarded`, { preconditions: { uid: wrong.body.metadata.uid } })).code, 200);
});

t.test('namespaces end when they are finalized', async (t) => {
  await http.post('/api/v1/namespaces', { metadata: { name: 'brief' } });
  await http.post('/api/v1/namespaces/brief/serviceaccounts', { metadata: { name: 'robot' } });
  const deleted = await http.delete('/api/v1/namespaces/brief');
  t.match(deleted.body, { status: { phase: 'Terminating' }, spec: { finalizers: ['kubernetes'] } });
  const refused = await http.post('/api/v1/namespaces/brief/configmaps', cm('late'));
  t.equal(refused.code, 403);
  t.match(refused.body.message, /unable to create new content in namespace brief because it is being terminated/);
  const token = await http.post('/api/v1/namespaces/brief/serviceaccounts/robot/token', {});
  t.match(token.body.message, /^serviceaccounts "robot" is forbidden: unable to create new content/);
  const current = (await http.get('/api/v1/namespaces/brief')).body;
  const finalized = await http.put('/api/v1/namespaces/brief/finalize', { ...current, spec: {} });
  t.equal(finalized.code, 200);
  t.equal((await http.get('/api/v1/namespaces/brief')).code, 404);
});

t.test('what built-in resources do not answer', async (t) => {
  t.match((await http.get('/api/v1/nodes/a%25')).body, { code: 400, message: /^Name parameter invalid/ });
  t.match((await http.get('/apis/apps/v9')).body, { code: 404, reason: 'NotFound' });
  const foreign = await http.post('/api/v1/namespaces/default/configmaps', { kind: 'Foo', apiVersion: 'v1' });
  t.match(foreign.body, { code: 400, message: /^Foo in version "v1" cannot be handled as a ConfigMap: no kind "Foo"/ });
});

t.test('what cannot be asked of a deletion is refused, and nothing is deleted', async (t) => {
  await http.post(configmaps, cm('stays'));
  const dryRun = await http.delete(`${configmaps}/stays`, { dryRun: ['Some'] });
  t.equal(dryRun.code, 422);
  t.equal(
    dryRun.body.message,
    'DeleteOptions.meta.k8s.io "" is invalid: dryRun: Unsupported value: ["Some"]: supported values: "All"',
  );
  t.equal((await http.delete(`${configmaps}/stays`, { propagationPolicy: 'Sideways' })).code, 422);
  t.equal((await http.get(`${configmaps}/stays`)).code, 200);
});

t.test('a request has the time that its client gives it', async (t) => {
  const bad = await http.get('/api/v1/pods?timeout=soon');
  t.match(bad.body, { code: 400, message: 'invalid timeout specified in the request URL' });
  t.equal((await http.get('/api/v1/pods?timeout=32s')).code, 200);
});

t.test('a profile and the metrics of the store', async (t) => {
  const profile = await http.get('/debug/pprof/profile?seconds=1');
  t.ok(profile.body.nodes.length > 1);
  const { text } = await http.get('/metrics');
  t.match(text, /^apiserver_storage_objects\{resource="configmaps"\} [1-9]/m);
  t.match(text, /^etcd_request_duration_seconds_count\{operation="create",group="",resource="configmaps"\} [1-9]/m);
});

t.test('watch', async (t) => {
  await http.post('/api/v1/namespaces', { metadata: { name: 'watched' } });
  const path = '/api/v1/namespaces/watched/configmaps';
  await http.post(path, cm('there'));
  const list = (await http.get(path)).body;
  const events: string[] = [];
  const watch = http.watch(
    `${path}?watch=1&resourceVersion=${list.metadata.resourceVersion}&labelSelector=w&timeoutSeconds=30`,
  );
  await http.post(path, cm('w1', { metadata: { name: 'w1', labels: { w: 'x' } } }));
  await http.merge(`${path}/w1`, { data: { a: 'z' } });
  await http.merge(`${path}/w1`, { metadata: { labels: { w: null } } });
  await http.merge(`${path}/w1`, { metadata: { labels: { w: 'y' } } });
  await http.delete(`${path}/w1`);
  for await (const event of watch) {
    events.push(event.type);
    if (events.length === 5) break;
  }
  t.same(events, ['ADDED', 'MODIFIED', 'DELETED', 'ADDED', 'DELETED']);
  for await (const event of http.watch(`${path}?watch=1&resourceVersion=1`)) {
    t.match(event, { type: 'ERROR', object: { code: 410, reason: 'Expired', message: /too old resource version: 1/ } });
  }
  const streamed: string[] = [];
  for await (const event of http.watch(
    `${path}?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=20`,
  )) {
    streamed.push(event.type);
    if (event.type === 'BOOKMARK') {
      t.match(event.object, { metadata: { annotations: { 'k8s.io/initial-events-end': 'true' } } });
      break;
    }
  }
  t.equal(streamed.length, list.items.length + 1);
});

t.test('discovery, health and metrics', async (t) => {
  const groups = (await http.get('/apis')).body;
  t.equal(groups.kind, 'APIGroupList');
  const core = (await http.get('/api/v1')).body;
  t.match(
    core.resources.find((resource: { name: string }) => resource.name === 'pods'),
    {
      singularName: 'pod',
      namespaced: true,
      kind: 'Pod',
      shortNames: ['po'],
      verbs: ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'],
    },
  );
  const accept = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
  const aggregated = await http.get('/apis', { accept });
  t.equal(aggregated.body.kind, 'APIGroupDiscoveryList');
  t.match(aggregated.headers, {
    'content-type': /as=APIGroupDiscoveryList/,
    'cache-control': 'public',
    vary: 'Accept',
  });
  const tag = String(aggregated.headers['etag']);
  t.match(tag, /^"[0-9A-F]{128}"$/);
  const unchanged = await http.get('/apis', { accept, 'if-none-match': tag });
  t.match([unchanged.code, unchanged.text, unchanged.headers['etag']], [304, '', tag]);
  const other = await http.get('/api', { accept, 'if-none-match': tag });
  t.match([other.code, other.body.kind], [200, 'APIGroupDiscoveryList']);
  t.equal((await http.get('/apis', { 'if-none-match': tag })).body.kind, 'APIGroupList');
  t.equal((await http.get('/readyz')).text, 'ok');
  t.match((await http.get('/metrics/slis')).text, /^kubernetes_healthcheck\{name="etcd",type="readyz"\} 1$/m);
  t.match((await http.get('/readyz?verbose')).text, /\[\+\]ping ok\n[\s\S]*readyz check passed\n/);
  const { text: metrics } = await http.get('/metrics');
  t.match(metrics, /apiserver_request_total\{[^}]*resource="configmaps"/);
  t.match(metrics, /^apiserver_response_sizes_bucket\{le="1000",verb="LIST",.*resource="configmaps",.*\} [1-9]/m);
  t.match(metrics, /^apiserver_watch_events_total\{group="",version="v1",resource="configmaps"\} [1-9]/m);
  t.match(
    metrics,
    /^apiserver_watch_events_sizes_bucket\{le="1024",group="",version="v1",resource="configmaps"\} [1-9]/m,
  );
  t.match(metrics, /^apiserver_client_certificate_expiration_seconds_bucket\{le="0"\} 0$/m);
  t.match(metrics, /^apiserver_client_certificate_expiration_seconds_count [1-9]/m);
  t.equal((await http.get('/openid/v1/jwks')).body.keys[0].kty, 'EC');
});

t.test('scale', async (t) => {
  const deployments = '/apis/apps/v1/namespaces/default/deployments';
  await http.post(deployments, workload('scaled', { replicas: 2 }));
  const scale = await http.get(`${deployments}/scaled/scale`);
  t.match(scale.body, {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    spec: { replicas: 2 },
    status: { selector: 'app=scaled' },
  });
  t.equal(
    (await http.put(`${deployments}/scaled/scale`, { ...scale.body, spec: { replicas: 5 } })).body.spec.replicas,
    5,
  );
  t.match((await http.get(`${deployments}/scaled`)).body, { spec: { replicas: 5 }, metadata: { generation: 2 } });
  await http.merge(`${deployments}/scaled/status`, {
    status: { replicas: 3 },
    spec: { replicas: 9 },
  });
  t.match((await http.get(`${deployments}/scaled`)).body, {
    spec: { replicas: 5 },
    metadata: { generation: 2 },
    status: { replicas: 3 },
  });
});

t.test('HTTP/2 answers as HTTP/1.1 does', async (t) => {
  const h2 = connect(server.admin, { http2: true });
  await h2.post(configmaps, cm('h2'));
  const [one, two] = [await http.get(`${configmaps}/h2`), await h2.get(`${configmaps}/h2`)];
  t.same(two.body, one.body);
  t.equal((await h2.get(`${configmaps}/none`)).code, 404);
  t.equal((await h2.send('HEAD', `${configmaps}/h2`)).text, '');
});
