// Requests that kube-apiserver once let through. test/advisories/table.ts has the advisory of each.
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { connect } from 'node:tls';
import t from 'tap';
import { customDefinition } from '../apimachinery/testing/custom-kind.ts';
import { pod } from '../apimachinery/testing/objects.ts';
import { recentLines } from '../lib/recent-log-lines.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { clientCertificate, newCa } from './testing/certificates.ts';
import { serveApi } from './testing/serve-api.ts';
import { bindRole, coreRules, crds, enforcePolicy, grantRole } from './testing/set-up.ts';

const { server, http: admin, connect: connectHttp } = await serveApi(t, { logLevel: 'trace' });
const annPair = server.clientCertificate('ann', []);
const ann = connectHttp(annPair);

const core = '/api/v1/namespaces/default';
const rbac = '/apis/rbac.authorization.k8s.io/v1';

/** Sends HTTP/1.1 as it is written: a client library would resolve `..`, and refuse a bad header. */
async function raw(pair: object, line: string, headers = '', body = ''): Promise<string> {
  const socket = connect({ ...pair, ca: server.ca, host: '127.0.0.1', port: Number(new URL(server.api.url).port) });
  await once(socket, 'secureConnect');
  socket.write(`${line} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n${headers}\r\n${body}`);
  return text(socket);
}

async function define(plural: string, scope: string): Promise<void> {
  const kind = `K${plural}`;
  await admin.create(crds, customDefinition(kind, { group: 'a.test', scope, names: { plural, kind } }));
  await eventually(plural, async () => (await admin.get(`/apis/a.test/v1/${plural}`)).code === 200);
}

const custom = (plural: string, name: string) => ({ apiVersion: 'a.test/v1', kind: `K${plural}`, metadata: { name } });

t.test("a name or a namespace cannot lead to another resource's objects", async (t) => {
  await Promise.all([define('open', 'Namespaced'), define('closed', 'Namespaced')]);
  await admin.create('/apis/a.test/v1/namespaces/default/closed', custom('closed', 'marker'));
  await grantRole(admin, 'open', [{ apiGroups: ['a.test'], resources: ['open'], verbs: ['get', 'list'] }], 'ann');
  await eventually('the binding', async () => (await ann.get('/apis/a.test/v1/open')).code === 200);
  for (const path of [
    'namespaces/../open',
    'namespaces/%2e%2e/open',
    'namespaces/..%2fclosed/open',
    'open?fieldSelector=metadata.namespace%3D..',
    'open?fieldSelector=metadata.namespace%3D..%2Fclosed',
    'namespaces/default/open/..%2f..%2fclosed%2fdefault%2fmarker',
  ])
    t.notMatch(await raw(annPair, `GET /apis/a.test/v1/${path}`), /"name":"marker"/, path);
  for (const name of ['..', '../x', 'a/b', 'a%2fb'])
    t.equal((await admin.post(`${rbac}/clusterroles`, { metadata: { name } })).code, 422, name);
});

t.test('a role in a namespace does not reach a cluster-scoped custom resource', async (t) => {
  await define('wide', 'Cluster');
  await admin.create('/apis/a.test/v1/wide', custom('wide', 'one'));
  await bindRole(admin, 'cluster-admin', 'ann', 'default');
  await eventually('the binding', async () => (await ann.get(`${core}/pods`)).code === 200);
  const path = '/apis/a.test/v1/namespaces/default/wide';
  const answers = [
    await ann.get(path),
    await ann.get(`${path}/one`),
    await ann.post(path, custom('wide', 'two')),
    await ann.merge(`${path}/one`, { spec: 1 }),
    await ann.delete(`${path}/one`),
    await ann.delete(path),
  ];
  t.strictSame(new Set(answers.map(({ code }) => code)), new Set([404]));
});

t.test("a policy sees the result of a patch, and a Node's old state as it was stored", async (t) => {
  await admin.create('/api/v1/nodes', { metadata: { name: 'n' }, spec: { providerID: 'a://b' } });
  const validations = [{ expression: 'object.spec == oldObject.spec' }];
  await enforcePolicy(admin, 'fixed', coreRules(['nodes'], ['UPDATE']), { validations });
  const node = '/api/v1/nodes/n';
  const spec = { providerID: 'a://b', unschedulable: true, taints: [{ key: 'a', effect: 'NoSchedule' }] };
  await eventually('the policy', async () => (await admin.merge(`${node}?dryRun=All`, { spec })).code === 422);
  const object = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'n' }, spec };
  for (const { body } of [
    await admin.put(node, object),
    await admin.patch(node, 'strategic-merge-patch+json', { spec }),
    await admin.patch(node, 'json-patch+json', [{ op: 'replace', path: '/spec', value: spec }]),
    await admin.patch(`${node}?fieldManager=a`, 'apply-patch+yaml', object),
  ])
    t.match(body.message, /denied request: failed expression/);
});

