import { once } from 'node:events';
import { createServer, type ServerHttp2Stream } from 'node:http2';
import t from 'tap';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { GrpcSession } from './client.ts';
import { frame } from './framing.ts';
import { grpcStatus } from './status.ts';

t.test('calls to a server of another make', async (t) => {
  const server = createServer({ settings: { maxConcurrentStreams: 2 } });
  const port = await listenOnLoopback(server);
  const url = `http://127.0.0.1:${port}`;
  const session = new GrpcSession({ url, isThirdParty: true, maxResponseBytes: 10 });
  t.teardown(() => {
    session.close();
    server.close();
  });
  const begin = async () => {
    const response = session.call('/test/Call', Buffer.alloc(0), 60_000).then(String);
    const [stream, headers] = (await once(server, 'stream')) as [ServerHttp2Stream, Record<string, string>];
    t.equal(headers['grpc-timeout'], '60000m');
    const finish = (text: string, trailers: Record<string, string> = { 'grpc-status': '0' }) => {
      stream.resume().respond({}, { waitForTrailers: true });
      stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(frame(Buffer.from(text)));
      return response;
    };
    return { stream, finish };
  };

  const slow = await begin();
  await t.rejects((await begin()).finish('x'.repeat(11)), { status: grpcStatus.resourceExhausted });
  await t.rejects((await begin()).finish('', { 'grpc-status': '5', 'grpc-message': '100%' }), /100%/);
  t.equal(await slow.finish('a'), 'a', 'a bad response fails only its own call');

  const beyondLimit = [await begin(), await begin(), await begin()];
  t.strictSame(await Promise.all(beyondLimit.map(({ finish }) => finish('b'))), ['b', 'b', 'b']);

  const last = await begin();
  const connection = last.stream.session!;
  connection.goaway(0, last.stream.id);
  await new Promise((resolve) => connection.ping(resolve));
  t.equal(await last.finish('c'), 'c', 'a call outlives a graceful shutdown');
  t.equal(await (await begin()).finish('d'), 'd');
});

t.test('a streamed response is whole, or the call fails', async (t) => {
  const server = createServer();
  const port = await listenOnLoopback(server);
  const url = `http://127.0.0.1:${port}`;
  const session = new GrpcSession({ url, isThirdParty: true, maxResponseBytes: 3 });
  t.teardown(() => {
    session.close();
    server.close();
  });
  const collect = (frames: Buffer[], status?: string) => {
    server.once('stream', (stream) => {
      stream.resume().respond({}, { waitForTrailers: status !== undefined });
      stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': status })).end(Buffer.concat(frames));
    });
    return session.collect('/test/List', Buffer.alloc(0), 60_000).then((messages) => messages.map(String));
  };
  const [a, bc] = ['a', 'bc'].map((text) => frame(Buffer.from(text)));
  t.strictSame(await collect([a, bc], '0'), ['a', 'bc']);
  t.strictSame(await collect([], '0'), []);
  await t.rejects(collect([a], '2'), { status: grpcStatus.unknown });
  await t.rejects(collect([a]), { status: grpcStatus.unavailable });
  await t.rejects(collect([a, bc.subarray(0, -1)], '0'), { status: grpcStatus.internal });
  await t.rejects(collect([bc, bc], '0'), { status: grpcStatus.resourceExhausted });
});
