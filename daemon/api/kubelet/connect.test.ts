import { once } from 'node:events';
import { createServer } from 'node:https';
import type { Duplex } from 'node:stream';
import { connect } from 'node:tls';
import { constants, inflateSync } from 'node:zlib';
import t from 'tap';
import { WebSocket } from 'ws';
import { listenDuring } from '../testing/backends.ts';
import { serveApi } from '../testing/serve-api.ts';
import { bindRole, kubeletAt } from '../testing/set-up.ts';

const { server, http } = await serveApi(t);
const serving = server.kubeletCertificate('n1', '127.0.0.1');
const served = new WeakSet();
/** A kubelet that says what it was asked, and echoes what comes through an upgraded connection. */
const kubelet = createServer(
  { ...serving, ca: server.ca, requestCert: true, rejectUnauthorized: true },
  (request, response) => {
    const isReused = served.has(request.socket);
    served.add(request.socket);
    if (request.url === '/stale' && isReused) {
      request.socket.destroy();
      return;
    }
    if (request.url?.includes('missing')) {
      response.writeHead(404, { 'content-type': 'text/plain' }).end('no such container');
      return;
    }
    response.writeHead(200, { 'content-type': 'text/plain' });
    response.end(`${request.method} ${request.url}`);
  },
);
/** Answers as a runtime's streaming server does: what comes on `stdin` goes to `stdout`. */
class SpdyEcho {
  readonly opened: string[] = [];
  #headers = Buffer.alloc(0);
  #decoded = 0;

  serve(socket: Duplex): void {
    const streams = new Map<string, number>();
    const data = (name: string, flags: number, bytes: Buffer) => {
      const head = Buffer.alloc(8);
      head.writeUInt32BE(streams.get(name)!, 0);
      head.writeUInt32BE(bytes.length, 4);
      head[4] = flags;
      socket.write(Buffer.concat([head, bytes]));
    };
    let pending = Buffer.alloc(0);
    socket.on('data', (chunk: Buffer) => {
      pending = Buffer.concat([pending, chunk]);
      while (pending.length >= 8) {
        const length = pending.readUInt32BE(4) & 0xffffff;
        if (pending.length < 8 + length) return;
        const body = pending.subarray(8, 8 + length);
        if (pending.readUInt32BE(0) >>> 0 === 0x80030001) {
          const name = this.#streamType(body.subarray(10));
          streams.set(name, body.readUInt32BE(0));
          this.opened.push(name);
        } else if (pending.readUInt32BE(0) === streams.get('stdin')) {
          if (length > 0) data('stdout', 0, body);
          if (pending[4] === 1) {
            data('error', 0, Buffer.from('{"metadata":{},"status":"Success"}'));
            for (const name of ['stdout', 'stderr', 'error']) data(name, 1, Buffer.alloc(0));
          }
        }
        pending = pending.subarray(8 + length);
      }
    });
  }

