import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { apiError } from '../../apimachinery/api-error.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { SpdyConnection } from '../../transport/spdy/connection.ts';
import { passThrough } from './streaming.ts';

const upgrade = 'Connection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n';
const word = (value: number) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
const frame = (first: number, body: Buffer | string) =>
  Buffer.concat([word(first), word(body.length), Buffer.from(body)]);
const open = (stream: number) => frame(0x80030001, word(stream));
const ping = frame(0x80030006, word(1));

function collect(socket: Socket): () => Buffer {
  const chunks: Buffer[] = [];
  socket.on('data', (chunk) => chunks.push(chunk));
  return () => Buffer.concat(chunks);
}

async function dial(t: Test, path: string) {
  const listen = async () => {
    const server = createServer();
    t.teardown(() => void server.close());
    return { port: await listenOnLoopback(server), upgraded: once(server, 'upgrade') };
  };
  const [kubelet, streaming] = [await listen(), await listen()];
  const client = connect({ port: kubelet.port, host: '127.0.0.1', allowHalfOpen: true });
  client.write(`POST ${path} HTTP/1.1\r\nHost: n\r\n${upgrade}`);
  const [request, served, head] = await kubelet.upgraded;
  const revoked = new AbortController();
  const done = passThrough(request, served, head, new URL(`http://127.0.0.1:${streaming.port}/`), revoked.signal);
  const [, runtime] = await streaming.upgraded;
  t.teardown(() => void [client, served, runtime].map((socket) => socket.destroy()));
  return { client, served, runtime, done, revoked };
}

async function session(t: Test, path: string) {
  const { client, served, runtime, done, revoked } = await dial(t, path);
  runtime.write(`HTTP/1.1 101 Switching Protocols\r\n${upgrade}`);
  await once(client, 'data');
  return { client, served, runtime, done, revoked, input: collect(runtime), output: collect(client) };
}

t.test('a runtime that closes without a response leaves the client open for the error', async (t) => {
  const { served, runtime, done } = await dial(t, '/exec/n/p/c');
  runtime.end();
  await t.rejects(done, /without a response/);
  t.ok(served.writable);
});

t.test('a slow client that pings gets all output', async (t) => {
  const { client, served, runtime, done, input, output } = await session(t, '/exec/n/p/c');
  client.write(ping);
  await eventually('a ping of an idle session arrives', () => input().equals(ping));
  served.cork();
  const sent = Buffer.concat(Array.from({ length: 30 }, (_, at) => frame(3, Buffer.alloc(30_001, at))));
  runtime.write(sent);
  await eventually('output backs up', () => served.writableNeedDrain);
  client.write(Buffer.concat([ping, frame(5, 'typed')]));
  await eventually('input arrives', () => input().includes('typed'));
  t.same(input(), Buffer.concat([ping, frame(5, 'typed')]), 'without the second ping');
  served.uncork();
  runtime.end();
  await Promise.all([done, once(client, 'end')]);
  t.ok(output().equals(sent));
  t.notOk(served.destroyed, 'late input causes no reset');
  client.end(ping);
  await once(served, 'close');
});

for (const verb of ['portForward', 'exec'])
  t.test(`${verb}: only the error for a reset connection is dropped`, async (t) => {
    const { client, runtime, input, output } = await session(t, `/${verb}/n/p`);
    client.write(Buffer.concat([open(1), open(3), open(5), frame(3, 'request')]));
    await eventually('the streams are open', () => input().includes('request'));
    const error = (stream: number, why: string) =>
      frame(stream, `error forwarding port 80 to pod ab12, uid : tcp4: ${why}`);
    const frames = [error(1, 'connection reset by peer'), error(3, 'broken pipe'), error(5, 'connection refused')];
    runtime.end(Buffer.concat(frames));
    await once(client, 'end');
    t.same(output(), Buffer.concat(frames.slice(verb === 'exec' ? 0 : 1)));
  });

t.test('output that has arrived survives a reset by the runtime', async (t) => {
  const { client, served, runtime, done, output } = await session(t, '/exec/n/p/c');
  served.cork();
  const sent = frame(1, 'exit code 3');
  runtime.write(sent);
  await eventually('the output is queued', () => served.writableLength > 0);
  runtime.resetAndDestroy();
  await Promise.all([done, once(client, 'end')]);
  t.same(output(), sent);
});

t.test('output that is still in the kernel survives a write of input that fails', async (t) => {
  const { client, served, runtime, done, output } = await session(t, '/exec/n/p/c');
  const sent = frame(1, 'exit code 3');
  // Just before the relay sees the input.
  served.prependOnceListener('data', () => {
    runtime.write(sent);
    runtime.resetAndDestroy();
  });
  client.write(frame(3, 'unread'));
  await Promise.all([done, once(client, 'end')]);
  t.same(output(), sent);
});

const reason = apiError('Forbidden', 'the session was ended');

t.test('a revoked command ends with a failure on its error stream', async (t) => {
  const { client, done, input, revoked } = await session(t, '/exec/n/p/c');
  let status = '';
  const onData = (data: Buffer) => (status += data);
  new SpdyConnection(client, Buffer.alloc(0)).open({ streamtype: 'error' }, { onData, onEnd() {} });
  await eventually('the stream is open', () => input().length > 0);
  revoked.abort(reason);
  await Promise.all([done, once(client, 'end')]);
  t.match(JSON.parse(status), { status: 'Failure', message: reason.message });
});

t.test('a revoked WebSocket is told why, unless a message is unfinished', async (t) => {
  const message = Buffer.concat([Buffer.of(0x82, 126, 1, 0), Buffer.alloc(256, 1)]);
  const fragment = Buffer.of(0x02, 1, 1);
  for (const sent of [message, message.subarray(0, 3), message.subarray(0, 99), fragment]) {
    const { client, runtime, done, revoked } = await dial(t, '/exec/n/p/c');
    const output = collect(client);
    const head = 'HTTP/1.1 101 \r\nUpgrade: websocket\r\nSec-WebSocket-Protocol: v4.channel.k8s.io\r\n\r\n';
    runtime.write(Buffer.concat([Buffer.from(head), sent]));
    await eventually('the output', () => output().length === head.length + sent.length);
    revoked.abort(reason);
    await Promise.all([done, once(client, 'end')]);
    const added = String(output().subarray(head.length + sent.length));
    t.match(added, sent === message ? /"status":"Failure".*the session was ended$/s : /^$/);
  }
});
