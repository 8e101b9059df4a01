import { once } from 'node:events';
import { request } from 'node:http';
import t from 'tap';
import { WebSocket } from 'ws';
import { Access, tokenMinutes } from './access.ts';
import { maxRequestBytes, startHttpServer } from './http-server.ts';
import { subprotocol } from './protocol.ts';

let now = 0;
let handled = 0;
const access = new Access(() => now);
const options = {
  access,
  assets: new Map([['/page.js', { type: 'text/javascript', body: '' }]]),
  calls: { echo: async (parameters) => ({ parameters, handled: ++handled }) },
  streams: {
    fail: async () => {
      handled++;
      throw new Error('no luck');
    },
  },
};
const { port, stop } = await startHttpServer({ ...options, port: 0 });
t.teardown(stop);
const origin = `http://127.0.0.1:${port}`;

async function send(method, path, headers = {}, body = '') {
  const [response] = await once(request({ host: '127.0.0.1', port, method, path, headers }).end(body), 'response');
  const text = Buffer.concat(await response.toArray()).toString();
  return { status: response.statusCode, headers: response.headers, text };
}
const post = (path, secret, headers = { origin }, body = '{}') =>
  send('POST', path, { authorization: `Bearer ${secret}`, ...headers }, body);

/** The status of a refusal, or the first message. */
function stream(path, secret, headers) {
  const socket = new WebSocket(`ws://127.0.0.1:${port}${path}`, [subprotocol, ...(secret ? [secret] : [])], {
    headers,
  });
  return new Promise((resolve) => {
    socket.on('error', ({ message }) => resolve(Number(/\d+$/.exec(message))));
    socket.on('message', (data) => resolve(JSON.parse(data)));
  });
}

const session = access.redeem(access.newToken());
const strangers = [
  {},
  { origin: 'null' },
  { origin: 'http://example.com' },
  { origin: `http://127.0.0.1:${port + 1}` },
  { origin: `http://example.com:${port}`, host: `example.com:${port}` },
  { origin: 'http://localhost.example.com', host: 'localhost.example.com' },
];

t.test('a token is traded once, and in time', async (t) => {
  const token = access.newToken();
  t.equal((await post('/calls/echo', token)).status, 401, 'it is no session');
  for (const headers of strangers) t.equal((await post('/session', token, headers)).status, 403);
  const traded = await post('/session', token);
  t.equal(traded.status, 200, 'strangers have not spent it');
  t.equal(traded.headers['set-cookie'], undefined);
  t.equal((await post('/session', token)).status, 401);

  const late = access.newToken();
  now += tokenMinutes * 60_000 + 1;
  t.equal((await post('/session', late)).status, 401);
  t.equal((await post('/calls/echo', JSON.parse(traded.text).session)).status, 200, 'the session lasts');
});

t.test('calls and streams need the origin and a session', async (t) => {
  const before = handled;
  for (const headers of strangers) {
    t.equal((await post('/calls/echo', session, headers)).status, 403);
    t.equal(await stream('/streams/fail', session, headers), 403);
  }
  for (const secret of ['', 'wrong']) {
    t.equal((await post('/calls/echo', secret)).status, 401);
    t.equal(await stream('/streams/fail', secret, { origin }), 401);
  }
  t.equal((await send('GET', '/calls/echo', { origin, authorization: `Bearer ${session}` })).status, 404);
  t.equal(handled, before);
  t.same(await stream('/streams/fail', session, { origin }), { end: true, error: 'no luck' });
  const tunnel = { host: 'localhost:9000', origin: 'http://localhost:9000' };
  t.equal((await post('/calls/echo', session, tunnel)).status, 200, 'a tunnel may have another port');
});

t.test('the page', async (t) => {
  t.equal((await send('GET', '/', { host: `example.com:${port}` })).status, 403);
  t.equal((await send('GET', '/../package.json')).status, 404);
  const [first, second] = [await send('GET', '/'), await send('GET', '/')];
  t.match(first.headers['content-security-policy'], /^default-src 'none'; script-src 'self';.*frame-ancestors 'none'/);
  t.not(first.headers['content-security-policy'], second.headers['content-security-policy'], 'a new nonce each time');
});

t.test('bad requests get an answer', async (t) => {
  t.equal((await post('/calls/constructor', session)).status, 404);
  t.equal(await stream('/streams/constructor', session, { origin }), 404);
  t.equal((await post('/calls/echo', session, { origin }, '{')).status, 400);
  t.match(await post('/calls/echo', session, { origin }, ' '.repeat(maxRequestBytes + 1)), {
    status: 400,
    text: /larger than/,
  });
  await t.rejects(startHttpServer({ ...options, port }), /it is in use; choose another with --port/);
});