  /** The header blocks of a connection are one zlib stream. */
  #streamType(block: Buffer): string {
    this.#headers = Buffer.concat([this.#headers, block]);
    const plain = inflateSync(this.#headers, { finishFlush: constants.Z_SYNC_FLUSH });
    const headers = plain.subarray(this.#decoded);
    this.#decoded = plain.length;
    const nameEnd = 8 + headers.readUInt32BE(4);
    return headers.toString('utf8', nameEnd + 4);
  }
}
const spdy = new SpdyEcho();

kubelet.on('upgrade', (request, socket) => {
  if (request.url?.includes('command=missing')) {
    socket.end('HTTP/1.1 404 Not Found\r\nContent-Length: 15\r\nConnection: close\r\n\r\nno such command');
    return;
  }
  if (request.url?.includes('command=cat')) {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n');
    spdy.serve(socket);
    return;
  }
  socket.write(
    `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${request.headers.upgrade}\r\nX-Stream-Protocol-Version: v3.channel.k8s.io\r\n\r\n${request.url}\n`,
  );
  socket.pipe(socket);
});
const kubeletPort = await listenDuring(t, kubelet);

const pods = '/api/v1/namespaces/default/pods';
t.before(async () => {
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  await http.post('/api/v1/nodes', { metadata: { name: 'n1' }, status: kubeletAt('127.0.0.1', kubeletPort) });
  const spec = {
    nodeName: 'n1',
    containers: [
      { name: 'one', image: 'i' },
      { name: 'two', image: 'i' },
    ],
  };
  await http.post(pods, { metadata: { name: 'p' }, spec });
  await http.post(pods, { metadata: { name: 'waiting' }, spec: { containers: [{ name: 'one', image: 'i' }] } });
});

t.test('logs come from the kubelet', async (t) => {
  const log = await http.get(`${pods}/p/log?container=two&tailLines=5&timestamps=true`);
  t.equal(log.code, 200);
  t.equal(log.text, 'GET /containerLogs/default/p/two?timestamps=true&tailLines=5');
  const unnamed = await http.get(`${pods}/p/log`);
  t.equal(unnamed.code, 400);
  t.equal(unnamed.body.message, 'a container name must be specified for pod p, choose one of: [one two]');
  t.equal((await http.get(`${pods}/p/log?container=x`)).body.message, 'container x is not valid for pod p');
  t.equal((await http.get(`${pods}/none/log`)).body.message, 'pods "none" not found');
  t.equal((await http.get(`${pods}/p/log?container=one&tailLines=-1`)).code, 422);
  t.equal((await http.get(`${pods}/waiting/log`)).code, 204);
});

t.test('a proxy passes on the query as it is written', async (t) => {
  t.equal((await http.get('/api/v1/nodes/n1/proxy/pods?x=1&flag')).text, 'GET /pods?x=1&flag');
});

t.test('a GET is sent again when the kubelet closes a kept-alive connection, and a POST is not', async (t) => {
  const proxy = '/api/v1/nodes/n1/proxy';
  for (let i = 0; i < 3; i++) t.equal((await http.get(`${proxy}/stale`)).text, 'GET /stale');
  t.equal((await http.post(`${proxy}/stale`, {})).code, 503);
});

/** Sends one HTTP/1.1 request on a connection of its own; returns all that came once `until` is in it. */
function raw(request: string, until: string, then: string | Buffer = ''): Promise<string> {
  const { port } = new URL(server.api.url);
  return new Promise((resolve, reject) => {
    const socket = connect({
      host: '127.0.0.1',
      port: Number(port),
      ca: server.ca,
      ...server.admin,
      ALPNProtocols: ['http/1.1'],
    });
    let text = '';
    let sent = false;
    socket.on('secureConnect', () => socket.write(request));
    socket.on('error', reject);
    socket.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      if (then.length > 0 && !sent && text.includes('\r\n\r\n')) {
        sent = true;
        socket.write(then);
      }
      if (text.includes(until)) {
        socket.destroy();
        resolve(text);
      }
    });
    socket.on('close', () => resolve(text));
  });
}

const upgrade = (path: string, protocol: string, extra = '') =>
  `POST ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: ${protocol}\r\n${extra}\r\n`;

t.test('upgraded connections pass through both ways', async (t) => {
  const text = await raw(
    upgrade(
      `${pods}/p/exec?container=one&command=ls&command=-l&stdout=true&stderr=true`,
      'SPDY/3.1',
      'X-Stream-Protocol-Version: v3.channel.k8s.io\r\n',
    ),
    'echo me',
    'echo me',
  );
  t.match(text, /^HTTP\/1\.1 101 Switching Protocols\r\n/);
  t.match(text, /X-Stream-Protocol-Version: v3\.channel\.k8s\.io/);
  t.match(text, '/exec/default/p/one?output=1&error=1&command=ls&command=-l');
  t.match(text, /echo me$/);
  const forward = await raw(upgrade(`${pods}/p/portforward`, 'SPDY/3.1'), '/portForward/default/p\n');
  t.match(forward, '/portForward/default/p\n');
});

const websocketUrl = (path: string) => `${server.api.url.replace('https', 'wss')}${pods}${path}`;
const connected = (path: string, protocols: string[], headers: Record<string, string> = {}) =>
  new WebSocket(websocketUrl(path), protocols, { ca: server.ca, ...server.admin, headers });
const messagesOf = (socket: WebSocket): Promise<Buffer[]> =>
  new Promise((resolve, reject) => {
    const all: Buffer[] = [];
    socket.on('message', (message) => all.push(message as Buffer));
    socket.on('close', () => resolve(all));
    socket.on('error', reject);
  });

