// Opens every kind of long-running request, takes away its credential or its right, and sees how it ends.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { createServer, request as httpsRequest } from 'node:https';
import type { Duplex } from 'node:stream';
import { json } from 'node:stream/consumers';
import { exportJWK, SignJWT } from 'jose';
import t from 'tap';
import { WebSocket, WebSocketServer } from 'ws';
import type { SubjectAccessReview } from '../../apimachinery/types/authorization-v1.ts';
import { writeKubeconfig } from '../../client/kubeconfig.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { SpdyConnection } from '../../transport/spdy/connection.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { listenDuring } from '../testing/backends.ts';
import { TestingHttp } from '../testing/http.ts';
import { serveApi } from '../testing/serve-api.ts';
import { startTestingServer, type TestingServer } from '../testing/server.ts';
import { apiService, grantRole, kubeletAt } from '../testing/set-up.ts';

const authority = await createCa('sessions-ca', new Date());
const issued = (commonName: string, more: object) =>
  issue(authority, { commonName, names: [], usages: ['client'], days: 1, ...more }, new Date());

/** One server stands for a kubelet, an aggregated API, an OpenID Connect issuer and a token webhook. It ends no session. */
const backend = createServer(
  await issued('system:node:n1', {
    organizations: ['system:nodes'],
    names: ['127.0.0.1', 'extension.default.svc'],
    usages: ['server'],
  }),
);
const port = await listenDuring(t, backend);
const backendUrl = `https://127.0.0.1:${port}`;
const issuerKeys = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
const upgraded = new Set<Duplex>();
const webhook = { isDown: false, failures: 0, refused: new Set<string>() };

backend.on('request', async (request, response) => {
  const answer = (body: object) => response.setHeader('content-type', 'application/json').end(JSON.stringify(body));
  if (request.url === '/.well-known/openid-configuration')
    return answer({ issuer: backendUrl, jwks_uri: `${backendUrl}/keys` });
  if (request.url === '/keys') return answer({ keys: [await exportJWK(issuerKeys.publicKey)] });
  if (request.url === '/apis/ext.example.com/v1') return answer({ kind: 'APIResourceList', resources: [] });
  if (request.url?.startsWith('/openapi')) return response.writeHead(404).end();
  if (request.url !== '/review') return response.writeHead(200, { 'content-type': 'application/json' }).write('{}\n');

  const { user = '' } = ((await json(request)) as SubjectAccessReview).spec;
  if (!webhook.isDown) return answer({ status: { allowed: user.startsWith('hooked') && !webhook.refused.has(user) } });
  webhook.failures++;
  return response.writeHead(502).end();
});
const webSockets = new WebSocketServer({ noServer: true });
backend.on('upgrade', (request, socket, head) => {
  upgraded.add(socket.on('error', () => {}).on('close', () => upgraded.delete(socket)));
  socket.on('end', () => socket.end());
  if (request.headers.upgrade === 'websocket')
    return webSockets.handleUpgrade(request, socket, head, (client) => client.send(Buffer.alloc(70_000, 1)));

  const protocol = 'X-Stream-Protocol-Version: v4.channel.k8s.io';
  socket.write(`HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n${protocol}\r\n\r\n`);
  new SpdyConnection(socket, head, (headers, stream) => {
    if (headers.get('streamtype') === 'stdout') stream.write(Buffer.from('begun'));
    return { onData() {}, onEnd() {} };
  });
});

const openIdConnect = {
  ...{ issuerUrl: backendUrl, clientId: 'cluster', ca: authority.cert, signingAlgorithms: ['ES256'] },
  ...{ usernameClaim: 'sub', usernamePrefix: '-', groupsClaim: '', groupsPrefix: '', requiredClaims: [] },
};
const server = await startTestingServer({ authority, settings: { access: { openIdConnect } } });
/** Takes the changes, so that `server` hears of them only through the store. */
const otherServer = await startTestingServer({ authority, store: server.store });
const admin = new TestingHttp(server);
const otherAdmin = new TestingHttp(otherServer);
const clients = [admin, otherAdmin];
t.teardown(async () => {
  await Promise.all(clients.map((client) => client.close()));
  for (const socket of upgraded) socket.destroy();
  await Promise.all([server.stop(), otherServer.stop()]);
});

