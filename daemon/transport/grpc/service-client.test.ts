import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { frame } from './framing.ts';
import { connectService } from './service-client.ts';
import { grpcStatus } from './status.ts';

const method = <In extends boolean, Out extends boolean>(requestStream: In, responseStream: Out) => ({
  path: '/test/Call',
  requestStream,
  responseStream,
  requestSerialize: (text: string): Buffer => Buffer.from(text),
  responseDeserialize: String,
});
const service = { ask: method(false, false), follow: method(false, true), talk: method(true, true) };

t.test('calls over a Unix socket', async (t) => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'balsa-grpc-'));
  const path = join(directory.path, 'socket');
  const server = createServer();
  await once(server.listen(path), 'listening');
  t.teardown(() => void server.close());
  using client = connectService(service, { target: `unix://${path}` });

  async function accept(trailers: Record<string, string> = { 'grpc-status': '0' }) {
    const [stream, headers] = (await once(server, 'stream')) as [ServerHttp2Stream, Record<string, string>];
    stream.on('error', () => {}).on('wantTrailers', () => stream.sendTrailers(trailers));
    stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
    const finish = (...texts: string[]) =>
      stream.resume().end(Buffer.concat(texts.map((text) => frame(Buffer.from(text)))));
    return { stream, headers, finish };
  }

  const reply = client.ask('a', { headers: { token: 'x' } });
  const asked = await accept();
  asked.finish('b');
  t.equal(await reply, 'b');
  t.equal(asked.headers['token'], 'x');

  void accept();
  await t.rejects(client.ask('a', { timeoutMs: 500 }), { name: 'GrpcError', status: grpcStatus.deadlineExceeded });

  const many = Array.from({ length: 100 }, (_, index) => String(index));
  void accept().then(({ finish }) => finish(...many));
  const slowly = await Array.fromAsync(client.follow('a'), (text) => sleep(1, text));
  t.strictSame(slowly, many, 'a slow reader gets every reply');

  void accept({ 'grpc-status': '5', 'grpc-message': 'gone' }).then(({ finish }) => finish(...many));
  const seen: string[] = [];
  const failing = Array.fromAsync(client.follow('a'), (text) => seen.push(text));
  await t.rejects(failing, { status: grpcStatus.notFound, message: 'gone' });
  t.strictSame(seen, many, 'the replies come before the failure');

  void accept().then(({ stream }) => stream.pipe(stream));
  t.strictSame(await Array.fromAsync(client.talk(many)), many);

  const hungUp = accept().then(({ stream }) => new Promise((resolve) => stream.pipe(stream).on('close', resolve)));
  const requests = new PassThrough({ objectMode: true });
  requests.write('a');
  for await (const _ of client.talk(requests)) break;
  await hungUp;

  const stop = new AbortController();
  void accept().then(() => stop.abort());
  await t.rejects(Array.fromAsync(client.follow('a', stop)), { status: grpcStatus.cancelled });

  const broken = new PassThrough({ objectMode: true }).on('error', () => {});
  void accept().then(() => broken.destroy(new Error('no input')));
  await t.rejects(Array.fromAsync(client.talk(broken)), { message: 'no input' });
});
