import { once } from 'node:events';
import { createSecureServer, createServer, type Http2Server } from 'node:http2';
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net';
import { mock } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { createCa, issue } from '../transport/tls/certificate.ts';
import { ConnectionError, Http2Pool } from './http2-pool.ts';

async function listening(server: { listen(port: number, host: string, done: () => void): unknown }): Promise<void> {
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
}
const portOf = (server: { address(): unknown }): number => (server.address() as AddressInfo).port;

/** Answers with its name; `/wait` never. */
async function named(t: { teardown(handler: () => void): unknown }, name: string): Promise<Http2Server> {
  const server = createServer((request, response) => {
    if (request.url !== '/wait') response.end(name);
  });
  await listening(server);
  t.teardown(() => server.close());
  return server;
}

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
  await listening(link);
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    link.close();
  });

  const servers = [link, near].map((server) => `http://127.0.0.1:${portOf(server)}`);
  const pool = new Http2Pool({ servers, tls: {}, ping: { every: 100, timeout: 2000 } });
  t.teardown(() => pool.close());
  const ask = async (path: string): Promise<string> => {
    const { stream } = await pool.request({ method: 'GET', path, headers: {} });
    let text = '';
    for await (const chunk of stream) text += chunk;
    return text;
  };
  t.equal(await ask('/'), 'far');
  const waiting = ask('/wait');
  // Nobody closes anything: packets are lost, and that is all.
  for (const socket of sockets) {
    socket.unpipe();
    socket.pause();
  }
  await t.rejects(waiting, ConnectionError);
  t.equal(await ask('/'), 'near');
  // Many pings later the session that was given up is still not closed.
  await delay(300);
  t.equal(await ask('/'), 'near');
});

t.test('a client that stops connecting does not wait for a server that is silent', async (t) => {
  const silent = createTcpServer((socket) => socket.on('error', () => {}).resume());
  await listening(silent);
  t.teardown(() => silent.close());
  const stopping = new AbortController();
  const servers = [`https://127.0.0.1:${portOf(silent)}`];
  const pool = new Http2Pool({ servers, tls: {}, stopConnecting: stopping.signal });
  const get = () => pool.request({ method: 'GET', path: '/', headers: {} });
  const waiting = get();
  await new Promise((resolve) => silent.once('connection', resolve));
  stopping.abort(new Error('the node is stopping'));
  await t.rejects(waiting, /the node is stopping/);
  for (const attempt of ['the next request', 'and the one after'])
    await t.rejects(get(), /the node is stopping/, attempt);
});

t.test('a server whose socket never connects is given up in time', async (t) => {
  const tried: string[] = [];
  // A lookup that never ends leaves the socket connecting, as a host that drops packets does.
  const tls = { lookup: (host: string) => void tried.push(host) };
  const pool = new Http2Pool({ servers: ['https://a.invalid', 'https://b.invalid'], tls, connectTimeoutMs: 20 });
  await t.rejects(
    pool.request({ method: 'GET', path: '/', headers: {} }),
    /no connection to https:..b.invalid in time/,
  );
  t.same(tried, ['a.invalid', 'b.invalid']);
});

t.test('it begins with `firstServer`, and waits for a handshake that is queued there', async (t) => {
  const ca = await createCa('test', new Date());
  const pair = await issue(ca, { commonName: 'x', names: ['127.0.0.1'], usages: ['server'], days: 1 }, new Date());
  const secure = createSecureServer(pair, (_, response) => response.writeHead(204).end());
  const busy = createTcpServer({ pauseOnConnect: true });
  await listening(busy);
  t.teardown(() => busy.close());
  const tls = { ca: ca.cert, lookup: () => void t.fail('another server is asked') };
  const pool = new Http2Pool({
    servers: ['https://a.invalid', `https://127.0.0.1:${portOf(busy)}`],
    firstServer: 1,
    tls,
  });
  t.teardown(() => pool.close());
  mock.timers.enable({ apis: ['setTimeout'] });
  const response = pool.request({ method: 'GET', path: '/', headers: {} });
  const [socket] = await once(busy, 'connection');
  await once(socket, 'readable');
  mock.timers.tick(5000);
  secure.emit('connection', socket);
  t.equal((await response.finally(() => mock.timers.reset())).status, 204);
});