const core = '/api/v1/namespaces/default';
const rbac = '/apis/rbac.authorization.k8s.io/v1';
const everything = [{ apiGroups: ['*'], resources: ['*'], verbs: ['*'] }];

const create = (path: string, name: string, fields: object = {}) =>
  admin.create(path, { metadata: { name }, ...fields });

const createPod = (name: string, spec: object = {}) =>
  create(`${core}/pods`, name, { spec: { nodeName: 'n1', containers: [{ name: 'c', image: 'i' }], ...spec } });

/** Gives the user a ClusterRole of its own name, in the namespace `default` or everywhere. */
function grant(user: string, { rules = everything, isClusterWide = false, through = admin } = {}) {
  return grantRole(through, user.split(':').at(-1)!, rules, user, isClusterWide ? undefined : 'default');
}

async function tokenOf(name: string, bind?: () => Promise<object>): Promise<Record<string, string>> {
  await create(`${core}/serviceaccounts`, name);
  await grant(`system:serviceaccount:default:${name}`);
  const { body } = await admin.post(`${core}/serviceaccounts/${name}/token`, {
    spec: { boundObjectRef: await bind?.() },
  });
  return { authorization: `Bearer ${body.status.token}` };
}

interface Caller {
  readonly pair?: { cert: string; key: string };
  readonly headers?: Record<string, string>;
  readonly http2?: boolean;
  readonly of?: TestingServer;
}

/** What a client has seen of its session. `end` is set when the session is over. */
interface Seen {
  text: string;
  end?: string;
}

const ended = async (seen: Seen): Promise<Seen> => (await eventually('the session ends', () => seen.end)) && seen;

async function stream(path: string, { pair, headers, http2, of = server }: Caller): Promise<Seen> {
  const client = new TestingHttp(of, pair ?? null, { http2 });
  clients.push(client);
  const { statusCode, body } = await client.agent.request({ origin: of.api.url, method: 'GET', path, headers });
  if (statusCode !== 200) throw new Error(`${path}: ${await body.text()}`);
  const seen: Seen = { text: '' };
  body.on('data', (chunk) => (seen.text += chunk));
  body.on('end', () => (seen.end = 'complete')).on('error', () => (seen.end = 'cut'));
  return seen;
}

async function webSocket(path: string, protocol: string, { pair }: Caller): Promise<Seen> {
  const client = new WebSocket(server.api.url + path, [protocol], { ca: server.ca, ...pair });
  const seen: Seen = { text: '' };
  client.on('message', (message) => (seen.text += message));
  client.on('close', (code, reason) => (seen.end = `${code} ${reason}`));
  await eventually(`a message of ${path}`, () => (protocol.startsWith('v5') ? seen.text.includes('begun') : seen.text));
  return seen;
}

/** `text` is what comes on the error stream. */
async function spdy(path: string, { pair }: Caller): Promise<Seen> {
  const headers = { connection: 'Upgrade', upgrade: 'SPDY/3.1' };
  const request = httpsRequest(server.api.url + path, { method: 'POST', ca: server.ca, ...pair, headers }).end();
  const [, socket, head] = await once(request, 'upgrade');
  const seen: Seen = { text: '' };
  socket.on('close', () => (seen.end = 'closed'));
  const connection = new SpdyConnection(socket, head);
  connection.open({ streamtype: 'error' }, { onData: (data) => (seen.text += data), onEnd() {} });
  await new Promise((onData) => connection.open({ streamtype: 'stdout' }, { onData, onEnd() {} }));
  return seen;
}

const watch = (caller: Caller, query = '') => stream(`${core}/pods?watch=1${query}`, caller);
const user = async (name: string, more: object = {}): Promise<Caller> => ({ pair: await issued(name, more) });

await create(`${core}/serviceaccounts`, 'default');
await create('/api/v1/nodes', 'n1', { status: kubeletAt('127.0.0.1', port) });
await createPod('p');
await grant('bystander');
const bystander = await watch(await user('bystander'));

