import { once } from 'node:events';
import { type IncomingMessage, ServerResponse } from 'node:http';
import { Agent, get } from 'node:https';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { connect as connectSecurely } from 'node:tls';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import type { Exchange } from './exchange.ts';
import { type Listener, listen } from './tls-listener.ts';

const now = new Date();
const authority = await createCa('kubernetes', now);
const pair = await issue(authority, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, now);
const listenAnywhere = (
  onExchange = (exchange: Exchange): unknown => exchange.respond(200, {}, 'here'),
): Promise<Listener> =>
  listen({
    host: '127.0.0.1',
    port: 0,
    tls: { ...pair, clientCa: authority.cert },
    onExchange,
    logger: createLogger('test', 'silent'),
  });

t.test('a listener that closes does not wait for connections that are idle', async (t) => {
  const listener = await listenAnywhere();
  const agent = new Agent({ keepAlive: true, ca: authority.cert });
  t.teardown(() => agent.destroy());
  const asked = get(`https://127.0.0.1:${listener.address.port}/`, { agent });
  const [response] = (await once(asked, 'response')) as [IncomingMessage];
  await once(response.resume(), 'end');
  // With no grace ever ending: what is idle has to go by itself.
  await listener.close(2 ** 30);
  t.equal(response.statusCode, 200);
});

t.test(
  'connections end by the address that they came to, and when grace is over, whatever they have said',
  async (t) => {
    const listener = await listenAnywhere();
    const to = { port: listener.address.port, host: '127.0.0.1', ca: authority.cert };
    /** One that has said nothing, as of a host that is gone before it could, and one that waits for an answer. */
    const open = async (): Promise<{ secured: Socket; closed: Promise<unknown> }> => {
      const silent = connect(to);
      await once(silent, 'connect');
      const secured = connectSecurely(to);
      await once(secured, 'secureConnect');
      const closed = [silent, secured].map(
        (socket) => new Promise((resolve) => socket.on('error', () => {}).on('close', resolve)),
      );
      return { secured, closed: Promise.all(closed) };
    };
    const first = await open();
    listener.disconnect('127.0.0.2');
    t.notOk(first.secured.destroyed);
    listener.disconnect('127.0.0.1');
    await first.closed;
    const second = await open();
    await Promise.all([listener.close(10), second.closed]);
  },
);

t.test('an upgrade waits for the responses before it', async (t) => {
  const listener = await listenAnywhere((exchange) => setImmediate(() => exchange.respond(200, {}, exchange.url)));
  t.teardown(() => listener.close(0));
  const socket = connectSecurely({ port: listener.address.port, host: '127.0.0.1', ca: authority.cert });
  const ask = (path: string, more = '') => `GET ${path} HTTP/1.1\r\nHost: a\r\n${more}\r\n`;
  socket.write(ask('/one') + ask('/two') + ask('/upgrade', 'Connection: Upgrade\r\nUpgrade: websocket\r\n'));
  t.match(await text(socket), /\/one.*\/two.*\/upgrade/s);
});

t.test('headers are flushed only after the end of the request, because of CVE-2026-123864', async (t) => {
  const flushes = t.captureFn(ServerResponse.prototype.flushHeaders);
  t.intercept(ServerResponse.prototype, 'flushHeaders', { value: flushes });
  const listener = await listenAnywhere((exchange) => exchange.stream(200, {}).write('an event'));
  t.teardown(() => listener.close(0));
  const flushesFor = async (rest: string): Promise<number> => {
    const before = flushes.calls.length;
    const socket = connectSecurely({ port: listener.address.port, host: '127.0.0.1', ca: authority.cert });
    socket.write(`GET / HTTP/1.1\r\nHost: a\r\n${rest}`);
    t.match(`${await once(socket, 'data')}`, /^HTTP.1.1 200/);
    socket.destroy();
    return flushes.calls.length - before;
  };

  t.equal(await flushesFor('\r\n'), 1);
  t.equal(await flushesFor('Content-Length: 10\r\n\r\nhalf'), 0);
  t.equal(await flushesFor('Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n'), 0);
});

t.test('a body of several TLS records is read while the previous answer drains', async (t) => {
  const listener = await listenAnywhere(async (exchange) => {
    if (exchange.method === 'GET') exchange.respond(200, {}, 'x'.repeat(1 << 20));
    else exchange.respond(201, {}, `read ${(await exchange.readBody(1 << 20).catch(() => '')).length}`);
  });
  t.teardown(() => listener.close(0));
  const socket = connectSecurely({ port: listener.address.port, host: '127.0.0.1', ca: authority.cert });
  const post = `POST / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 40000\r\n\r\n${'y'.repeat(40_000)}`;
  socket.write(`GET / HTTP/1.1\r\nHost: a\r\n\r\n${post}`);
  t.match((await text(socket)).slice(-200), /HTTP.1.1 201 .*read 40000$/s);
});
