import { once } from 'node:events';
import { createSecureServer, createServer, type Http2Server } from 'node:http2';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { mock } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { until } from '../lib/testing/eventually.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { ConnectionError, Http2Pool } from './http2-pool.ts';
import { textOf } from './rest-client.ts';

const portOf = (server: { address(): unknown }): number => (server.address() as AddressInfo).port;
const urlOf = (server): string => `http://127.0.0.1:${portOf(server)}`;

function poolFor(t, options): Http2Pool {
  const pool = new Http2Pool(options);
  t.teardown(() => pool.close());
  return pool;
}

const get = (pool: Http2Pool, path: string, isWatch = false) =>
  pool.request({ method: 'GET', path, headers: {}, isWatch });
const ask = async (pool: Http2Pool, path: string) => textOf((await get(pool, path)).stream);

/** Answers with its name; `/wait` never. */
async function named(t: { teardown(handler: () => void): unknown }, name: string): Promise<Http2Server> {
  const server = createServer((request, response) => {
    if (request.url !== '/wait') response.end(name);
  });
  await listenOnLoopback(server);
  t.teardown(() => server.close());
  return server;
}

t.test('a slow request outlasts the timeout of pings on a connection that takes no new requests', async (t) => {
  const server = await named(t, 'slow');
  const tls = { cert: 'first' };
  const pool = poolFor(t, { servers: [urlOf(server)], tls, ping: { every: 10, timeout: 1000 } });
  const slow = get(pool, '/wait');
  const [, response] = await once(server, 'request');
  tls.cert = 'renewed';
  await ask(pool, '/');
  setTimeout(() => response.end('done'), 1500);
  t.equal(await textOf((await slow).stream), 'done');
});

t.test('a server behind a link that is cut is left for the next, and nothing breaks', async (t) => {
  const [near, far] = [await named(t, 'near'), await named(t, 'far')];
  const sockets: Socket[] = [];
  const link = createTcpServer((socket) => {
    const onward = connect(portOf(far), '127.0.0.1');
    sockets.push(socket, onward);
    socket.on('error', () => {});
    onward.on('error', () => {});
    socket.pipe(onward).pipe(socket);
  });
  await listenOnLoopback(link);
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    link.close();
  });

  const servers = [link, near].map(urlOf);
  const pool = poolFor(t, { servers, tls: {}, ping: { every: 100, timeout: 2000 } });
  t.equal(await ask(pool, '/'), 'far');
  const waiting = ask(pool, '/wait');
  // Nobody closes anything: packets are lost, and that is all.
  for (const socket of sockets) {
    socket.unpipe();
    socket.pause();
  }
  await t.rejects(waiting, ConnectionError);
  t.equal(await ask(pool, '/'), 'near');
  // Many pings later the session that was given up is still not closed.
  await delay(300);
  t.equal(await ask(pool, '/'), 'near');
});

t.test('a client that stops connecting does not wait for a server that is silent', async (t) => {
  const silent = createTcpServer((socket) => socket.on('error', () => {}).resume());
  await listenOnLoopback(silent);
  t.teardown(() => silent.close());
  const stopping = new AbortController();
  const servers = [`https://127.0.0.1:${portOf(silent)}`];
  const pool = new Http2Pool({ servers, tls: {}, stopConnecting: stopping.signal });
  const waiting = get(pool, '/');
  await once(silent, 'connection');
  stopping.abort(new Error('the node is stopping'));
  await t.rejects(waiting, /the node is stopping/);
  for (const attempt of ['the next request', 'and the one after'])
    await t.rejects(get(pool, '/'), /the node is stopping/, attempt);
});

t.test('a server whose socket never connects is given up in time', async (t) => {
  const tried: string[] = [];
  // A lookup that never ends leaves the socket connecting, as a host that drops packets does.
  const tls = { lookup: (host: string) => void tried.push(host) };
  const pool = new Http2Pool({ servers: ['https://a.invalid', 'https://b.invalid'], tls, connectTimeoutMs: 20 });
  await t.rejects(get(pool, '/'), /no connection to https:..b.invalid in time/);
  t.same(tried, ['a.invalid', 'b.invalid']);
});

