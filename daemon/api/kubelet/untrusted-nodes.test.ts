// The API's connections to a node that lies about its address, and whose kubelet gives wrong answers.
import { once } from 'node:events';
import { createServer } from 'node:https';
import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { connect, createServer as createTlsServer, type TLSSocket } from 'node:tls';
import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { dialTcp } from '../../transport/dial.ts';
import { SpdyConnection } from '../../transport/spdy/connection.ts';
import { newCa, servingCertificate } from '../testing/certificates.ts';
import { serveApi } from '../testing/serve-api.ts';
import { kubeletAt } from '../testing/set-up.ts';

const authority = newCa('cluster');
const removed = new Set();
/** The addresses that the server has dialled. Every connection goes to loopback. */
const dialled: string[] = [];
const { server, http } = await serveApi(t, {
  authority,
  settings: {
    tls: {
      ...servingCertificate(authority, 'IP:127.0.0.1'),
      clientCa: authority.cert,
      isRevoked: ({ node }) => removed.has(node),
    },
    network: { nodeName: 'server', loadBalancerPool: [] },
    dial({ host, port }, signal) {
      dialled.push(host);
      return dialTcp({ host: '127.0.0.1', port }, signal);
    },
  },
});
const apiPort = Number(new URL(server.api.url).port);

const portOf = (listener): Promise<number> => listenOnLoopback(listener.unref());

/** The kubelet of `liar` sends these bytes for any request, and keeps the connection open. */
let answer = '';
let received = '';
const open = new Set<TLSSocket>();
const kubeletPort = await portOf(
  createTlsServer(server.kubeletCertificate('liar', '192.0.2.7'), (socket) => {
    open.add(socket.unref());
    socket.on('error', () => socket.destroy()).on('close', () => open.delete(socket));
    socket.on('data', (chunk) => {
      received += chunk;
      if (answer !== '') socket.write(answer);
    });
  }),
);
const reply = (code: number, headers = '', body = ''): string =>
  `HTTP/1.1 ${code} X\r\nConnection: close\r\n${headers}Content-Length: ${body.length}\r\n\r\n${body}`;

const inDefault = '/api/v1/namespaces/default';
const setStatus = (path: string, status: object) => http.merge(`${path}/status`, { status });
const place = (name: string, address: string, port = kubeletPort, type = 'InternalIP') =>
  setStatus(`/api/v1/nodes/${name}`, kubeletAt(address, port, type));

await http.post(`${inDefault}/serviceaccounts`, { metadata: { name: 'default' } });
for (const name of ['liar', 'honest', 'server']) {
  await http.post('/api/v1/nodes', { metadata: { name } });
  await http.post(`${inDefault}/pods`, pod(name, { nodeName: name }));
}
t.beforeEach(async () => {
  [answer, received, dialled.length] = [reply(200, '', 'fine'), '', 0];
  await place('liar', '192.0.2.7');
});

function askUpgrade(path: string, then = '', upgrade = 'SPDY/3.1'): TLSSocket {
  const socket = connect({ host: '127.0.0.1', port: apiPort, ca: server.ca, ...server.admin });
  const line = `${upgrade === 'SPDY/3.1' ? 'POST' : 'GET'} ${path} HTTP/1.1`;
  socket.write(`${line}\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: ${upgrade}\r\n\r\n${then}`);
  return socket;
}
const websocket = (protocol: string): string =>
  `websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${btoa('sixteen letters.')}\r\nSec-WebSocket-Protocol: ${protocol}`;
const streams = ['exec?command=ls', 'attach', 'portforward'].map((path) => `${inDefault}/pods/liar/${path}`);

await t.test("a node's address does not lead to loopback, the link or a group", async (t) => {
  const addresses = [
    '127.0.0.1',
    '127.8.8.8',
    '0.0.0.0',
    '::1',
    '::',
    '::ffff:127.0.0.1',
    '169.254.1.1',
    'fe80::1',
    '224.0.0.1',
    '255.255.255.255',
  ];
  for (const [type, address] of [
    ...addresses.map((ip) => ['InternalIP', ip]),
    ['Hostname', 'localhost'],
    ['ExternalDNS', '127.1'],
    ['ExternalIP', '192.0.2.8'],
    ['Hostname', '192.0.2.8'],
  ]) {
    await place('liar', address, kubeletPort, type);
    t.match(
      (await http.get('/api/v1/nodes/liar:8098/proxy/')).body,
      { code: 400, message: 'address not allowed' },
      address,
    );
  }
  t.same(dialled, []);
});

await t.test("only the server's own node leads to an address of the server's host", async (t) => {
  const own = { address: '192.0.2.200' };
  t.teardown(syncBuiltinESMExports);
  t.capture(os, 'networkInterfaces', () => ({ eth0: [own] }));
  syncBuiltinESMExports();
  for (const name of ['liar', 'server']) {
    await place(name, own.address, 1);
    await setStatus(`${inDefault}/pods/${name}`, { podIP: own.address });
    for (const path of [`/api/v1/nodes/https:${name}:`, `${inDefault}/pods/https:${name}:`])
      t.match(
        (await http.get(`${path}${kubeletPort}/proxy/`)).text,
        name === 'liar' ? /address not allowed/ : /^fine$/,
      );
  }
});

