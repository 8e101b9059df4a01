import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { ClientCertificateAuthenticator } from '../authentication/client-certificate.ts';
import { certificate, clientCertificate, newCa, servingCertificate } from '../testing/certificates.ts';
import type { Exchange } from './exchange.ts';
import { listen } from './tls-listener.ts';

const host = '127.0.0.1';
const [ca, otherCa] = [newCa('first'), newCa('other')];
const node = certificate('/O=system:nodes/CN=system:node:a', ['subjectAltName=IP:10.0.0.1'], ca);
const events = new EventEmitter();
const renewals = (listener: () => void) => {
  events.on('renewal', listener);
  return () => void events.off('renewal', listener);
};
const tls = { ...servingCertificate(ca, `IP:${host}`), clientCa: ca.cert, renewals };
const listener = await listen({
  host,
  port: 0,
  tls,
  onExchange: (exchange) => events.emit('exchange', exchange),
  logger: createLogger('test', 'silent'),
});
t.teardown(() => listener.close(0));
const { port } = listener.address;

const closeOf = (emitter: EventEmitter) => new Promise((resolve) => emitter.on('error', () => {}).on('close', resolve));

async function ask(session: ClientHttp2Session) {
  const request = session.request({ ':method': 'POST' }).on('error', () => {});
  const [exchange] = (await once(events, 'exchange')) as [Exchange];
  return { request, exchange };
}

async function open(options: object = {}) {
  const socket: TLSSocket = connectTls({ host, port, ca: [ca.cert, otherCa.cert], ALPNProtocols: ['h2'], ...options });
  const session = connect(`https://${host}`, { createConnection: () => socket });
  return { socket, session, closed: closeOf(session), ...(await ask(session)) };
}

t.test('a client is the user that its certificate names', async (t) => {
  const intermediate = certificate('/CN=intermediate', ['basicConstraints=critical,CA:TRUE'], ca);
  const below = clientCertificate(intermediate, 'below', ['a', 'b']);
  const authenticator = new ClientCertificateAuthenticator(tls);
  for (const [pair, expected] of [
    [node, 'system:node:a'],
    [{ ...below, cert: below.cert + intermediate.cert }, 'below'],
    [clientCertificate(otherCa, 'unknown'), 'invalid'],
    [{}, undefined],
  ] as const) {
    const user = authenticator.authenticate((await open(pair)).exchange);
    t.equal(typeof user === 'object' ? user.name : user, expected);
  }
});

t.test('bodies beyond both windows arrive whole', async (t) => {
  const clients: Awaited<ReturnType<typeof open>>[] = [];
  for (let i = 0; i < 8; i++) clients.push(await open());
  const echoes = clients.map(async ({ request, exchange }) => {
    const body = randomBytes(600_000);
    request.end(body);
    exchange.respond(200, {}, await exchange.readBody(body.length));
    t.ok(body.equals(await buffer(request)));
  });
  await Promise.all(echoes);
});

t.test('a write to many connections stays ahead of what follows on each', async (t) => {
  const clients: Awaited<ReturnType<typeof open>>[] = [];
  for (let i = 0; i < 70; i++) clients.push(await open());
  const streams = clients.map(({ exchange }) => exchange.stream(200, {}));
  for (const [index, stream] of streams.entries()) stream.write(`${index} `);
  for (const stream of streams.reverse()) {
    await new Promise(setImmediate);
    stream.write('last');
    stream.end();
  }
  const texts = await Promise.all(clients.map(async ({ request }) => String(await buffer(request.end()))));
  t.strictSame(
    texts,
    clients.map((_, index) => `${index} last`),
  );
});

t.test('a client that does not read holds the writer back', async (t) => {
  const socket = connectTls({ host, port, ca: ca.cert, ALPNProtocols: ['h2'] }).pause();
  // The preface, SETTINGS and WINDOW_UPDATE with windows of 1 GiB, and a GET.
  socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  socket.write(
    ['000006040000000000000440000000', '00000408000000000040000000', '000006010500000001828784010178'].join(''),
    'hex',
  );
  const [exchange] = (await once(events, 'exchange')) as [Exchange];
  const stream = exchange.stream(200, {});
  stream.write(Buffer.alloc(32 * 2 ** 20));
  const { session } = await open();
  for (let i = 0; i < 100; i++) await new Promise((answered) => session.ping(answered));
  t.ok(stream.backlog > 16 * 2 ** 20);
  socket.resume();
  await stream.drained();
  t.notOk(exchange.isClosed);
  socket.destroy();
  await new Promise<void>((closed) => exchange.onClose(closed));
});

t.test('a failed handshake is counted', async () => {
  const failures = async () =>
    (await metrics.getSingleMetric('apiserver_tls_handshake_errors_total')!.get()).values[0]!.value;
  const before = await failures();
  await closeOf(connectTls({ host, port, ALPNProtocols: ['h2'], maxVersion: 'TLSv1.2', ciphers: 'AES128-SHA' }));
  await eventually('the count', async () => (await failures()) === before + 1);
});

t.test("a removed node's connection ends", async (t) => {
  const { exchange, closed } = await open(node);
  const authenticator = new ClientCertificateAuthenticator({ clientCa: ca.cert, isRevoked: () => true });
  t.teardown(authenticator.disconnectRevoked(renewals));
  t.equal(authenticator.authenticate(exchange), 'invalid');
  events.emit('renewal');
  await closed;
});

t.test('a rotation changes the certificate, and ends the connections of a dropped CA', async (t) => {
  const [dropped, anonymous] = [await open(node), await open()];
  Object.assign(tls, servingCertificate(otherCa, `IP:${host}`), { clientCa: otherCa.cert });
  events.emit('renewal');
  await dropped.closed;
  await ask(anonymous.session);
  const renewed = await open({ ca: otherCa.cert, ...clientCertificate(otherCa, 'new') });
  t.ok(renewed.exchange.socket.authorized);
});

t.test('a listener that closes lets a response finish', async (t) => {
  const { request, exchange, closed, session } = await open();
  const closing = listener.close(2 ** 30);
  await once(session, 'goaway');
  exchange.respond(200, {}, 'late');
  t.equal(String(await buffer(request.end())), 'late');
  await closed;
  listener.disconnect(host);
  await closing;
});
