import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders, type Settings } from 'node:http2';
import { request } from 'node:https';
import { buffer, text } from 'node:stream/consumers';
import * as fc from 'fast-check';
import t, { type Test } from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { ClientGoneError, type Exchange } from './exchange.ts';
import { listen } from './tls-listener.ts';

const now = new Date();
const authority = await createCa('kubernetes', now);
const ca = authority.cert;
const pair = await issue(authority, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, now);
const arrivals = new EventEmitter();
const listener = await listen({
  host: '127.0.0.1',
  port: 0,
  tls: { ...pair, clientCa: ca },
  onExchange: (exchange) => arrivals.emit('exchange', exchange),
  logger: createLogger('test', 'silent'),
});
const url = `https://127.0.0.1:${listener.address.port}`;
const arrival = async (): Promise<Exchange> => (await once(arrivals, 'exchange'))[0];

function sessionFor(t: Test, settings: Settings = {}): ClientHttp2Session {
  const session = connect(url, { ca, settings });
  t.teardown(() => session.destroy());
  return session;
}

async function ask(session: ClientHttp2Session, headers: OutgoingHttpHeaders = {}) {
  return { sent: session.request(headers), exchange: await arrival() };
}

const post = { ':method': 'POST' };

/** A request may wait for its turn. If its client leaves meanwhile, a handler that went on waiting would keep its seat for ever. */
async function checkLeft(t: Test, exchange: Exchange, leave: () => void): Promise<void> {
  const closed = () => new Promise<void>((resolve) => exchange.onClose(resolve));
  await Promise.all([closed(), leave()]);
  await new Promise(setImmediate);
  await t.resolves(closed(), 'is told to who asks later');
  await t.rejects(exchange.readBody(100), ClientGoneError);
}

t.test('a client that has left, over HTTP/1.1', async (t) => {
  const sent = request(url, { method: 'POST', ca });
  sent.write('{');
  await Promise.all([once(sent, 'error'), checkLeft(t, await arrival(), () => sent.destroy())]);
});

t.test('a client that has left, over HTTP/2', async (t) => {
  const session = sessionFor(t, { initialWindowSize: 1 });
  const [waiting, reading, writing] = [await ask(session, post), await ask(session, post), await ask(session)];
  const response = writing.exchange.stream(200, {});
  t.notOk(response.write(Buffer.alloc(1 << 20)));
  await Promise.all([
    t.rejects(reading.exchange.readBody(100), ClientGoneError),
    t.resolves(response.drained()),
    checkLeft(t, waiting.exchange, () => session.destroy()),
  ]);
});

t.test('a comma does not make two values of a header', async (t) => {
  const headers = { 'x-remote-group': ['a, system:masters', 'b'], 'impersonate-group': 'CN=a, OU=b' };
  request(url, { headers, ca }, (response) => response.resume()).end();
  for (const exchange of [await arrival(), (await ask(sessionFor(t), headers)).exchange]) {
    t.same(exchange.valuesOf('x-remote-group'), ['a, system:masters', 'b']);
    t.same(exchange.valuesOf('impersonate-group'), ['CN=a, OU=b']);
    exchange.respond(200, {}, '');
  }
});

t.test('bodies of any length, many at a time, come back as they were sent', async (t) => {
  const length = fc.oneof(fc.nat(40), fc.constantFrom(16_384, 16_385, 262_144), fc.nat(700_000));
  const settings = fc.record({
    initialWindowSize: fc.constantFrom(5000, 65_535, 1 << 24),
    headerTableSize: fc.constantFrom(0, 100, 65_536),
  });
  const echo = async (exchange: Exchange, inChunks: boolean): Promise<void> => {
    if (!inChunks) return exchange.respond(200, {}, await exchange.readBody(1 << 20));
    const response = exchange.stream(200, {});
    for await (const chunk of exchange.bodyStream) {
      if (!response.write(chunk)) await response.drained();
      // Lists use their buffer again.
      (chunk as Buffer).fill(0);
    }
    response.end();
  };
  await fc.assert(
    fc.property(settings, fc.boolean(), fc.array(fc.tuple(length, fc.boolean())), async (chosen, isWide, calls) => {
      const session = sessionFor(t, { ...chosen });
      await once(session, 'connect');
      if (isWide) session.setLocalWindowSize(1 << 30);
      const checks: (() => Promise<void>)[] = [];
      for (const [bytes, inChunks] of calls) {
        const body = randomBytes(bytes);
        const { sent, exchange } = await ask(session, post);
        sent.end(body);
        checks.push(async () => assert(body.equals((await Promise.all([buffer(sent), echo(exchange, inChunks)]))[0])));
      }
      await Promise.all(checks.map((check) => check()));
    }),
    { numRuns: 60 },
  );
});

t.test('a body that is too long is refused, announced or not', async (t) => {
  const session = sessionFor(t);
  for (const headers of [post, { ...post, 'content-length': 101 }]) {
    const { sent, exchange } = await ask(session, headers);
    if (headers === post) sent.write(Buffer.alloc(101));
    await t.rejects(exchange.readBody(100), { code: 413 });
  }
});

t.test('a client that is answered early gets its answer, and is then told to send no more', async (t) => {
  const { sent, exchange } = await ask(sessionFor(t), post);
  sent.write('{');
  exchange.respond(401, {}, 'no');
  const [[answer]] = await Promise.all([once(sent, 'data'), once(sent, 'close')]);
  t.same([String(answer), sent.rstCode], ['no', 0]);
});

t.test('a client that waits to be asked for its body is asked', async (t) => {
  const { sent, exchange } = await ask(sessionFor(t), { ...post, expect: '100-continue' });
  sent.on('continue', () => sent.end('now'));
  t.equal(String(await exchange.readBody(100)), 'now');
});

t.test('headers may be longer than a frame, and HEAD gets nothing else', async (t) => {
  const long = randomBytes(20_000).toString('hex');
  const { sent, exchange } = await ask(sessionFor(t), { ':method': 'HEAD', long });
  exchange.respond(200, { Long: exchange.headers['long']!, 'Set-Cookie': ['a', 'b'] }, 'body');
  const [headers] = await once(sent, 'response');
  t.match(headers, { long, 'set-cookie': ['a', 'b'], 'content-length': '4', date: /GMT$/ });
  t.equal(await text(sent), '');
});

t.test('what is under way is answered in full when the client, or the server, says that it goes', async (t) => {
  for (const side of ['client', 'server']) {
    const session = sessionFor(t);
    const { sent, exchange } = await ask(session);
    const closed = side === 'client' ? session.close() : listener.close(2 ** 30);
    await once(session, 'goaway');
    exchange.respond(200, {}, Buffer.alloc(3 << 20));
    t.equal((await buffer(sent)).length, 3 << 20);
    await closed;
  }
});
