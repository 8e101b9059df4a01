import { once } from 'node:events';
import { type ClientHttp2Session, connect } from 'node:http2';
import { createConnection } from 'node:net';
import { text } from 'node:stream/consumers';
import * as fc from 'fast-check';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { preface } from '../http2/frames.ts';
import { UnfinishedRequests } from '../unfinished-requests.ts';
import { GrpcSession } from './client.ts';
import { frame, Unframer } from './framing.ts';
import { answerNotFound, type Caller, type GrpcMethod, startGrpcServer } from './server.ts';
import { GrpcError, grpcStatus } from './status.ts';

let lastCaller: Caller | undefined;

const methods = new Map<string, GrpcMethod>([
  [
    '/test/Remember',
    {
      unary: (request, caller) => {
        lastCaller = caller;
        return request;
      },
    },
  ],
  ['/test/Echo', { unary: (request) => request }],
  ['/test/Later', { unary: (request) => new Promise((resolve) => setImmediate(resolve, request)) }],
  [
    '/test/Fail',
    {
      unary: () => {
        throw new GrpcError(grpcStatus.notFound, 'nothing für you');
      },
    },
  ],
  [
    '/test/Thrice',
    {
      stream: (call) => {
        call.onMessage = (message) => {
          for (let time = 0; time < 3; time++) call.send(message);
        };
      },
    },
  ],
]);

const server = await startGrpcServer({
  host: '127.0.0.1',
  port: 0,
  tls: undefined,
  methods,
  maxMessageBytes: 8 * 1024 * 1024,
  plain: async (request, response) => {
    if (request.url !== '/body') return answerNotFound(request, response);
    let bytes = 0;
    for await (const chunk of request) bytes += chunk.length;
    response.writeHead(200, { 'content-type': 'text/plain' });
    response.end(`${request.method} ${bytes}`);
  },
  logger: createLogger('test', 'silent'),
});
const url = `http://127.0.0.1:${server.address.port}`;
// Node's own HTTP/2 is the other side: whatever it takes and says, other clients do.
const node = connect(url);
t.teardown(async () => {
  node.destroy();
  await server.stop();
});

/** Unlike `once`, does not reject when the connection is reset. */
const closeOf = (socket) => new Promise((resolve) => socket.once('close', resolve));

interface Answer {
  readonly messages: readonly Buffer[];
  readonly status: string | undefined;
  readonly message: string | undefined;
}

async function call(session: ClientHttp2Session, path: string, request: Uint8Array): Promise<Answer> {
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
  });
  const messages: Buffer[] = [];
  const unframer = new Unframer(Number.MAX_SAFE_INTEGER, (message) => messages.push(Buffer.from(message)));
  let last: Record<string, unknown> = {};
  stream.on('response', (headers) => {
    last = headers;
  });
  stream.on('trailers', (headers) => {
    last = headers;
  });
  stream.on('data', (chunk: Buffer) => unframer.push(chunk));
  stream.end(frame(request));
  await once(stream, 'close');
  return { messages, status: last['grpc-status'] as string, message: last['grpc-message'] as string };
}

t.test('messages of every size, beyond the windows of either side', async (t) => {
  for (const size of [0, 1, 16_384, 70_000, 3_000_000]) {
    const request = Buffer.alloc(size, size % 251);
    for (const [path, times] of [
      ['/test/Echo', 1],
      ['/test/Later', 1],
      ['/test/Thrice', 3],
    ] as const) {
      const { messages, status } = await call(node, path, request);
      t.equal(status, '0', `${path} of ${size} bytes`);
      t.ok(messages.length === times && messages.every((message) => message.equals(request)));
    }
  }
});

t.test('many calls at a time on one connection', async (t) => {
  const answers = await Promise.all(
    Array.from({ length: 300 }, (_, index) => call(node, '/test/Later', Buffer.alloc(index * 50, index))),
  );
  t.ok(answers.every(({ messages, status }, index) => status === '0' && messages[0]!.length === index * 50));
});

t.test('errors are a status and a text, also while the request is still being sent', async (t) => {
  t.match(await call(node, '/test/Fail', Buffer.alloc(1)), { status: '5', message: 'nothing f%C3%BCr you' });
  t.match(await call(node, '/test/Nothing', Buffer.alloc(2_000_000)), { status: '12', message: /unknown method/ });
  t.match(await call(node, '/test/Echo', Buffer.alloc(9_000_000)), { status: '8', message: /larger than max/ });
});