await t.test('every kind of session ends with its binding, and says why', async (t) => {
  await create(`${core}/services`, 'extension', { spec: { type: 'ExternalName', externalName: 'localhost' } });
  const service = { namespace: 'default', name: 'extension', port };
  await admin.create('/apis/apiregistration.k8s.io/v1/apiservices', apiService('ext.example.com', 'v1', service));
  await eventually('the aggregated API', async () => (await admin.get('/apis/ext.example.com/v1')).code === 200);

  const binding = await grant('jane', { isClusterWide: true });
  const jane = await user('jane');
  const [exec, things] = [`${core}/pods/p/exec?command=sh&stdout=1`, '/apis/ext.example.com/v1/things'];
  const why = 'the session was ended: .*User .{1,2}jane.{1,2} cannot';
  const errorEvent = new RegExp(`{"type":"ERROR".*${why} watch.*"code":403`);
  const failure = new RegExp(`"status":"Failure".*${why}`);
  const lastLine = new RegExp(`^{}\nerror: ${why} get .*\n$`);
  const closure = /^1008 the session was ended/;
  const cases: Record<string, [Promise<Seen>, object]> = {
    'a watch': [watch(jane), { text: errorEvent, end: 'complete' }],
    'an informer over HTTP/2': [watch({ ...jane, http2: true }, '&allowWatchBookmarks=true'), { text: errorEvent }],
    'a watch over a WebSocket': [webSocket(`${core}/pods?watch=1`, 'any', jane), { text: errorEvent }],
    'a log': [stream(`${core}/pods/p/log?follow=1`, jane), { text: lastLine, end: 'cut' }],
    'a log over HTTP/2': [stream(`${core}/pods/p/log`, { ...jane, http2: true }), { text: lastLine, end: 'cut' }],
    'a log over a WebSocket': [webSocket(`${core}/pods/p/log`, 'binary.k8s.io', jane), { text: lastLine }],
    'exec over SPDY': [spdy(exec, jane), { text: failure }],
    'attach over SPDY': [spdy(`${core}/pods/p/attach?stdout=1`, jane), { text: failure }],
    'exec over v5': [webSocket(exec, 'v5.channel.k8s.io', jane), { text: failure }],
    'exec over v4': [webSocket(exec, 'v4.channel.k8s.io', jane), { text: failure, end: closure }],
    'a port-forward over SPDY': [spdy(`${core}/pods/p/portforward`, jane), { end: 'closed' }],
    'one over v4': [webSocket(`${core}/pods/p/portforward?ports=1`, 'v4.channel.k8s.io', jane), { end: closure }],
    'a proxied answer': [stream('/api/v1/nodes/n1/proxy/any', jane), { end: 'cut' }],
    'a proxied upgrade': [spdy('/api/v1/nodes/n1/proxy/any', jane), { end: 'closed' }],
    'an aggregated watch': [stream(`${things}?watch=1`, jane), { text: errorEvent, end: 'complete' }],
    'an aggregated stream': [stream(`${things}/one/feed`, jane), { end: 'cut' }],
    'an aggregated upgrade': [webSocket(`${things}/one/console`, 'any', jane), { end: closure }],
  };
  await Promise.all(Object.values(cases).map(([opened]) => opened));

  // The name of this subprotocol is no token, so the WebSocket library does not offer it. The client never answers.
  const headers = {
    ...{ connection: 'Upgrade', upgrade: 'websocket', 'sec-websocket-version': '13' },
    ...{ 'sec-websocket-key': btoa('0123456789abcdef'), 'sec-websocket-protocol': 'SPDY/3.1+portforward.k8s.io' },
  };
  const url = `${server.api.url}${core}/pods/p/portforward`;
  const [, tunnel] = await once(httpsRequest(url, { ca: server.ca, ...jane.pair, headers }).end(), 'upgrade');
  const lastWords = once(tunnel, 'data');

  await otherAdmin.delete(binding);
  for (const [name, [opened, expected]] of Object.entries(cases)) t.match(await ended(await opened), expected, name);
  t.match(String(await lastWords), /the session was ended/, 'a tunnelled port-forward');
  await eventually('no connection to the kubelet is left', () => upgraded.size === 0);
  tunnel.destroy();
});