t.test("a service account's list of Secrets holds for envFrom and for ephemeral containers", async (t) => {
  await admin.create(`${core}/serviceaccounts`, {
    metadata: { name: 'strict', annotations: { 'kubernetes.io/enforce-mountable-secrets': 'true' } },
    secrets: [{ name: 'listed' }],
  });
  const base = { serviceAccountName: 'strict', containers: [{ name: 'main', image: 'i' }] };
  await admin.create(`${core}/pods`, pod('running', base));
  for (const name of ['listed', 'other'])
    for (const use of [
      { envFrom: [{ secretRef: { name } }] },
      { env: [{ name: 'A', valueFrom: { secretKeyRef: { name, key: 'a' } } }] },
    ]) {
      const added = [{ name: 'c', image: 'i', ...use }];
      for (const { code } of [
        await admin.post(`${core}/pods?dryRun=All`, pod('p', { ...base, containers: added })),
        await admin.post(`${core}/pods?dryRun=All`, pod('p', { ...base, initContainers: added })),
        await admin.merge(`${core}/pods/running/ephemeralcontainers?dryRun=All`, {
          spec: { ephemeralContainers: added },
        }),
      ])
        t.ok(name === 'listed' ? code < 300 : code === 403, `${JSON.stringify(use)}: ${code}`);
    }
});

t.test('a policy keeps every kind of container and image volume to a trusted registry', async (t) => {
  const resources = ['pods', 'pods/ephemeralcontainers'];
  const lists = ['containers', 'initContainers', 'ephemeralContainers'].map(
    (name) => `object.spec.?${name}.orValue([])`,
  );
  const validations = [
    ...lists.map((list) => `${list}.all(c, c.image.startsWith('a.test/'))`),
    "object.spec.?volumes.orValue([]).all(v, !has(v.image) || v.image.reference.startsWith('a.test/'))",
  ].map((expression) => ({ expression }));
  await enforcePolicy(admin, 'registry', coreRules(resources, ['CREATE', 'UPDATE']), { validations });
  const base = { serviceAccountName: 'strict', containers: [{ name: 'main', image: 'a.test/i' }] };
  const post = (spec: object) => admin.post(`${core}/pods?dryRun=All`, pod('p', { ...base, ...spec }));
  await eventually('the policy', async () => (await post({ containers: [{ name: 'c', image: 'i' }] })).code === 422);
  await admin.create(`${core}/pods`, pod('trusted', base));
  for (const image of ['a.test/i', 'b.test/i'])
    for (const { body } of [
      await post({ initContainers: [{ name: 'c', image }] }),
      await post({ volumes: [{ name: 'v', image: { reference: image } }] }),
      await admin.merge(`${core}/pods/trusted/ephemeralcontainers?dryRun=All`, {
        spec: { ephemeralContainers: [{ name: 'c', image }] },
      }),
    ])
      t.match(body.message ?? body.kind, image === 'a.test/i' ? /^Pod$/ : /denied request: failed expression/);
});

t.test('the user is the holder of the first certificate, whatever follows it', async (t) => {
  const forged = clientCertificate(newCa('forged'), 'ann', []);
  const userOf = async ({ cert, key }: typeof forged) => {
    const client = connectHttp({ cert: cert + server.admin.cert, key });
    const { code, body } = await client.post('/apis/authentication.k8s.io/v1/selfsubjectreviews', {});
    return body.status.userInfo?.username ?? code;
  };
  t.equal(await userOf(annPair), 'ann');
  t.equal(await userOf(forged), 401);
});

t.test('the roles edit and admin do not write endpoints', async (t) => {
  const { items } = (await admin.get(`${rbac}/clusterroles`)).body;
  const rules = items
    .filter(({ metadata }) => Object.keys(metadata.labels ?? {}).some((key) => key.includes('/aggregate-to-')))
    .flatMap(({ rules }) => rules ?? []);
  for (const resource of ['endpoints', 'endpointslices']) {
    const verbs = rules.filter(({ resources }) => resources.includes(resource)).flatMap(({ verbs }) => verbs);
    t.strictSame(new Set(verbs), new Set(['get', 'list', 'watch']), resource);
  }
});

