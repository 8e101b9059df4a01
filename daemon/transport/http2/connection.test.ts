import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import * as fc from 'fast-check';
import t from 'tap';
import { Http2Connection } from './connection.ts';
import { errorCode, frameFlag, frameType, Http2Error } from './frames.ts';
import { encodeHeaders } from './hpack.ts';
import { type Http2Stream, ignoring } from './stream.ts';
import { type Frame, frame, framesIn, greeting, numberFrame, ping, request, settings } from './testing/frames.ts';

const { data, reset, windowUpdate, goAway } = frameType;
const ok = encodeHeaders({ ':status': 200 });

/** A server whose client is the test. */
class Served {
  readonly connection: Http2Connection;
  readonly open = new Map<number, Http2Stream>();
  error: Error | undefined;
  isRead = true;
  onRequest: (stream: Http2Stream) => void = () => {};
  readonly #written: Buffer[] = [];

  constructor() {
    const socket = new Duplex({
      read() {},
      write: (chunk, _encoding, done) => {
        this.#written.push(Buffer.from(chunk));
        if (this.isRead) done();
      },
    });
    this.connection = new Http2Connection(socket as Socket, {
      side: 'server',
      streamWindow: 1 << 16,
      connectionWindow: 1 << 20,
      maxStreams: 3,
      onStream: (stream) => {
        this.open.set(stream.id, stream);
        return { ...ignoring, onEnd: () => this.onRequest(stream), onClose: () => this.open.delete(stream.id) };
      },
      onClose: (error) => {
        this.error = error;
      },
    });
    socket.push(greeting);
  }

