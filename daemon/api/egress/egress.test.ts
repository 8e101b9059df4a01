import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { connect, createServer, type Socket } from 'node:net';
import { json } from 'node:stream/consumers';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { createLogger } from '../../lib/logger.ts';
import { soon } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { ManualClock } from '../../lib/testing/manual-clock.ts';
import { serverNameFor } from '../../lib/tls-server-names.ts';
import { ServerChoice } from '../../membership/join/server-choice.ts';
import { AgentTunnels } from '../../membership/tunnel/agent-tunnels.ts';
import { dialTcp, dialTls } from '../../transport/dial.ts';
import { serveTunnel, tunnelAlpn } from '../../transport/tunnel/tunnel.ts';
import { certificate, clientCertificate, newCa, servingCertificate } from '../testing/certificates.ts';
import { serveApi } from '../testing/serve-api.ts';
import { kubeletAt } from '../testing/set-up.ts';

const authority = newCa('cluster');
const removed = new Set();
const tls = {
  ...servingCertificate(authority, 'IP:127.0.0.1'),
  clientCa: authority.cert,
  isRevoked: ({ node }) => removed.has(node),
};
const told = { isLeader: true, settings: { storedSettings: 'x'.repeat(40_000) } };
const { server, http } = await serveApi(t, {
  authority,
  settings: { tls, withoutPodNetwork: true, statusForAgents: () => told },
});
const apiPort = Number(new URL(server.api.url).port);

const portOf = (listener): Promise<number> => listenOnLoopback(listener.unref());

/** A node behind a NAT. All have one address, at which this server finds nothing, and one pod address. */
async function startNode(name: string) {
  const names = 'subjectAltName=IP:127.0.0.2,IP:127.0.0.1,DNS:hook.default.svc';
  const pair = certificate(`/O=system:nodes/OU=${name}/CN=system:node:${name}`, [names], authority);
  const held = [];
  const serve = async (request, response) => {
    if (request.url === '/echo') return request.pipe(response);
    if (request.url === '/hold') return held.push(response);
    if (request.method === 'GET') return response.setHeader('connection', 'close').end(name);
    const { request: asked, ...review } = await json(request);
    response.end(
      JSON.stringify({ ...review, response: { uid: asked.uid, allowed: false, status: { message: name } } }),
    );
  };
  const [secure, plain] = [await portOf(createHttpsServer(pair, serve)), await portOf(createHttpServer(serve))];
  const mappings: Socket[][] = [];
  const nat = createServer((inner) => {
    const outer = connect(apiPort, '127.0.0.1');
    mappings.push([inner, outer].map((socket) => socket.on('error', () => {}).unref()));
    inner.pipe(outer).pipe(inner);
    outer.on('close', () => inner.destroy());
  });
  const url = `https://127.0.0.1:${await portOf(nat)}`;
  const place = (address: string, port: number) =>
    http.merge(`/api/v1/nodes/${name}/status`, { status: kubeletAt(address, port) });
  await http.post('/api/v1/nodes', { metadata: { name } });
  await place('127.0.0.2', apiPort);
  await http.post('/api/v1/namespaces/default/pods', pod(name, { nodeName: name }));
  const status = { podIP: '10.244.0.2', podIPs: [{ ip: '10.244.0.2' }] };
  await http.merge(`/api/v1/namespaces/default/pods/${name}/status`, { status });
  const logger = createLogger('tunnel', 'silent');
  const choice = new ServerChoice({ nodeName: name, servers: [url], logger });
  const node = { clock: new ManualClock(), choice, held, mappings, place, secure, pair, renew() {} };
  const tunnels = new AgentTunnels({
    servers: () => [url],
    onServers: () => () => {},
    tls: { ...pair, ca: authority.cert },
    renewals(listener) {
      node.renew = listener;
      return () => {};
    },
    connect({ port }, signal) {
      return dialTcp({ host: port === 81 ? '127.0.0.2' : '127.0.0.1', port: port === 80 ? plain : secure }, signal);
    },
    clock: node.clock,
    choice,
    logger,
  });
  t.teardown(() => tunnels.stop());
  await soon(`${name} has a tunnel`, () => server.api.natAddressOf(name));
  return node;
}

await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
const [a, b] = [await startNode('a'), await startNode('b')];
const inDefault = '/api/v1/namespaces/default';
const kubelet = async (name: string, path = '') => (await http.get(`/api/v1/nodes/${name}/proxy/${path}`)).text;

await t.test('each node is reached through its own tunnel', async (t) => {
  const body = 'x'.repeat(2_500_000);
  for (const target of ['a', 'https:a:443'])
    t.ok((await http.post(`${inDefault}/pods/${target}/proxy/echo`, body)).text === body, 'more than a window');
  // The connections to a are kept, and must not be used for b.
  for (const name of ['b', 'a'])
    for (const path of [`${name}/log`, `${name}/proxy/`, `https:${name}:443/proxy/`])
      t.equal((await http.get(`${inDefault}/pods/${path}`)).text, name, path);
  t.match(
    (await http.get(`${inDefault}/pods/a:81/proxy/`)).text,
    'dial tcp 10.244.0.2:81: connect: connection refused',
  );
});