await t.test("only the node's own certificate gets a request in the server's name", async (t) => {
  const secret = '/api/v1/nodes/liar/proxy/api/v1/namespaces/default/secrets';
  await place('liar', '127.0.0.1', apiPort);
  t.match((await http.get(secret)).body, { code: 503, message: /server answers at 127.0.0.1, and liar has no tunnel/ });
  t.match((await http.get(`${inDefault}/pods/liar/log`)).body, { code: 500, message: /server answers at/ });
  t.match(await text(askUpgrade(streams[0])), /^HTTP\/1.1 500 .*server answers at/s);
  await place('honest', '192.0.2.7');
  t.match((await http.get(`${inDefault}/pods/honest/log`)).text, /the node liar answers at/);
  await place('liar', '192.0.2.8');
  t.match((await http.get(`${inDefault}/pods/liar/log`)).text, /failed to verify certificate/);
  await place('liar', '192.0.2.7');
  removed.add('liar');
  t.match((await http.get(`${inDefault}/pods/liar/log`)).text, /was removed from the cluster/);
  removed.clear();
  t.equal(received, '');
});

await t.test('a malformed proxy name is refused', async (t) => {
  for (const name of ['ftp:liar:21', 'liar:x', 'liar:0', 'liar:70000', 'a:b:c:d'])
    t.equal((await http.get(`/api/v1/nodes/${name}/proxy/`)).code, 400, name);
  t.same(dialled, []);
});

await t.test('a log is plain text, whatever the kubelet says', async (t) => {
  answer = reply(200, 'Content-Type: text/html\r\nSet-Cookie: a=b\r\nWarning: 299 - "run this"\r\n', 'line');
  const log = await http.get(`${inDefault}/pods/liar/log`, { cookie: 'session=1' });
  t.same(
    [log.text, log.headers['content-type'], log.headers['set-cookie'], log.headers['warning']],
    ['line', 'text/plain', undefined, undefined],
  );
  t.notMatch(received, /session=1/);
  for (const code of [101, 300, 301, 302, 307, 308, 401, 500]) {
    answer = reply(code, 'Location: http://192.0.2.7/\r\n');
    const refused = await http.get(`${inDefault}/pods/liar/log`);
    t.same([refused.code, refused.headers['location']], [500, undefined], `${code}`);
  }
  answer = `HTTP/1.1 500 X\r\nContent-Length: 999999999999\r\n\r\n${'x'.repeat(200_000)}`;
  t.ok((await http.get(`${inDefault}/pods/liar/log`)).text.length < 100_000, 'an endless refusal is cut off');
});

await t.test('a failed upgrade passes on no redirect, and leaves no connection to the kubelet', async (t) => {
  for (const path of [...streams, '/api/v1/nodes/liar/proxy/x'])
    for (const [code, shown] of [
      [200, 500],
      [302, 500],
      [307, 500],
      [403, 403],
    ]) {
      answer = reply(code, `Location: http://192.0.2.7/\r\n`).replace('close', 'keep-alive');
      const told = await text(askUpgrade(path, 'GET /smuggled HTTP/1.1\r\n\r\n'));
      t.match(told, new RegExp(`^HTTP/1.1 ${shown} `), `${path} ${code}`);
      if (code < 400) t.notMatch(told, /location/i);
    }
  t.notMatch(received, /smuggled/);
  await eventually('its connections are closed', () => open.size === 0);
});

await t.test("a stream's answer has only the headers of its protocol", async (t) => {
  const headers = 'Set-Cookie: a=b\r\nContent-Type: text/html\r\n';
  answer = reply(403, `${headers}X-Accepted-Stream-Protocol-Versions: v4\r\n`, 'no');
  const refused = await text(askUpgrade(streams[0]));
  t.match(refused, /x-accepted-stream-protocol-versions: v4.*\r\nno$/s);
  answer = `HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n${headers}\r\n`;
  const socket = askUpgrade(streams[2]);
  const switched = String((await once(socket, 'data'))[0]);
  socket.destroy();
  t.match(switched, /^HTTP\/1.1 101 /);
  t.notMatch(refused + switched, /cookie|html/i);
});

await t.test('a kubelet that never answers holds nothing after the client has left', async (t) => {
  answer = '';
  for (const [path, protocol] of [
    [streams[0], 'v5.channel.k8s.io'],
    [streams[2], 'SPDY/3.1+portforward.k8s.io'],
    [streams[1], 'v4.channel.k8s.io'],
  ]) {
    received = '';
    const client = askUpgrade(path, '', websocket(protocol)).resume();
    await eventually('the kubelet is asked', () => received !== '');
    client.destroy();
    await t.resolves(
      eventually('its connection is closed', () => open.size === 0),
      protocol,
    );
  }
});