t.test('exec over a WebSocket becomes streams of SPDY, with half-close', async (t) => {
  const socket = connected('/p/exec?container=one&command=cat&stdin=true&stdout=true&stderr=true', [
    'v5.channel.k8s.io',
    'v4.channel.k8s.io',
  ]);
  socket.on('open', () => {
    t.equal(socket.protocol, 'v5.channel.k8s.io');
    socket.send(Buffer.from('\u0000through '));
    socket.send(Buffer.from('\u0000stdin'));
    socket.send(Buffer.from([255, 0]));
  });
  const messages = await messagesOf(socket);
  t.same(messages[0], Buffer.from([1]), 'an empty message on stdout comes first');
  const of = (channel: number) =>
    Buffer.concat(messages.filter(([first]) => first === channel).map((message) => message.subarray(1))).toString();
  t.equal(of(1), 'through stdin');
  t.same(JSON.parse(of(3)), { metadata: {}, status: 'Success' });
  t.same(spdy.opened, ['error', 'stdin', 'stdout', 'stderr']);
});

t.test('a refusal after the upgrade comes in the error channel', async (t) => {
  const socket = connected('/p/exec?container=two&command=missing&stdout=true', ['v5.channel.k8s.io']);
  const last = (await messagesOf(socket)).at(-1)!;
  t.equal(last[0], 3);
  t.match(JSON.parse(last.subarray(1).toString()), {
    status: 'Failure',
    reason: 'InternalError',
    message: 'Internal error occurred: unable to upgrade connection: no such command',
  });
});

t.test('port-forward tunnels SPDY through a WebSocket', async (t) => {
  const request = `GET ${pods}/p/portforward HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: SPDY/3.1+portforward.k8s.io\r\n\r\n`;
  const message = Buffer.concat([Buffer.from([0x82, 0x89, 0, 0, 0, 0]), Buffer.from('any bytes')]);
  const text = await raw(request, 'any bytes', message);
  t.match(text, /^HTTP\/1\.1 101 /);
  t.match(text, '\r\nSec-WebSocket-Protocol: SPDY/3.1+portforward.k8s.io\r\n');
  t.match(text, '/portForward/default/p\n');
});

t.test('logs and watches come as messages; the token of a browser comes as a subprotocol', async (t) => {
  const log = await messagesOf(connected('/p/log?container=two', ['binary.k8s.io']));
  t.equal(Buffer.concat(log).toString(), 'GET /containerLogs/default/p/two');
  const coded = await messagesOf(connected('/p/log?container=two', ['base64.binary.k8s.io']));
  t.equal(Buffer.from(String(coded[0]), 'base64').toString(), 'GET /containerLogs/default/p/two');

  const request = { spec: { audiences: [] } };
  await bindRole(http, 'view', { kind: 'ServiceAccount', name: 'default', namespace: 'default' });
  const issued = await http.post('/api/v1/namespaces/default/serviceaccounts/default/token', request);
  const token = Buffer.from(issued.body.status.token).toString('base64url');
  const watch = new WebSocket(
    websocketUrl('?watch=true&fieldSelector=metadata.name=p'),
    [`base64url.bearer.authorization.k8s.io.${token}`, 'any'],
    { ca: server.ca },
  );
  const [event] = await once(watch, 'message');
  t.match(JSON.parse(String(event)), { type: 'ADDED', object: { metadata: { name: 'p' } } });
  t.equal(watch.protocol, 'any');
  watch.terminate();
});

t.test('what cannot be connected is refused', async (t) => {
  t.match(
    await raw(upgrade(`${pods}/waiting/exec?command=ls`, 'SPDY/3.1'), '"code":400'),
    /does not have a host assigned/,
  );
  const plain = await http.post(`${pods}/p/exec?container=one&command=ls`, {});
  t.equal(plain.code, 400);
  t.equal(plain.body.message, 'Upgrade request required');
});

t.test('a kubelet that cannot be reached is named', async (t) => {
  await http.post('/api/v1/nodes', { metadata: { name: 'gone' }, status: kubeletAt('127.0.0.1', 1) });
  await http.post(pods, {
    metadata: { name: 'far' },
    spec: { nodeName: 'gone', containers: [{ name: 'c', image: 'i' }] },
  });
  const refused = 'dial tcp 127.0.0.1:1: connect: connection refused';
  t.equal(
    (await http.get(`${pods}/far/log`)).body.message,
    `Get "https://127.0.0.1:1/containerLogs/default/far/c": ${refused}`,
  );
  t.match(
    await raw(upgrade(`${pods}/far/exec?command=ls`, 'SPDY/3.1'), '"code":500'),
    `error dialing backend: ${refused}`,
  );
  const proxied = await http.get('/api/v1/nodes/gone/proxy/pods');
  t.match([proxied.code, proxied.body.message], [503, `error trying to reach service: ${refused}`]);
});