await t.test('a session ends with each source of its right or its token', async (t) => {
  const boundTo = (kind: string, make: () => Promise<{ metadata: object }>) => async () => ({
    kind,
    apiVersion: 'v1',
    ...(await make()).metadata,
  });
  const [forbidden, unauthorized] = [/"ERROR".*"code":403/, /"ERROR".*expired or revoked.*"code":401/];
  const patch = (path: string, body: object) => otherAdmin.merge(path, body);

  const roleBinding = await grant('bound');
  await grant('narrowed');
  await grant('runner');
  await grant('target');
  await create(`${rbac}/namespaces/default/roles`, 'local', { rules: everything });
  await create(`${rbac}/namespaces/default/rolebindings`, 'local', {
    roleRef: { kind: 'Role', name: 'local' },
    subjects: [{ kind: 'Group', name: 'locals' }],
  });
  const impersonation = await grant('actor', {
    rules: [{ apiGroups: [''], resources: ['users'], verbs: ['impersonate'] }],
    isClusterWide: true,
  });
  await create(`${core}/secrets`, 'of-pod');
  await createPod('reader', { volumes: [{ name: 'v', secret: { secretName: 'of-pod' } }] });
  const node = await user('system:node:n1', { organizations: ['system:nodes'] });
  const ofPod = boundTo('Pod', () => createPod('holder', { serviceAccountName: 'in-pod' }));
  const ofSecret = boundTo('Secret', () => create(`${core}/secrets`, 'holder'));
  const ofNode = boundTo('Node', () => create('/api/v1/nodes', 'holder'));
  const onlyReading = { rules: [{ ...everything[0], verbs: ['get', 'list'] }] };

  const cases: Record<string, [Seen, () => Promise<unknown>, RegExp]> = {
    'a RoleBinding': [await watch(await user('bound')), () => patch(roleBinding, { subjects: [] }), forbidden],
    'a Role': [
      await watch(await user('local', { organizations: ['locals'] })),
      () => otherAdmin.delete(`${rbac}/namespaces/default/roles/local`),
      forbidden,
    ],
    'the right to impersonate': [
      await watch({ ...(await user('actor')), headers: { 'impersonate-user': 'target' } }),
      () => otherAdmin.delete(impersonation),
      /cannot impersonate/,
    ],
    "a node's pod": [
      await stream(`${core}/secrets?watch=1&fieldSelector=metadata.name=of-pod`, node),
      () => otherAdmin.delete(`${core}/pods/reader?gracePeriodSeconds=0`),
      /no relationship found/,
    ],
    'a ServiceAccount': [
      await watch({ headers: await tokenOf('robot') }),
      () => otherAdmin.delete(`${core}/serviceaccounts/robot`),
      unauthorized,
    ],
    "a token's pod": [
      await watch({ headers: await tokenOf('in-pod', ofPod) }),
      () => otherAdmin.delete(`${core}/pods/holder?gracePeriodSeconds=0`),
      unauthorized,
    ],
    "a token's Secret": [
      await watch({ headers: await tokenOf('in-secret', ofSecret) }),
      () => otherAdmin.delete(`${core}/secrets/holder`),
      unauthorized,
    ],
    "a token's node": [
      await watch({ headers: await tokenOf('on-node', ofNode) }),
      () => otherAdmin.delete('/api/v1/nodes/holder'),
      unauthorized,
    ],
    'the verb create of an exec that began with a GET': [
      await webSocket(`${core}/pods/p/exec?command=sh&stdout=1`, 'v5.channel.k8s.io', await user('runner')),
      () => patch(`${rbac}/clusterroles/runner`, onlyReading),
      /cannot create/,
    ],
    'a ClusterRole': [
      await watch(await user('narrowed')),
      () => patch(`${rbac}/clusterroles/narrowed`, onlyReading),
      forbidden,
    ],
  };

  // One at a time, so that no change has the sessions of another checked.
  for (const [name, [seen, revoke, expected]] of Object.entries(cases)) {
    t.equal(seen.end, undefined, `${name}: not before`);
    await revoke();
    t.match((await ended(seen)).text, expected, name);
  }
});