await t.test("a redirect through nodes/proxy stays below the node's proxy path", async (t) => {
  const prefix = '/api/v1/nodes/liar/proxy';
  const redirected = async (location: string) => {
    answer = reply(307, `Location: ${location}\r\n`);
    const { code, headers } = await http.get(`${prefix}/logs`);
    return headers['location'] ?? code;
  };
  for (const location of [
    '/logs/',
    'logs/',
    `https://192.0.2.7:${kubeletPort}/logs/`,
    `http://127.0.0.1:${apiPort}/logs/`,
  ])
    t.equal(await redirected(location), `${prefix}/logs/`, location);
  for (const location of [
    'http://192.0.2.7:8099/',
    '//192.0.2.9/',
    '\\\\192.0.2.9/',
    '../../../secrets',
    '/../../../secrets',
    '/%2e%2e/x',
    `${prefix}x`,
    'http://[',
  ])
    t.equal(await redirected(location), 502, location);
  answer = 'HTTP/1.1 101 X\r\nConnection: Upgrade\r\nUpgrade: other\r\n\r\n';
  t.match((await http.get(`${prefix}/logs`)).body, { code: 503, message: /switched protocols/ });
});

await t.test("the proxies reach only running pods of the request's namespace", async (t) => {
  await setStatus(`${inDefault}/pods/liar`, { podIP: '10.244.0.2', podIPs: [{ ip: '10.244.0.2' }] });
  const through = {};
  for (const namespace of ['default', 'kube-public']) {
    await http.post(`/api/v1/namespaces/${namespace}/services`, {
      metadata: { name: 's' },
      spec: { ports: [{ port: 443 }] },
    });
    await http.post(`/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`, {
      metadata: { name: 's', labels: { 'kubernetes.io/service-name': 's' } },
      addressType: 'IPv4',
      ports: [{ port: kubeletPort }],
      endpoints: [
        { addresses: ['10.244.0.2'], targetRef: { kind: 'Pod', namespace: 'default', name: 'liar' } },
        { addresses: ['10.244.0.3'], targetRef: { kind: 'Pod', namespace: 'default', name: 'liar' } },
        { addresses: ['10.244.0.4'] },
      ],
    });
    through[namespace] = async () => (await http.get(`/api/v1/namespaces/${namespace}/services/https:s:/proxy/`)).text;
  }
  t.equal(await through['default'](), 'fine');
  t.match(await through['kube-public'](), /no endpoints available/);
  await setStatus(`${inDefault}/pods/liar`, { phase: 'Succeeded' });
  t.match(await through['default'](), /no endpoints available/);
  t.match((await http.get(`${inDefault}/pods/https:liar:${kubeletPort}/proxy/`)).text, /pod liar has ended/);
  t.same(dialled, ['10.244.0.2']);
});

await t.test("a kubelet's metrics count only for its own pods, and a malformed one fails no list", async (t) => {
  const use = (workingSetBytes: unknown) => ({ cpu: { usageNanoCores: 1 }, memory: { workingSetBytes } });
  const ofPod = (name: string, bytes: unknown) => ({
    podRef: { namespace: 'default', name },
    containers: [{ name: 'c', ...use(bytes) }],
  });
  const summaries = {
    honest: { node: use(1), pods: [ofPod('honest', 1)] },
    liar: { node: use(2), pods: [ofPod('honest', 2), ofPod('liar', 'many')] },
    server: { node: {}, pods: 7 },
  };
  for (const [name, summary] of Object.entries(summaries)) {
    const kubelet = createServer(server.kubeletCertificate(name, '192.0.2.7'), (_, response) =>
      response.setHeader('connection', 'close').end(JSON.stringify(summary)),
    );
    await place(name, '192.0.2.7', await portOf(kubelet));
  }
  const listOf = async (resource: string) => (await http.get(`/apis/metrics.k8s.io/v1beta1/${resource}`)).body.items;
  t.same(
    (await listOf('pods')).map(({ metadata, containers }) => [metadata.name, containers[0].usage.memory]),
    [['honest', '1']],
  );
  t.same(
    (await listOf('nodes')).map(({ metadata }) => metadata.name),
    ['honest', 'liar'],
  );
});

await t.test('a SPDY peer cannot fill memory with pings or with one frame', async (t) => {
  const stalled = new Duplex({ read() {}, write() {} });
  const ping = Buffer.from('800300060000000400000002', 'hex');
  new SpdyConnection(stalled, Buffer.concat(Array(100_000).fill(ping)));
  t.ok(stalled.writableLength > 0 && stalled.writableLength < 300_000, `${stalled.writableLength} bytes wait`);
  new SpdyConnection(stalled, Buffer.from('0000000100ffffff', 'hex'));
  t.ok(stalled.destroyed);
});

await t.test('the SPDY frame before an oversized one is delivered once', async (t) => {
  const socket = new Duplex({ read() {}, write() {} });
  const received: string[] = [];
  new SpdyConnection(socket, Buffer.alloc(0)).open({}, { onData: (data) => received.push(`${data}`), onEnd() {} });
  const [head, oversized] = ['0000000100000001', '0000000100ffffff'];
  for (const chunk of [head, `61${oversized}`, '62']) socket.emit('data', Buffer.from(chunk, 'hex'));
  t.same(received, ['a']);
});
