import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { Agent, createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { requestJson } from '../../api/authentication/https-json.ts';
import { newCa, servingCertificate } from '../../api/testing/certificates.ts';
import { type HttpRequest, requestText, sendRequest } from './client.ts';
import { ProxyAgent } from './proxy-agent.ts';
import { httpFetch } from './s3-fetch.ts';

const issuer = newCa('servers');
const ca = issuer.cert;
const used = new WeakSet();
const handle: RequestListener = ({ url, headers, socket }, response) => {
  if (url === '/stall') response.write('a');
  else if (url?.startsWith('/large')) response.end(Buffer.alloc(9 << 20));
  else if (url === '/stall-later') response.write(Buffer.alloc(9 << 20));
  else if (url === '/cut') response.write('a', () => socket.destroy());
  else if (url === '/stale' && used.has(socket)) socket.destroy();
  else response.end(JSON.stringify([url, headers.host, headers['proxy-authorization']]));
  used.add(socket);
};
const server = createTlsServer(servingCertificate(issuer, 'DNS:far.test,IP:127.0.0.1'), handle);
const login = `Basic ${btoa('me:p@ss')}`;
const tunnels: string[] = [];
const proxy = createServer(handle).on('connect', ({ url = '', headers }, socket) => {
  tunnels.push(url);
  socket.on('error', () => {});
  if (url === 'silent.test:443') socket.resume().on('end', () => socket.end());
  else if (headers['proxy-authorization'] !== login) socket.end('HTTP/1.1 407 No\r\n\r\n');
  else {
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(connect(port, '127.0.0.1').on('error', () => socket.destroy())).pipe(socket);
  }
});
for (const one of [server, proxy]) await once(one.listen(0, '127.0.0.1'), 'listening');
t.teardown(() => {
  for (const one of [server, proxy]) one.close().closeAllConnections();
});
const { port } = server.address() as AddressInfo;
const proxyAddress = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
t.beforeEach(() => {
  const url = `http://me:p%40ss@${proxyAddress}`;
  Object.assign(process.env, { HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY: 'near.test' });
  tunnels.length = 0;
});

const get = (more: Partial<HttpRequest> = {}, maxBytes = 1000) =>
  requestText({
    host: 'far.test',
    port: 443,
    path: '/',
    agent: new ProxyAgent({ ca }),
    timeoutMs: 60_000,
    maxBytes,
    ...more,
  });

t.test('HTTPS is tunnelled, and the server is verified and sees no proxy password', async (t) => {
  const agent = new ProxyAgent({ ca, keepAlive: true });
  t.teardown(() => agent.destroy());
  for (const path of ['/a', '/b'])
    t.same(await requestJson(`https://far.test${path}`, { agent }), [path, 'far.test', null]);
  t.same(tunnels, ['far.test:443'], 'the tunnel is kept');
  t.match(await get({ agent, path: '/stale' }), { code: 200 }, 'a GET is sent again on a new connection');
  await t.rejects(get({ agent, path: '/stale', method: 'POST' }), { code: 'ECONNRESET' });
  for (const host of ['other.test', '192.0.2.1'])
    await t.rejects(get({ host }), { code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
});

t.test('plain HTTP is forwarded', async (t) => {
  const response = await httpFetch({ ca, idleTimeoutMs: 60_000, signal: undefined })('http://far.test/a?b');
  t.same(await response.json(), ['http://far.test/a?b', 'far.test', login]);
});

t.test('loopback, and any other agent, are direct', async (t) => {
  await get({ host: '127.0.0.1', port });
  await get({
    port,
    agent: new Agent({ ca, family: 4, lookup: (_host, _options, done) => done(null, '127.0.0.1', 4) }),
  });
  t.same(tunnels, []);
});

t.test('a refusal names the proxy without its password', async (t) => {
  process.env['HTTPS_PROXY'] = `me:wrong@${proxyAddress}`;
  t.equal(
    await get().catch(({ message }) => message),
    `proxyconnect tcp ${proxyAddress}: status 407 for far.test:443: check the user and the password in HTTPS_PROXY`,
  );
});

t.test('limits hold while waiting for the proxy and for the body', async (t) => {
  for (const target of [{ host: 'silent.test' }, { path: '/stall' }]) {
    await t.rejects(get({ ...target, timeoutMs: 100 }), /deadline exceeded/);
    await t.rejects(get({ ...target, timeoutMs: 'none', idleTimeoutMs: 100 }), /deadline exceeded/);
    await t.rejects(get({ ...target, signal: AbortSignal.timeout(100) }), { name: 'TimeoutError' });
  }
  await t.rejects(get({}, 5), /too large/);
  await t.rejects(get({ path: '/cut' }), { code: 'ECONNRESET' });
});

t.test("a caller that is slow to read does not use up the server's idle time", async (t) => {
  const idleTimeoutMs = 2000;
  const request = { host: '127.0.0.1', port, path: '/stall-later', agent: new Agent({ ca }), idleTimeoutMs };
  const response = await sendRequest({ ...request, timeoutMs: 'none' });
  await sleep(2 * idleTimeoutMs);

  let bytes = 0;
  await t.rejects(async () => {
    for await (const chunk of response) bytes += chunk.length;
  }, /deadline exceeded/);
  t.equal(bytes, 9 << 20, 'all that the server sent before its silence arrived');
});

t.test('a connection that is never made leaves no socket at the proxy', async (t) => {
  const cancelled = new AbortController();
  const request = t.rejects(get({ host: 'silent.test', signal: cancelled.signal }), { name: 'AbortError' });
  const [, socket] = await once(proxy, 'connect');
  cancelled.abort();
  await Promise.all([request, new Promise((resolve) => socket.on('close', resolve))]);
});

t.test('an S3 list has a size limit, and a download has none', async (t) => {
  const fetch = httpFetch({ ca, idleTimeoutMs: 60_000, signal: undefined });
  await t.rejects((await fetch('https://far.test/large?list-type=2')).text(), /too large/);
  t.equal((await (await fetch('https://far.test/large')).arrayBuffer()).byteLength, 9 << 20);
});
