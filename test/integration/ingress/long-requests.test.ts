import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http from 'node:http';
import http2 from 'node:http2';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { rulesOf } from '../../../daemon/gateway/rules.ts';
import { configFiles, haproxyConfig } from '../../../daemon/haproxy/haproxy-config.ts';
import { noRouting } from '../../../daemon/haproxy/routing.ts';
import { proxyFilters } from '../../../daemon/ingress/actions.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { inPrivateNetwork } from '../../harness/private-network.ts';
import { ask } from './lab.ts';

/** Requests on which one side is silent for longer than the default timeout. HAProxy's versions differ in this. */
if (inPrivateNetwork(t, import.meta.url)) {
  const silenceEnded = new AbortController();
  const afterSilence = once(silenceEnded.signal, 'abort');
  let waiting = 0;
  const handler = async (request: http.IncomingMessage, response: http.ServerResponse): Promise<unknown> => {
    if (request.url === '/') return response.end();
    if (request.url === '/own-504') return response.writeHead(504).end('from the backend');
    if (request.url === '/never') return request.on('error', () => {}).resume();
    waiting++;
    if (request.url === '/early') response.write('early ');
    const [body] = await Promise.all([text(request).catch(String), afterSilence]);
    return response.end(`got ${body}`);
  };
  const upstreams = [http.createServer(handler).listen(9000), http2.createServer(handler as never).listen(9001)];
  upstreams[0].on('upgrade', (_, socket: Duplex) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: echo\r\n\r\n');
    socket.on('error', () => {}).pipe(socket);
  });

  const ofRule = (kind: string, rule: object) =>
    rulesOf({ kind, spec: { rules: [rule] } } as never, { protocol: 'HTTP' } as never, {} as never).entries[0].action;
  const patient = {
    read: proxyFilters({ 'proxy-read-timeout': 3600 }, '', '/'),
    send: proxyFilters({ 'proxy-send-timeout': 600 }, '', '/'),
    limited: proxyFilters({ 'proxy-read-timeout': 3600, 'proxy-body-size': 100 }, '', '/'),
    httproute: ofRule('HTTPRoute', { timeouts: { request: '10m' } }),
    unlimited: ofRule('HTTPRoute', { timeouts: { request: '0s' } }),
    grpcroute: ofRule('GRPCRoute', {}),
  };
  const owner = { kind: 'Ingress', metadata: { namespace: 'a', name: 'a' } };
  const routes = Object.entries({ ...patient, default: {} }).flatMap(([name, filters]) =>
    ['http', 'h2c'].map((protocol, index) => ({
      owner,
      port: 80,
      host: `${name}.${protocol}`,
      path: { type: 'prefix', value: '/' },
      conditions: [],
      action: { ...filters, to: { id: protocol, protocol, endpoints: [{ address: '127.0.0.1', port: 9000 + index }] } },
    })),
  );
  const directory = t.testdir();
  const config = haproxyConfig(
    { ...noRouting, listeners: [{ owner, port: 80 }], routes } as never,
    { socket: 'unix@stats', metricsPort: 0, trustedProxies: [] } as never,
  );
  const slots = new Map([...config.backends].map(([name, { upstream }]) => [name, upstream?.endpoints ?? []]));
  // No setting changes the default of a minute, so it is shortened in the finished configuration.
  for (const [name, content] of configFiles(config, slots))
    writeFileSync(join(directory, name), content.replace(/(?<=timeout (client|server)) 60000ms/g, ' 500ms'));
  const haproxy = spawn('haproxy', ['-q', '-f', 'haproxy.cfg'], { cwd: directory, stdio: 'ignore' });
  t.teardown(() => {
    haproxy.kill();
    for (const upstream of upstreams) upstream.close();
  });
  const host = '127.0.0.1';
  await eventually('HAProxy answers', async () => (await ask('read.http', { host }).catch(() => ({}))).status === 200);
  const session = http2.connect(`http://${host}`);
  t.teardown(() => session.destroy());

  /** Sends the headers, and of a POST the first byte. `end` sends the rest. */
  function begin(authority: string, method: string, path: string) {
    const request = authority.endsWith('.h2c')
      ? session.request({ ':authority': authority, ':method': method, ':path': path })
      : http.request({ host, method, path, agent: false, headers: { host: authority } });
    const answer = once(request, 'response')
      .then(([response]) => text(request instanceof http.ClientRequest ? response : request))
      .catch(String);
    request.on('error', () => {});
    if (method === 'POST') request.write('a');
    else request.end();
    return { answer, end: () => method === 'POST' && request.end('b') };
  }

  await t.test("a route's timeout holds whichever side is silent, and other routes keep the default", async (t) => {
    const kinds = [
      ['a client stream or a slow upload', 'POST', '/late', 'got ab'],
      ['a two-way stream', 'POST', '/early', 'early got ab'],
      ['a server stream or server-sent events', 'GET', '/early', 'early got '],
      ['a long poll', 'GET', '/late', 'got '],
    ];
    const hosts = Object.keys(patient).flatMap((name) => [`${name}.http`, `${name}.h2c`]);
    const requests = hosts.flatMap((name) =>
      kinds.map(([kind, method, path, wanted]) => ({ name: `${name}: ${kind}`, wanted, ...begin(name, method, path) })),
    );
    const headers = { host: 'default.http', connection: 'upgrade', upgrade: 'echo' };
    // On a busy machine, the handshake can run into the shortened timeout.
    const tunnel = await eventually('an upgrade', () => {
      const request = http.request({ host, agent: false, headers }).end();
      return new Promise<Duplex | false>((resolve) => {
        request.on('upgrade', (_, socket) => resolve(socket)).on('response', () => resolve(false));
      });
    });
    await eventually('all have arrived', () => waiting === requests.length);

    // Two requests in turn run into the default timeout, so the others have been silent for twice as long.
    for (const name of ['default.http', 'default.h2c'])
      t.match(await begin(name, 'POST', '/never').answer, /400 Bad request|504 gateway timeout/, name);
    silenceEnded.abort();
    for (const { end } of requests) end();
    for (const { name, wanted, answer } of requests) t.equal(await answer, wanted, name);
    t.equal(String(await once(tunnel.end('x'), 'data')), 'x', 'an upgraded connection, such as a WebSocket');
    tunnel.destroy();
  });

  await t.test("the proxy's own 504 and 413 name the setting that allows the request", async (t) => {
    t.match(await ask('default.http/never', { host }), {
      status: 504,
      body: /nginx\.ingress\.kubernetes\.io\/proxy-read-timeout .*\n.*timeouts\.request/,
    });
    t.equal((await ask('read.http/own-504', { host })).body, 'from the backend');
    for (const headers of [{}, { 'transfer-encoding': 'chunked' }])
      t.match(await ask('limited.http/never', { host, method: 'POST', headers, body: 'x'.repeat(101) }), {
        status: 413,
        body: /nginx\.ingress\.kubernetes\.io\/proxy-body-size of the Ingress\.\n$/,
      });
  });
}