await t.test('a Secret that is written right after the revocation stays secret', async (t) => {
  const binding = await grant('quick');
  await create(`${core}/secrets`, 'db', { stringData: { password: 'old' } });
  const seen = await stream(`${core}/secrets?watch=1`, await user('quick'));
  await admin.delete(binding);
  await admin.merge(`${core}/secrets/db`, { stringData: { password: 'replaced' } });
  const { text } = await ended(seen);
  t.match(text, btoa('old'));
  t.notMatch(text, btoa('replaced'));
});

await t.test('a session ends when its credential expires, and an informer gets no error', async (t) => {
  await grant('brief');
  const idToken = await new SignJWT({ iss: backendUrl, aud: 'cluster', sub: 'brief' })
    .setProtectedHeader({ alg: 'ES256' })
    .setExpirationTime('5s')
    .sign(issuerKeys.privateKey);
  const callers = [await user('brief', { days: 5 / 86_400 }), { headers: { authorization: `Bearer ${idToken}` } }];
  const plain = await Promise.all(callers.map((caller) => watch(caller)));
  const informers = await Promise.all(callers.map((caller) => watch(caller, '&allowWatchBookmarks=true')));

  for (const seen of plain) t.match((await ended(seen)).text, /"ERROR".*expired.*"code":401/);
  for (const seen of informers) t.match(await ended(seen), { text: /"BOOKMARK".*"BOOKMARK".*\n$/s, end: 'complete' });
});

await t.test('an outage of the authorization webhook ends no session that it has allowed', async (t) => {
  const kubeconfig = writeKubeconfig('hook', 'api', { server: `${backendUrl}/review`, ca: server.ca });
  const directory = t.testdir({ kubeconfig });
  const settings = {
    ...{ timeout: '3s', authorizedTTL: '1ms', unauthorizedTTL: '1ms', failurePolicy: 'NoOpinion' },
    subjectAccessReviewVersion: 'v1',
    connectionInfo: { type: 'KubeConfigFile', kubeConfigFile: `${directory}/kubeconfig` },
  };
  const authorizationConfig = `${directory}/authorization.json`;
  await writeFile(
    authorizationConfig,
    JSON.stringify({
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'AuthorizationConfiguration',
      authorizers: [
        { type: 'Webhook', name: 'hook', webhook: settings },
        { type: 'Node', name: 'node' },
        { type: 'RBAC', name: 'rbac' },
      ],
    }),
  );
  const { server: of, http: through } = await serveApi(t, { authority, settings: { access: { authorizationConfig } } });
  const binding = await grant('by-role', { through });
  const [byRole, refused, allowed] = await Promise.all(
    ['by-role', 'hooked-briefly', 'hooked'].map(async (name) => watch({ ...(await user(name)), of })),
  );

  webhook.refused.add('hooked-briefly');
  t.match((await ended(refused)).text, /"ERROR".*"code":403/, 'its refusal needs no change in the cluster');

  webhook.isDown = true;
  await through.delete(binding);
  t.match((await ended(byRole)).text, /"ERROR".*"code":403/, 'the outage saves no session of a revoked role');
  const { failures } = webhook;
  await eventually('the webhook is asked again', () => webhook.failures > failures);
  t.equal(allowed.end, undefined);

  webhook.refused.add('hooked');
  webhook.isDown = false;
  await ended(allowed);
});

await t.test("others' sessions have gone on, until the clock is set past their tokens", async (t) => {
  const seen = await watch({ headers: await tokenOf('hourly') });
  const { now } = Date;
  t.capture(Date, 'now', () => now() + 2 * 3600_000);
  t.match((await ended(seen)).text, /"ERROR".*"code":401/);
  t.equal(bystander.end, undefined);
});
