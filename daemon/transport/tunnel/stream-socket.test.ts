import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { StreamSocket } from './stream-socket.ts';
import { dialThrough } from './tunnel.ts';

const fakeStream = () => ({
  isPaused: false,
  isReset: false,
  pause() {
    this.isPaused = true;
  },
  resume() {
    this.isPaused = false;
  },
  reset() {
    this.isReset = true;
  },
  end() {},
});

t.test('frames of one byte hold little memory, and arrive in order', async (t) => {
  const stream = fakeStream();
  const socket = new StreamSocket(stream, true);
  const sent = Buffer.from(Array.from({ length: 300_000 }, (_, index) => index % 251));
  const pushed = [];
  const push = socket.push.bind(socket);
  socket.push = (chunk) => pushed.push(chunk) > 0 && push(chunk);
  for (let index = 0; index < sent.length; index++) socket.handler.onData(sent.subarray(index, index + 1));
  t.ok(stream.isPaused);
  t.equal(pushed.length, socket.readableHighWaterMark);
  t.notOk(pushed.some((chunk) => chunk.buffer === sent.buffer));
  const received = buffer(socket);
  await new Promise((resolve) => setImmediate(resolve));
  t.notOk(stream.isPaused);
  socket.handler.onData(sent);
  socket.handler.onData(sent);
  socket.handler.onEnd();
  t.ok((await received).equals(Buffer.concat([sent, sent, sent])));
});

t.test("a refused dial's stream is reset", async (t) => {
  const stream = fakeStream();
  const tunnel = {
    request(_, handler) {
      setImmediate(() => handler.onHeaders({ ':status': '502', 'dial-error': 'no route' }));
      return stream;
    },
  };
  await t.rejects(dialThrough(tunnel, { host: 'a', port: 1 }, new AbortController().signal), /no route/);
  t.ok(stream.isReset);
});