await t.test("a Service is reached at the node of its pod, whatever the endpoint's nodeName", async (t) => {
  await http.post(`${inDefault}/services`, { metadata: { name: 'hook' }, spec: { ports: [{ port: 443 }] } });
  const service = { namespace: 'default', name: 'hook' };
  const webhook = {
    name: 'hook.example.com',
    clientConfig: { service, caBundle: btoa(authority.cert) },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }],
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
  };
  const webhooks = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';
  await http.post(webhooks, { metadata: { name: 'hook' }, webhooks: [webhook] });
  const create = async () => (await http.post(`${inDefault}/secrets`, { metadata: { name: 's' } })).body.message;
  t.match(await create(), 'no endpoints available for service "hook"');
  await http.post('/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', {
    metadata: { name: 'hook', labels: { 'kubernetes.io/service-name': 'hook' } },
    addressType: 'IPv4',
    ports: [{ port: 8443 }],
    endpoints: [
      { addresses: ['10.244.0.2'], nodeName: 'a', targetRef: { kind: 'Pod', namespace: 'default', name: 'b' } },
    ],
  });
  t.match(await create(), /denied the request: b$/);
  t.equal((await http.get(`${inDefault}/services/https:hook:/proxy/`)).text, 'b');
});

await t.test("a server's status reaches the agents", async () => {
  await soon('the first status', () => a.choice.settings?.storedSettings.length === 40_000);
  told.settings = { storedSettings: 'changed' };
  await soon('the change', () => [a, b].every(({ choice }) => choice.settings?.storedSettings === 'changed'));
});

await t.test("a load balancer's address is not taken for a node's site", async (t) => {
  const pair = server.clientCertificate('system:node:balanced', ['system:nodes']);
  const route = { host: '127.0.0.1', port: apiPort, servername: serverNameFor('api', '127.0.0.1') };
  const socket = await dialTls({ ...route, ...pair, rejectUnauthorized: false, ALPNProtocols: [tunnelAlpn] }, 60_000);
  const tunnel = serveTunnel(socket, { connect: () => t.fail('nothing is dialled'), onStatus() {}, onClose() {} });
  await new Promise((resolve) => tunnel.ping(resolve));
  t.equal(server.api.natAddressOf('balanced'), undefined);
  tunnel.close();
});

await t.test('only a node of this cluster gets a tunnel', async (t) => {
  const foreign = clientCertificate(newCa('cluster'), 'system:node:a', ['system:nodes']);
  for (const pair of [{}, server.admin, server.clientCertificate('system:node:a', []), foreign]) {
    const options = { host: '127.0.0.1', port: apiPort, ca: server.ca, ALPNProtocols: [tunnelAlpn], ...pair };
    const socket = await dialTls(options, 60_000);
    await soon('it is closed', () => socket.resume().destroyed);
    t.equal(await kubelet('a'), 'a');
  }
});

await t.test('a renewal replaces the tunnel, and breaks no connection', async (t) => {
  const answer = kubelet('a', 'hold');
  const response = await soon('the request is held', () => a.held.pop());
  a.renew();
  await soon('the new tunnel is in use', async () => (await kubelet('a')) && a.mappings[1]?.[0].bytesRead > 5000);
  response.setHeader('connection', 'close').end('whole');
  t.equal(await answer, 'whole');
  await soon('the old one is closed', () => a.mappings[0][0].destroyed);
});

await t.test('a request waits for the tunnel that replaces a lost NAT mapping', async (t) => {
  const [inner, outer] = a.mappings.at(-1);
  for (const socket of [inner, outer]) socket.unpipe().resume();
  const answer = kubelet('a');
  await once(outer, 'data');
  a.clock.advance(65_000);
  await soon('it dials again', () => a.clock.advance(100) ?? a.mappings.length > 2);
  t.equal(await answer, 'a');
});

await t.test('without NAT the direct way comes first, and the tunnel second', async (t) => {
  await a.place('127.0.0.1', await portOf(createHttpsServer(a.pair, (_, response) => response.end('direct'))));
  await soon('the direct way wins', async () => (await kubelet('a')) === 'direct');
  const portWithoutListener = 1;
  await a.place('127.0.0.1', portWithoutListener);
  t.equal(await kubelet('a'), 'a');
  await a.place('127.0.0.1', b.secure);
  await soon("another node's kubelet is refused", async () => /the node b answers at/.test(await kubelet('a')));
  await a.place('127.0.0.2', apiPort);
});

await t.test('a tunnel ends with its node, and with its CA', async (t) => {
  const answer = kubelet('b', 'hold');
  await soon('the request is held', () => b.held.pop());
  removed.add('b');
  t.match(await answer, 'error trying to reach service');
  t.same(['a', 'b'].map(server.api.natAddressOf), ['127.0.0.1', undefined]);
  await soon('its membership checks resume', () => b.choice.settings === undefined);
  const next = newCa('next').cert;
  tls.clientCa = `${next}${authority.cert}`;
  t.ok(server.api.natAddressOf('a'), 'while both CAs are trusted');
  tls.clientCa = next;
  await soon('the node notices, though nobody dials', () => a.choice.settings === undefined);
  t.notOk(server.api.natAddressOf('a'));
});