  /** Returns what the server has written since the last time. */
  async send(...chunks: Buffer[]): Promise<Frame[]> {
    for (const chunk of chunks) this.connection.socket.push(chunk);
    for (let turn = 0; turn < 2; turn++) await new Promise(setImmediate);
    return framesIn(Buffer.concat(this.#written.splice(0)));
  }
}

const get = (stream: number) => request(stream, {}, frameFlag.endStream);
const ofType = (type: number, frames: Frame[]) => frames.filter((each) => each.type === type);
const lengths = (frames: Frame[]) => ofType(data, frames).map(({ stream, payload }) => [stream, payload.length]);
const numbers = (type: number, frames: Frame[]) =>
  ofType(type, frames).map(({ stream, payload }) => [stream, payload.readUInt32BE()]);

t.test('half a million pings end a connection only when the answers are not read', async (t) => {
  for (const isRead of [true, false]) {
    const served = Object.assign(new Served(), { isRead });
    for (let round = 0; round < 500; round++) await served.send(Buffer.alloc(1000 * ping.length, ping));
    t.equal(served.error?.message, isRead ? undefined : 'the HTTP/2 peer sends frames without reading the replies');
  }
});

t.test('requests that are broken off', async (t) => {
  const after = async (frames: (id: number) => Buffer[], onRequest?: Served['onRequest']) => {
    const served = new Served();
    if (onRequest !== undefined) served.onRequest = onRequest;
    await served.send(...Array.from({ length: 3000 }, (_, index) => frames(4 * index + 1)).flat());
    return served.error?.message;
  };
  const tooMany = 'the HTTP/2 client has reset too many requests';
  const cancel = (id: number) => numberFrame(reset, id, errorCode.cancel);
  t.equal(await after((id) => [get(id), cancel(id)]), tooMany, 'by the client');
  t.equal(await after((id) => [get(id), frame(data, 0, id)]), tooMany, 'by the server, which is made to');
  t.equal(
    await after(
      (id) => [get(id), cancel(id)],
      (stream) => stream.headers(ok),
    ),
    undefined,
    'as watches are',
  );
  t.equal(
    await after(
      (id) => [request(id), cancel(id), get(id + 2)],
      (stream) => stream.end(ok),
    ),
    undefined,
    'among others',
  );
});

t.test('a header block has an end', async (t) => {
  for (const [count, bytes] of [
    [100, 0],
    [5, 16_000],
  ] as const) {
    const served = new Served();
    await served.send(
      frame(frameType.headers, 0, 1),
      ...Array(count).fill(frame(frameType.continuation, 0, 1, Buffer.alloc(bytes))),
    );
    t.equal(served.error?.message, 'too many headers');
  }
});

t.test('a stream too many is refused', async (t) => {
  t.strictSame(numbers(reset, await new Served().send(...[1, 3, 5, 7].map(get))), [[7, errorCode.refusedStream]]);
});

t.test('a stream that is paused takes one window', async (t) => {
  const served = new Served();
  await served.send(request(1));
  served.open.get(1)!.pause();
  t.strictSame(await served.send(...Array(4).fill(frame(data, 0, 1, Buffer.alloc(16_384)))), []);
  await served.send(frame(data, 0, 1, 'a'));
  t.match(served.error, { code: errorCode.flowControl });
});

t.test('windows are kept to, also when settings take them below nothing', async (t) => {
  const served = new Served();
  served.onRequest = (stream) => stream.endWith(Buffer.alloc(20));
  t.strictSame(lengths(await served.send(settings({ initialWindowSize: 5 }), get(1))), [[1, 5]]);
  t.strictSame(lengths(await served.send(settings({ initialWindowSize: 1 }), numberFrame(windowUpdate, 1, 4))), []);
  t.strictSame(lengths(await served.send(numberFrame(windowUpdate, 1, 2))), [[1, 2]]);
  t.strictSame(lengths(await served.send(settings({ initialWindowSize: 99 }))), [
    [1, 13],
    [1, 0],
  ]);
});

t.test('streams take turns', async (t) => {
  const served = new Served();
  served.onRequest = (stream) => stream.endWith(Buffer.alloc(1 << 20));
  await served.send(settings({ initialWindowSize: 1 << 20 }), get(1), get(3), get(5));
  const sent = await served.send(numberFrame(windowUpdate, 0, 1), numberFrame(windowUpdate, 0, 5 * 16_384));
  t.strictSame(
    sent.map(({ stream }) => stream),
    [1, 3, 5, 1, 3, 5],
  );
});

t.test('data for one who reads nothing waits in its stream, however wide the windows', async (t) => {
  const served = Object.assign(new Served(), { isRead: false });
  served.onRequest = (stream) => stream.endWith(Buffer.alloc(8 << 20));
  await served.send(settings({ initialWindowSize: 1 << 30 }), numberFrame(windowUpdate, 0, 1 << 30), get(1));
  t.ok(served.open.get(1)!.backlog >= 7 << 20);
});

t.test('a connection that is drained answers what it has taken, and says which that is', async (t) => {
  const served = new Served();
  await served.send(get(1));
  served.connection.drain();
  const said = await served.send(get(3));
  t.strictSame(numbers(goAway, said), [[0, 1]]);
  t.strictSame(numbers(reset, said), [[3, errorCode.refusedStream]]);
  served.open.get(1)!.endWith(Buffer.alloc(7));
  t.strictSame(lengths(await served.send()), [[1, 7]]);
  t.ok(served.connection.socket.writableEnded);
});

t.test('whatever frames come, however they are cut: the same answer, no failure of ours, no stream left', async () => {
  const id = fc.constantFrom(1, 3, 5, 7);
  const likely = fc.oneof(
    id.map(get),
    fc.tuple(id, fc.nat(1), fc.uint8Array()).map(([stream, flags, bytes]) => frame(data, flags, stream, bytes)),
    fc.tuple(fc.constantFrom(reset, windowUpdate), id, fc.nat(99_999)).map((parts) => numberFrame(...parts)),
    fc.nat(99_999).map((initialWindowSize) => settings({ initialWindowSize })),
    fc.nat(9999).map((increment) => numberFrame(windowUpdate, 0, increment)),
  );
  const any = fc.tuple(fc.nat(10), fc.nat(255), fc.nat(9), fc.uint8Array()).map((parts) => frame(...parts));
  const frames = fc.array(fc.oneof({ arbitrary: likely, weight: 6 }, any), { maxLength: 20, size: 'max' });
  const answerTo = async (chunks: Buffer[]): Promise<Frame[]> => {
    const served = new Served();
    served.onRequest = (stream) => stream.endWith(Buffer.alloc(40_000));
    const said = await served.send(request(1), request(3, { 'content-length': 5 }), request(5), ...chunks);
    served.connection.close();
    if (served.error instanceof Http2Error) assert.notEqual(served.error.code, errorCode.internal, served.error);
    assert.equal(served.open.size, 0);
    return said;
  };
  await fc.assert(
    fc.property(frames, async (sent) => {
      const bytes = Buffer.concat(sent);
      assert.deepEqual(await answerTo([...bytes].map((byte) => Buffer.of(byte))), await answerTo([bytes]));
    }),
    { numRuns: 3000 },
  );
});
