import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import t, { type Test } from 'tap';
import { eventually } from '../../lib/testing/eventually.ts';
import { listenOnLoopback } from '../../lib/testing/listen.ts';
import { SpdyConnection, type SpdyStream } from '../../transport/spdy/connection.ts';
import { dataFrameHead } from '../../transport/spdy/frames.ts';
import { joinSpdyCommand } from './spdy-command.ts';

async function socketPair(): Promise<[Socket, Socket]> {
  const server = createServer();
  const port = await listenOnLoopback(server);
  const near = connect(port, '127.0.0.1');
  const [far] = await once(server, 'connection');
  server.close();
  return [near, far];
}

async function session(t: Test) {
  const [[client, served], [dialled, kubelet]] = [await socketPair(), await socketPair()];
  t.teardown(() => void [client, served, dialled, kubelet].map((socket) => socket.destroy()));
  const done = new Promise<void>((resolve) => joinSpdyCommand(served, dialled, resolve));
  const streams = new Map<string | undefined, SpdyStream>();
  new SpdyConnection(kubelet, Buffer.alloc(0), (headers, stream) => {
    streams.set(headers.get('streamtype'), stream);
    return { onData() {}, onEnd() {} };
  });
  const received = { stdout: '', error: '' };
  const connection = new SpdyConnection(client, Buffer.alloc(0));
  for (const streamtype of ['stdout', 'error'] as const)
    connection.open({ streamtype }, { onData: (data) => (received[streamtype] += data), onEnd() {} });
  await eventually('the streams are open', () => streams.size === 2);
  streams.get('stdout')!.write(Buffer.from('begun'));
  await eventually('the output', () => received.stdout);
  return { kubelet, streams, received, ended: Promise.all([done, once(client, 'close')]) };
}

t.test("the kubelet's status is the only one", async (t) => {
  const { kubelet, streams, received, ended } = await session(t);
  streams.get('error')!.write(Buffer.from('{"status":"Success"}'));
  kubelet.end();
  await ended;
  t.strictSame(received, { stdout: 'begun', error: '{"status":"Success"}' });
});

for (const [how, cut] of Object.entries({
  'ends within a frame': (kubelet: Socket) => kubelet.end(dataFrameHead(1, 0, 100)),
  'is reset': (kubelet: Socket) => kubelet.resetAndDestroy(),
}))
  t.test(`a connection to the kubelet that ${how} is a failure`, async (t) => {
    const { kubelet, received, ended } = await session(t);
    cut(kubelet);
    await ended;
    t.equal(received.stdout, 'begun');
    t.match(JSON.parse(received.error), { status: 'Failure', message: 'the connection to the container was lost' });
  });