t.test('it waits for a handshake that is queued', async (t) => {
  const ca = await createCa('test', new Date());
  const pair = await issue(ca, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, new Date());
  const secure = createSecureServer(pair, (_, response) => response.writeHead(204).end());
  const busy = createTcpServer({ pauseOnConnect: true });
  await listenOnLoopback(busy);
  t.teardown(() => busy.close());
  const tls = { ca: ca.cert, lookup: () => void t.fail('another server is asked') };
  const pool = poolFor(t, { servers: [`https://127.0.0.1:${portOf(busy)}`, 'https://a.invalid'], tls });
  mock.timers.enable({ apis: ['setTimeout'] });
  const response = get(pool, '/');
  const [socket] = await once(busy, 'connection');
  await once(socket, 'readable');
  mock.timers.tick(5000);
  secure.emit('connection', socket);
  t.equal((await response.finally(() => mock.timers.reset())).status, 204);
});

t.test('watches beyond the streams of a connection get further ones, and leave room for requests', async (t) => {
  const sessions = new Set();
  const server = createServer({ settings: { maxConcurrentStreams: 250 } }, (request, response) =>
    request.url === '/watch' ? response.write('event') : response.end('answer'),
  ).on('session', (session) => sessions.add(session.once('close', () => sessions.delete(session))));
  await listenOnLoopback(server);
  const pool = new Http2Pool({ servers: [urlOf(server)], tls: {} });
  t.teardown(() => void [pool.close(), server.close()]);
  const watches = await Promise.all(Array.from({ length: 450 }, () => get(pool, '/watch', true)));
  t.equal(await ask(pool, '/'), 'answer');
  t.equal(sessions.size, 3);
  for (const { stream } of watches) {
    await stream[Symbol.asyncIterator]().next();
    stream.close();
  }
  await until(() => sessions.size === 1);
});

t.test('a client that leaves a server gets the answers that it waits for, and asks the next', async (t) => {
  const [old, next] = [await named(t, 'old'), await named(t, 'next')];
  const servers = [old, next].map(urlOf);
  const picker = { servers, current: servers[0], failed: () => t.fail('a server fails'), depart: undefined };
  const onDeparture = (listener) => {
    picker.depart = listener;
    return () => {};
  };
  const pool = poolFor(t, { servers: Object.assign(picker, { onDeparture }), tls: {} });
  const waiting = get(pool, '/wait');
  const [, response] = await once(old, 'request');
  picker.current = servers[1];
  picker.depart(servers[0], 'left');
  t.equal(await ask(pool, '/'), 'next');
  response.end('whole');
  t.equal(await textOf((await waiting).stream), 'whole');
});

t.test('with `idleEvery`, only a connection on which a request waits is pinged', async (t) => {
  const [idle, busy] = [await named(t, 'idle'), await named(t, 'busy')];
  const pings = [0, 0];
  const pools = [idle, busy].map((server, index) => {
    server.on('session', (session) => session.on('ping', () => pings[index]++));
    const ping = { every: 10, timeout: 60_000, idleEvery: 60_000 };
    return new Http2Pool({ servers: [urlOf(server)], tls: {}, ping });
  });
  t.teardown(() => pools.forEach((pool) => void pool.close()));
  await ask(pools[0], '/');
  await ask(pools[0], '/');
  const before = pings[0];
  get(pools[1], '/wait').catch(() => {});
  await until(() => pings[1] > 3);
  t.ok(pings[0] <= before + 1);
});

t.test('a body reads the same whole as in chunks, however it ends', async (t) => {
  const server = await named(t, 'unused');
  const pool = poolFor(t, { servers: [urlOf(server)], tls: {} });
  const endings = {
    empty: (response) => response.end(),
    long: (response) => response.end('€'.repeat(50_000)),
    reset: (response) => response.write('part', () => response.stream.destroy(new Error('reset'))),
    disconnected: (response) => response.write('part', () => response.stream.session.destroy()),
  };
  for (const [name, end] of Object.entries(endings)) {
    const read = async (isWhole: boolean): Promise<string> => {
      const answer = get(pool, '/wait');
      const [, response] = await once(server, 'request');
      response.flushHeaders();
      const { stream } = await answer;
      end(response);
      return textOf(isWhole ? stream : { ...stream, text: undefined }).catch((error) => error.reason);
    };
    t.equal(await read(true), await read(false), name);
  }
});
