import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { connect as connectTls, createServer as createTlsServer } from 'node:tls';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { serverNameFor } from '../../lib/tls-server-names.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import { unauthenticatedConnections } from '../../transport/connection-limits.ts';
import { dialTls } from '../../transport/dial.ts';
import { serverNameIn } from '../../transport/shared-port/client-hello.ts';
import { forwardedHeader } from '../../transport/shared-port/forwarded-header.ts';
import { PortRouter } from '../../transport/shared-port/port-router.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { listen } from './tls-listener.ts';

const logger = createLogger('test', 'silent');
const ca = await createCa('kubernetes', new Date());
const pairOf = (commonName: string) => issue(ca, { commonName, usages: ['server'], days: 1 }, new Date());
const [first, second, nonMember] = ['127.0.0.2', '127.0.0.3', '127.0.0.4'];
const [ofOldRelease, withOtherSecret, clientIp] = ['127.0.0.5', '127.0.0.6', '127.0.0.9'];
/** The server's end of the last connection to a control API. */
let lastServed: Socket;
let lastAtFirst: Socket;

async function startServer(host: string, port: number, secret = 'secret') {
  const control = createTlsServer(await pairOf(`control ${host}`), (socket) => {
    lastServed = socket;
    socket.on('error', () => {}).pipe(socket);
  });
  const router = new PortRouter({
    ownIp: host,
    service: (name) => (name === 'control' ? (socket) => control.emit('connection', socket) : undefined),
    serverIps: async () => [first, second, ofOldRelease, withOtherSecret],
    secret: () => secret,
    logger,
  });
  const tls = { ...(await pairOf(`api ${host}`)), clientCa: ca.cert };
  const divert = (name: string, socket: Socket) => {
    if (host === first) lastAtFirst = socket;
    return router.divert(name, socket);
  };
  const listener = await listen({ host, port, tls, divert, onExchange() {}, logger });
  t.teardown(() => listener.close(0));
  return listener;
}

const listener = await startServer(first, 0);
const { port } = listener.address;
for (const host of [second, nonMember]) await startServer(host, port);
const dial = (servername: string) =>
  dialTls({ host: first, port, localAddress: clientIp, servername, rejectUnauthorized: false }, 60_000);

t.test('the server name chooses the service and the server', async (t) => {
  for (const [name, answering] of [
    ['', `api ${first}`],
    ['balsa-control', `api ${first}`],
    [serverNameFor('api', first), `api ${first}`],
    [serverNameFor('api', second), `api ${second}`],
    [serverNameFor('control'), `control ${first}`],
    [serverNameFor('control', second), `control ${second}`],
  ] as const) {
    const socket = await dial(name);
    t.equal(socket.getPeerCertificate().subject.CN, answering, name);
    socket.destroy();
  }
  await t.rejects(dial(serverNameFor('api', nonMember)), { code: 'ECONNRESET' });
  await t.rejects(dial(serverNameFor('join')), { code: 'ECONNRESET' }, 'a service that has not started');
});

async function recordClientHello(servername: string): Promise<Buffer> {
  const recorder = createServer().listen(0, first);
  await once(recorder, 'listening');
  connectTls({ host: first, port: (recorder.address() as AddressInfo).port, servername }).on('error', () => {});
  const [accepted] = (await once(recorder, 'connection')) as [Socket];
  const [hello] = (await once(accepted, 'data')) as [Buffer];
  accepted.destroy();
  recorder.close();
  return hello;
}

async function echoThroughFirst(server: string): Promise<Socket> {
  const socket = await dial(serverNameFor('control', server));
  socket.write('hello');
  await once(socket, 'data');
  return socket;
}

t.test('a forwarded client keeps its address', async (t) => {
  (await echoThroughFirst(second)).destroy();
  t.equal(clientAddressOf(lastServed), clientIp);
});

t.test("a server that refuses the header is still reached, and the client's address is logged", async (t) => {
  const old = createTlsServer(await pairOf('old'), (socket) => socket.on('error', () => {}).pipe(socket));
  await once(old.listen(port, ofOldRelease).unref(), 'listening');
  await startServer(withOtherSecret, port, 'rotated');
  const warnings = t.capture(logger, 'warn');
  for (const server of [ofOldRelease, withOtherSecret]) {
    (await echoThroughFirst(server)).destroy();
    t.same(warnings.args()[0]?.[0], { source: clientIp, server });
  }
});

t.test('a header counts only with the secret, and for its own ClientHello', async (t) => {
  const name = serverNameFor('control', first);
  const [hello, another] = [await recordClientHello(name), await recordClientHello(name)];
  const replyTo = (header: Buffer) => text(connect({ host: first, port }).end(Buffer.concat([header, hello])));
  t.match(await replyTo(forwardedHeader('192.0.2.1', hello, 'secret')), /^\+/);
  t.equal(await replyTo(forwardedHeader('192.0.2.1', hello, 'guess')), '');
  t.equal(await replyTo(forwardedHeader('192.0.2.1', another, 'secret')), '');
});

t.test('a forwarded client is limited while it does not read, and ends with the other connection', async (t) => {
  const untilLimited = (isLimited: boolean) =>
    eventually(`limited: ${isLimited}`, () => unauthenticatedConnections.has(lastAtFirst) === isLimited);
  const socket = (await echoThroughFirst(second)).pause();
  await untilLimited(false);
  lastServed.write(Buffer.alloc(32 * 2 ** 20));
  await untilLimited(true);
  socket.resume();
  await once(lastServed, 'drain');
  await untilLimited(false);
  lastServed.destroy();
  await t.resolves(once(socket, 'close'));
});

t.test('a ClientHello may come in parts, or damaged', async (t) => {
  const servername = serverNameFor('control');
  const hello = await recordClientHello(servername);
  t.equal(serverNameIn(hello), servername);
  t.equal(serverNameIn(Buffer.from([22, 3, 1, 255, 255])), '', 'no wait for a record that TLS forbids');
  t.ok([...hello.keys()].slice(1).every((length) => serverNameIn(hello.subarray(0, length)) === undefined));
  t.doesNotThrow(() => {
    for (const at of hello.keys())
      for (const byte of [0, 1, 255]) serverNameIn(Buffer.from(hello).fill(byte, at, at + 1));
  });
  const socket = connect({ host: first, port, noDelay: true });
  for (const part of [hello.subarray(0, 3), hello.subarray(3, 90), hello.subarray(90)]) {
    await delay(20);
    socket.write(part);
  }
  t.equal((await once(socket, 'data'))[0][0], 22, 'the handshake goes on');
  socket.destroy();
});

t.test('a call of the control API outlives a restart of the Kubernetes API', async (t) => {
  const socket = await dial(serverNameFor('control'));
  await listener.close(0);
  t.equal(await text(socket.end('still here')), 'still here');
});
