import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import { createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Server as GrpcServer, ServerCredentials } from '@grpc/grpc-js';
import t from 'tap';
import { RuntimeError } from '../../host/runtime-error.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { HollowRuntime } from '../hollow/hollow-runtime.ts';
import { connectRuntime } from '../runtime/cri.ts';
import { listenGrpc } from '../testing/grpc-server.ts';
import { probeExec, probeGrpc, probeHttp, probeTcp, resolvePort } from './handlers.ts';

const container = { name: 'c', ports: [{ name: 'web', containerPort: 8080 }] };

t.test('ports by number and name', async (t) => {
  t.equal(resolvePort(80, container), 80);
  t.equal(resolvePort('web', container), 8080);
  t.equal(resolvePort('81', container), 81);
  t.throws(() => resolvePort('nope', container), /couldn't find port: "nope" in container "c"/);
});

t.test('http', async (t) => {
  const server = createServer((request, response) => {
    if (request.url === '/hang') return;
    if (request.url === '/there') response.writeHead(302, { Location: '/ok' });
    else if (request.url === '/away') response.writeHead(302, { Location: 'http://example.invalid/' });
    else response.writeHead(request.url === '/ok' ? 200 : 503);
    response.end(`${request.headers['user-agent']} ${request.headers['x-own']}`);
  });
  const port = await listenOnLoopback(server);
  t.teardown(() => server.closeAllConnections());
  t.teardown(() => server.close());
  const probe = (path: string, timeout = 30_000) =>
    probeHttp({ path, port, httpHeaders: [{ name: 'X-Own', value: 'y' }] }, container, '127.0.0.1', timeout);
  t.strictSame(await probe('/ok'), { outcome: 'success', output: 'kube-probe/1.38 y' });
  t.strictSame(await probe('/no'), {
    outcome: 'failure',
    output: 'HTTP probe failed with statuscode: 503',
    failure: { kind: 'status', code: 503 },
  });
  t.match(await probeHttp({ port, scheme: 'HTTPS' }, container, '127.0.0.1', 30_000), {
    failure: { kind: 'protocol' },
  });
  t.match(await probeHttp({ port: 'none' }, container, '127.0.0.1', 30_000), { failure: { kind: 'unknown-port' } });
  t.match(await probe('/there'), { outcome: 'success' });
  t.match(await probe('/away'), { outcome: 'success' }, 'another host is not asked');
  t.match(await probe('/hang', 50), {
    outcome: 'failure',
    output: /^Get "http:\/\/127\.0\.0\.1:\d+\/hang": context deadline exceeded/,
    failure: { kind: 'timeout' },
  });
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
  t.strictSame(await probe('/ok'), {
    outcome: 'failure',
    output: `Get "http://127.0.0.1:${port}/ok": dial tcp 127.0.0.1:${port}: connect: connection refused`,
    failure: { kind: 'refused' },
  });
});

t.test('tcp', async (t) => {
  const server = createTcpServer();
  const port = await listenOnLoopback(server);
  t.match(await probeTcp('127.0.0.1', port, 30_000), { outcome: 'success' });
  await new Promise((resolve) => server.close(resolve));
  t.match(await probeTcp('127.0.0.1', port, 30_000), {
    outcome: 'failure',
    output: `dial tcp 127.0.0.1:${port}: connect: connection refused`,
    failure: { kind: 'refused' },
  });
});

t.test('exec', async (t) => {
  const runtime = new HollowRuntime();
  const answer = (result: Awaited<ReturnType<HollowRuntime['execSync']>> | RuntimeError) => {
    runtime.execSync = async () => {
      if (result instanceof RuntimeError) throw result;
      return result;
    };
    return probeExec(runtime, 'id', ['test', '-e', '/x'], 1);
  };
  const output = { stdout: Buffer.from('out '), stderr: Buffer.from('err') };
  t.strictSame(await answer({ exitCode: 0, ...output }), { outcome: 'success', output: 'out err' });
  t.strictSame(await answer({ exitCode: 1, ...output }), {
    outcome: 'failure',
    output: 'out err',
    failure: { kind: 'exit', code: 1 },
  });
  t.strictSame(await answer(new RuntimeError('DeadlineExceeded', 'x')), {
    outcome: 'failure',
    output: 'command timed out: "test -e /x" timed out after 1s',
    failure: { kind: 'timeout' },
  });
  t.match(await answer(new RuntimeError('Unavailable', 'x')), { outcome: 'unknown' }, 'the container is not to blame');
});

t.test('grpc', async (t) => {
  const server = new GrpcServer();
  let asked = '';
  const bytes = (value: Buffer) => value;
  const check = (call: { request: Buffer }, callback: (error: null, value: Buffer) => void) => {
    asked = call.request.subarray(2).toString();
    callback(null, Buffer.from([0x08, asked === 'well' ? 1 : 2]));
  };
  server.register('/grpc.health.v1.Health/Check', check, bytes, bytes, 'unary');
  const port = await listenGrpc(server, '127.0.0.1:0');
  t.match(await probeGrpc({ port, service: 'well' }, '127.0.0.1', 30_000), { outcome: 'success' });
  t.equal(asked, 'well');
  t.strictSame(await probeGrpc({ port, service: '' }, '127.0.0.1', 30_000), {
    outcome: 'failure',
    output: 'service unhealthy (responded with "NOT_SERVING")',
    failure: { kind: 'not-serving' },
  });
  server.forceShutdown();
  t.match(await probeGrpc({ port, service: '' }, '127.0.0.1', 100), {
    outcome: 'failure',
    output: /^timeout: failed to connect service/,
  });
});

t.test('grpc with TLS, whoever has signed the certificate', async (t) => {
  const server = new GrpcServer();
  t.teardown(() => server.forceShutdown());
  const bytes = (value: Buffer) => value;
  server.register(
    '/grpc.health.v1.Health/Check',
    (_, answer) => answer(null, Buffer.from([0x08, 1])),
    bytes,
    bytes,
    'unary',
  );
  const ca = await createCa('test', new Date());
  const { cert, key } = await issue(
    ca,
    { commonName: 'x', names: ['x.test'], usages: ['server'], days: 1 },
    new Date(),
  );
  const credentials = ServerCredentials.createSsl(null, [
    { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) },
  ]);
  const port = await promisify(server.bindAsync.bind(server))('127.0.0.1:0', credentials);
  const plainPort = await listenGrpc(server, '127.0.0.1:0');
  const outcome = async ({ grpc }) => (await probeGrpc(grpc, '127.0.0.1', 30_000)).outcome;
  t.equal(await outcome({ grpc: { port, mode: 'TLS' } }), 'success');
  t.equal(await outcome({ grpc: { port, mode: 'Plaintext' } }), 'failure');
  t.equal(await outcome({ grpc: { port: plainPort, mode: 'TLS' } }), 'failure');
});