t.test('plain requests over either protocol', async (t) => {
  const body = Buffer.alloc(2_000_000);
  t.equal(await (await fetch(`${url}/body`, { method: 'POST', body })).text(), 'POST 2000000');
  t.equal((await fetch(`${url}/else`)).status, 404);
  const stream = node.request({ ':path': '/body', ':method': 'POST' });
  stream.end(body);
  const [headers] = await once(stream, 'response');
  t.equal(headers[':status'], 200);
  t.equal(await text(stream), 'POST 2000000');
});

t.test('our own client', async (t) => {
  const session = new GrpcSession({ url, tls: undefined, headers: {} });
  t.teardown(() => session.close());
  const large = Buffer.alloc(5_000_000, 7);
  t.ok((await session.call('/test/Echo', large, 60_000)).equals(large));
  await t.rejects(session.call('/test/Fail', large, 60_000), new GrpcError(grpcStatus.notFound, 'nothing für you'));
  const upload = session.upload('/test/Thrice');
  upload.send(Buffer.from('a'));
  upload.send(Buffer.from('b'));
  upload.end();
  t.equal((await upload.done).toString(), 'b', 'the last message of the answer');
  const nobody = new GrpcSession({ url: 'http://127.0.0.1:1', tls: undefined, headers: {} });
  await t.rejects(nobody.call('/test/Echo', large, 60_000), /ECONNREFUSED/);
});

t.test('whatever a client sends, others are served on', async (t) => {
  await fc.assert(
    fc.property(fc.boolean(), fc.uint8Array({ maxLength: 200 }), async (greets, bytes) => {
      const socket = createConnection(server.address.port, '127.0.0.1');
      socket.on('error', () => {
        // The server may end it at any moment.
      });
      socket.end(Buffer.concat([greets ? preface : Buffer.alloc(0), bytes]));
      socket.resume();
      await closeOf(socket);
    }),
    { numRuns: 100 },
  );
  t.equal((await call(node, '/test/Echo', Buffer.from('still here'))).status, '0');
});

t.test('a server stops though a client has connected and says nothing', async (t) => {
  const other = await startGrpcServer({
    host: '127.0.0.1',
    port: 0,
    tls: undefined,
    methods,
    maxMessageBytes: 1000,
    logger: createLogger('test', 'silent'),
  });
  const silent = createConnection(other.address.port, '127.0.0.1');
  silent.on('error', () => {
    // It may be reset.
  });
  await once(silent, 'connect');
  const closed = closeOf(silent);
  silent.resume();
  await other.stop();
  await closed;
  t.pass('stopped');
});

t.test('who asks after a call is over hears that its caller has gone', async (t) => {
  await call(node, '/test/Remember', Buffer.from('x'));
  // The server hears of the end a moment after the client has its answer.
  while (lastCaller?.gone.aborted !== true) await new Promise((resolve) => setImmediate(resolve));
  t.ok(lastCaller.gone.aborted);
});

t.test('an idle connection is ended, in either protocol', async (t) => {
  const logger = createLogger('test', 'silent');
  const options = { host: '127.0.0.1', port: 0, tls: undefined, methods, maxMessageBytes: 1024, logger };
  const other = await startGrpcServer({ ...options, idleTimeoutMs: 20 });
  t.teardown(other.stop);
  for (const first of [preface, 'GET / HTTP/1.1\r\n']) {
    const socket = createConnection(other.address.port, '127.0.0.1').resume();
    socket.write(first);
    await t.resolves(once(socket, 'end'));
  }
});

t.test('beyond the limit, the oldest unfinished call fails, and others go on', async (t) => {
  const logger = createLogger('test', 'silent');
  const options = { host: '127.0.0.1', port: 0, tls: undefined, methods, maxMessageBytes: 4096, logger };
  const other = await startGrpcServer({ ...options, unfinished: new UnfinishedRequests(5000) });
  const session = connect(`http://127.0.0.1:${other.address.port}`);
  t.teardown(() => {
    session.destroy();
    return other.stop();
  });
  const begin = async () => {
    const call = session.request({ ':method': 'POST', ':path': '/test/Echo', 'content-type': 'application/grpc' });
    const response = once(call.resume(), 'response');
    await new Promise((resolve) => call.write(frame(Buffer.alloc(2000)), resolve));
    return { call, status: response.then(([headers]) => Number(headers['grpc-status'] ?? 0)) };
  };
  const calls = [await begin(), await begin(), await begin()];
  for (const { call } of calls) call.end();
  t.strictSame(await Promise.all(calls.map(({ status }) => status)), [grpcStatus.unavailable, 0, 0]);
});