t.test("no metric is labelled with a client's text, and no log line has its token", async (t) => {
  const issued = await admin.post(`${core}/serviceaccounts/strict/token`, { spec: {} });
  const tokens = [issued.body.status.token, 'marker.token'];
  const anonymous = connectHttp(null);
  const paths = ['/marker', '/apis/marker/v1/a', `${core}/marker`, `${core}/pods/running/marker`, `${core}/pods`];
  for (const path of paths.map((one) => `${one}?dryRun=marker`)) {
    await admin.get(path, { 'user-agent': 'marker', accept: 'application/marker, */*' });
    await admin.post(path, {}, { 'content-type': 'application/marker' });
    for (const token of tokens) await anonymous.get(path, { authorization: `Bearer ${token}` });
  }
  await admin.get('/apis/marker/v1/a?watch=true');
  const metrics = (await admin.get('/metrics')).text;
  t.match(metrics, /^apiserver_request_total\{.*code="404"/m);
  t.notMatch(metrics, /marker/);
  await raw({}, 'GET /version', `Authorization: Bearer ${tokens[1]}\r\nBad Header: a\r\n`);
  const log = recentLines.last(2000).join('');
  t.match(log, /malformed request/);
  // JSON has the bytes of a Buffer as numbers.
  for (const token of tokens) for (const form of [token, Buffer.from(token).join()]) t.notOk(log.includes(form));
});

t.test("an autoscaler's behavior in an annotation gets its defaults", async (t) => {
  const path = (version: string) => `/apis/autoscaling/${version}/namespaces/default/horizontalpodautoscalers`;
  await admin.create(path('v1'), {
    metadata: { name: 'a', annotations: { 'autoscaling.alpha.kubernetes.io/behavior': '{"ScaleDown":{}}' } },
    spec: { maxReplicas: 2, scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'a' } },
  });
  const { scaleUp, scaleDown } = (await admin.get(`${path('v2')}/a`)).body.spec.behavior;
  for (const rules of [scaleUp, scaleDown]) t.ok(rules.policies.length > 0);
});

t.test('a header that a proxy in front would read differently is refused', async (t) => {
  t.match(await raw(server.admin, 'GET /version', 'X-Remote-User: a\r\n'), /^HTTP\/1.1 200/);
  for (const header of ['X-Remote-User : a', 'Transfer-Encoding : chunked', 'Content-Length: 1\r\nContent-Length: 2'])
    t.match(await raw(server.admin, 'GET /version', `${header}\r\n`), /^HTTP\/1.1 400/, header);
});

t.test('YAML aliases do not multiply, and a length in protobuf does not lead backwards', async (t) => {
  const post = (type: string, body: string) =>
    raw(
      server.admin,
      `POST ${core}/configmaps`,
      `Content-Type: application/${type}\r\nContent-Length: ${Buffer.byteLength(body)}\r\n`,
      body,
    );
  const levels = Array.from({ length: 30 }, (_, level) => `a${level + 1}: &a${level + 1} [${`*a${level},`.repeat(9)}]`);
  t.match(await post('yaml', ['a0: &a0 [x]', ...levels].join('\n')), /^HTTP\/1.1 400.*alias/s);
  for (const length of ['ffffffffffffffff7f', 'f5ffffffffffffffff01', 'faffffff0f']) {
    // An unknown field of that length, in the envelope and in the object.
    const field = Buffer.from(`7a${length}`, 'hex');
    for (const message of [field, Buffer.concat([Buffer.from([0x12, field.length]), field])]) {
      const response = await admin.agent.request({
        origin: server.api.url,
        path: `${core}/configmaps`,
        method: 'POST',
        headers: { 'content-type': 'application/vnd.kubernetes.protobuf' },
        body: Buffer.concat([Buffer.from('k8s\0'), message]),
      });
      t.equal(response.statusCode, 400, await response.body.text());
    }
  }
});

t.test('the serving certificate gains no name from the clients that ask for one', async (t) => {
  const namesFor = async (servername: string) => {
    const port = Number(new URL(server.api.url).port);
    const socket = connect({ host: '127.0.0.1', port, servername, rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    const { subjectaltname } = socket.getPeerCertificate();
    socket.destroy();
    return subjectaltname;
  };
  const before = await namesFor('localhost');
  for (const name of ['marker.test', 'localhost']) t.equal(await namesFor(name), before);
});

t.test('only a right in all namespaces gives a Service an outside address', async (t) => {
  const rules = [{ apiGroups: [''], resources: ['services', 'services/status'], verbs: ['*'] }];
  await grantRole(admin, 'services', rules, 'ann', 'default');
  const services = `${core}/services`;
  const service = (name: string, externalIPs?: string[]) => ({
    metadata: { name },
    spec: { type: 'LoadBalancer', ports: [{ port: 443 }], externalIPs },
  });
  await eventually('the binding', async () => (await ann.post(services, service('plain'))).code === 201);
  await admin.create(services, service('given', ['192.0.2.1', '192.0.2.2']));

  const refused = { code: 403, text: /Services in all namespaces/ };
  const setAddresses = (...externalIPs: string[]) => ann.merge(`${services}/given`, { spec: { externalIPs } });
  const status = { loadBalancer: { ingress: [{ ip: '192.0.2.3' }] } };
  t.match(await ann.post(services, service('taken', ['192.0.2.1'])), refused);
  t.match(await setAddresses('192.0.2.1', '192.0.2.3'), refused);
  t.match(await ann.merge(`${services}/plain/status`, { status }), refused);
  t.match(await ann.merge(`${services}/kubernetes`, { spec: { selector: { a: 'b' } } }), refused);
  t.match(await ann.delete(`${services}/kubernetes`), refused);

  t.match(await ann.merge(`${services}/given`, { spec: { selector: { a: 'b' } } }), { code: 200 });
  t.match(await setAddresses('192.0.2.2'), { code: 200 });
  await bindRole(admin, 'services', 'ann');
  await eventually('the wider binding', async () => (await setAddresses('192.0.2.3')).code === 200);
});