t.test('http/2 without TLS', async (t) => {
  const server = createHttp2Server(({ url, headers, stream }, response) => {
    if (url === '/hang') return;
    if (url === '/cut') return stream.session.destroy();
    if (url === '/endless') return response.write('x'.repeat(100_000));
    response.writeHead({ '/ok?a=1': 200, '/there': 302 }[url] ?? 503, { location: '/ok?a=1' });
    response.end(`${headers[':authority']} ${headers['user-agent']} ${headers['x-own']}`);
  });
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  const httpHeaders = [
    { name: 'X-Own', value: 'y' },
    { name: 'Host', value: 'app.test' },
  ];
  const livenessProbe = { httpGet: { port, protocol: 'HTTP2', httpHeaders } };
  const probe = (more: object, timeoutMs = 30_000) =>
    probeHttp({ ...livenessProbe.httpGet, ...more }, container, '127.0.0.1', timeoutMs);
  for (const path of ['/ok?a=1', '/there'])
    t.strictSame(await probe({ path }), { outcome: 'success', output: 'app.test kube-probe/1.38 y' });
  t.match(await probe({ path: '/no' }), { failure: { kind: 'status', code: 503 } });
  t.match(await probe({ path: '/hang' }, 50), { failure: { kind: 'timeout' } });
  t.match(await probe({ path: '/cut' }), { failure: { kind: 'connection' } });
  t.equal((await probe({ path: '/endless' })).output.length, 10 * 1024);
  t.match(await probe({ path: '/ok?a=1', protocol: 'HTTP1' }), { outcome: 'failure' });

  const old = createServer((_, response) => response.end());
  const oldPort = await listenOnLoopback(old);
  t.match(await probe({ port: oldPort }), { outcome: 'failure' }, 'it does not fall back to HTTP/1');
  await new Promise((resolve) => old.close(resolve));
  t.match(await probe({ port: oldPort }), { output: /connect: connection refused$/, failure: { kind: 'refused' } });
});

t.test('an exec probe waits for the runtime only a little longer than its timeout', async (t) => {
  const directory = temporaryDirectory(t);
  let deadline: unknown;
  const server = createHttp2Server().on('stream', (stream, headers) => {
    deadline = headers['grpc-timeout'];
    stream.resume().respond({ 'content-type': 'application/grpc', 'grpc-status': '4' }, { endStream: true });
  });
  await once(server.listen(join(directory, 's')), 'listening');
  t.teardown(() => server.close());
  const runtime = connectRuntime(`unix://${directory}/s`);
  t.teardown(() => runtime.close());
  t.has(await probeExec(runtime, 'id', ['hang'], 3), { outcome: 'failure', failure: { kind: 'timeout' } });
  t.equal(deadline, '13000m');
});
