import { once } from 'node:events';
import { createServer as createNodeServer } from 'node:http2';
import { type AddressInfo, connect, createServer, type Server } from 'node:net';
import t from 'tap';
import { Http2Connection } from './connection.ts';
import { errorCode, frameFlag, frameType, largestWindow } from './frames.ts';
import { encodeHeaders, type OutgoingHeaders } from './hpack.ts';
import { ignoring } from './stream.ts';
import { frame, framesIn, greeting, numberFrame, request, requestFields, settings } from './testing/frames.ts';

// What RFC 9113 and RFC 7541 allow and forbid. nghttp2, in Node's own server, is asked the same, as a second reading of them.

const { data, headers, priority, reset, ping, goAway, windowUpdate, continuation, pushPromise } = frameType;
const { endStream, endHeaders, padded } = frameFlag;

const ours = createServer((socket) => {
  new Http2Connection(socket, {
    side: 'server',
    streamWindow: 65_535,
    connectionWindow: 1 << 20,
    maxStreams: 10,
    onStream: (stream, fields) => ({
      ...ignoring,
      onEnd: () => fields[':path'] === '/wait' || stream.end(encodeHeaders({ ':status': 200 })),
    }),
    onClose() {},
  });
});
const nghttp2 = createNodeServer().on('stream', (stream, fields) => {
  stream.on('error', () => stream.destroy()).resume();
  stream.on('end', () => stream.closed || fields[':path'] === '/wait' || stream.respond({}, { endStream: true }));
});
for (const server of [ours, nghttp2]) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => server.close());
}

/** The first thing of consequence that the server does. */
async function outcome(server: Server, frames: readonly Buffer[]): Promise<string> {
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  socket.write(Buffer.concat([greeting, ...frames]));
  const nameOf = (code: number) => Object.entries(errorCode).find(([, each]) => each === code)?.[0];
  const chunks: Buffer[] = [];
  for await (const chunk of socket) {
    chunks.push(chunk);
    for (const { type, payload } of framesIn(Buffer.concat(chunks))) {
      if (type === headers) return 'answered';
      if (type === reset) return `stream: ${nameOf(payload.readUInt32BE())}`;
      if (type === goAway) return `connection: ${nameOf(payload.readUInt32BE(4))}`;
    }
  }
  return 'closed';
}

const block = encodeHeaders(requestFields);
const zeros = (length: number) => Buffer.alloc(length);
const whole = (fields: OutgoingHeaders = {}) => request(1, fields, endStream);
const ofBlock = (...parts: Buffer[]) => frame(headers, endHeaders | endStream, 1, Buffer.concat(parts));
const begun = frame(headers, endStream, 1, block.subarray(0, 9));
const announcing = request(1, { 'content-length': 3 });

const cases: Record<string, Record<string, readonly Buffer[]>> = {
  answered: {
    'a request': [whole()],
    'a continued block': [begun, frame(continuation, 0, 1), frame(continuation, endHeaders, 1, block.subarray(9))],
    'padding and priority': [
      frame(
        headers,
        endHeaders | endStream | padded | frameFlag.priority,
        1,
        Buffer.concat([Buffer.of(2), zeros(5), block, zeros(2)]),
      ),
    ],
    'a padded body': [announcing, frame(data, padded, 1, '\x01ab\0'), frame(data, endStream, 1, 'c')],
    'the largest frame': [request(1), frame(data, endStream, 1, zeros(16_384))],
    trailers: [request(1, { te: 'trailers' }), ofBlock(encodeHeaders({ a: 'b' }))],
    'an unknown frame': [frame(0x77, 0xff, 9, 'abc'), whole()],
    'an unknown setting': [frame(frameType.settings, 0, 0, Buffer.of(0, 0x77, 0, 0, 0, 9)), whole()],
    'the reserved bit': [request(2 ** 31 + 1, {}, endStream)],
    'a priority for an idle stream': [frame(priority, 0, 7, zeros(5)), whole()],
    'two sizes of the table': [ofBlock(Buffer.of(0x20, 0x3e), block)],
    'OPTIONS *': [whole({ ':method': 'OPTIONS', ':path': '*' })],
  },
  'stream: protocol': {
    'no method': [whole({ ':method': [] })],
    'no scheme': [whole({ ':scheme': [] })],
    'no path': [whole({ ':path': [] })],
    'an empty path': [whole({ ':path': '' })],
    'a path that is a URL': [whole({ ':path': 'http://a/' })],
    'a space in the path': [whole({ ':path': '/ HTTP/1.1' })],
    'a space in the method': [whole({ ':method': 'GET /' })],
    'POST *': [whole({ ':path': '*' })],
    'two paths': [whole({ ':path': ['/', '/a'] })],
    'a status': [whole({ ':status': 200 })],
    'an unknown pseudo-header': [whole({ ':x': 'y' })],
    'a late pseudo-header': [ofBlock(encodeHeaders({ a: 'b' }), block)],
    'a name in upper case': [ofBlock(block, Buffer.from('\0\x01A\x01b'))],
    connection: [whole({ connection: 'close' })],
    'transfer-encoding': [whole({ 'transfer-encoding': 'chunked' })],
    'te: gzip': [whole({ te: 'gzip' })],
    'a length that is no number': [whole({ 'content-length': '-0' })],
    'two lengths': [whole({ 'content-length': ['0', '0'] })],
    'a missing body': [whole({ 'content-length': 3 })],
    'a short body': [announcing, frame(data, endStream, 1, 'ab')],
    'a short body before trailers': [announcing, ofBlock(encodeHeaders({ a: 'b' }))],
    'a long body': [announcing, frame(data, 0, 1, 'abcd')],
    'a pseudo-header in trailers': [request(1), ofBlock(encodeHeaders({ ':path': '/' }))],
    'trailers that are not the end': [request(1), frame(headers, endHeaders, 1, encodeHeaders({ a: 'b' }))],
  },
  'stream: streamClosed': {
    'data after the end': [whole({ ':path': '/wait' }), frame(data, 0, 1, 'a')],
    'headers after the end': [whole({ ':path': '/wait' }), whole()],
  },
  'connection: protocol': {
    'an even stream': [request(2)],
    'headers of no stream': [request(0)],
    'data of no stream': [frame(data, 0, 0, 'a')],
    'data of an idle stream': [frame(data, 0, 1, 'a')],
    'a reset of no stream': [numberFrame(reset, 0, 8)],
    'a reset of an idle stream': [numberFrame(reset, 1, 8)],
    'a window of an idle stream': [numberFrame(windowUpdate, 1, 8)],
    'a window opened by nothing': [numberFrame(windowUpdate, 0, 0)],
    'settings of a stream': [frame(frameType.settings, 0, 1)],
    'a ping of a stream': [frame(ping, 0, 1, zeros(8))],
    'a farewell of a stream': [frame(goAway, 0, 1, zeros(8))],
    'a promise': [request(1), frame(pushPromise, endHeaders, 1, Buffer.concat([Buffer.of(0, 0, 0, 2), block]))],
    'nothing to continue': [request(1), frame(continuation, endHeaders, 1)],
    'an interrupted block': [begun, frame(0x77, 0, 1)],
    'a block continued elsewhere': [begun, frame(continuation, endHeaders, 3)],
    'too much padding': [request(1), frame(data, padded, 1, '\x02a')],
    'push neither on nor off': [settings({ enablePush: 2 })],
    'too small a frame size': [settings({ maxFrameSize: 16_383 })],
    'too large a frame size': [settings({ maxFrameSize: 2 ** 24 })],
  },
  'connection: frameSize': {
    'a long frame': [request(1), frame(data, 0, 1, zeros(16_385))],
    'a short ping': [frame(ping, 0, 0, zeros(7))],
    'a short reset': [request(1), frame(reset, 0, 1, zeros(3))],
    'a short priority': [frame(priority, 0, 1, zeros(4))],
    'a short farewell': [frame(goAway, 0, 0, zeros(7))],
    'a short window': [frame(windowUpdate, 0, 0, zeros(3))],
    'half a setting': [frame(frameType.settings, 0, 0, zeros(3))],
    'settings in an acknowledgement': [frame(frameType.settings, frameFlag.ack, 0, zeros(6))],
  },
  'connection: flowControl': {
    'too wide a connection': [numberFrame(windowUpdate, 0, largestWindow)],
    'too wide a stream': [request(1), numberFrame(windowUpdate, 1, largestWindow)],
    'too wide a setting': [settings({ initialWindowSize: 2 ** 31 })],
  },
  'connection: compression': {
    'field 0': [ofBlock(block, Buffer.of(0x80))],
    'a field beyond the table': [ofBlock(block, Buffer.of(0xbe))],
    'half a field': [ofBlock(block.subarray(0, -1))],
    'a late size of the table': [ofBlock(block, Buffer.of(0x20))],
  },
};

for (const [expected, named] of Object.entries(cases)) {
  t.test(expected, async (t) => {
    for (const [name, frames] of Object.entries(named)) {
      t.equal(await outcome(ours, frames), expected, name);
      // Node puts codes of its own in the place of nghttp2's.
      t.equal((await outcome(nghttp2, frames)) === 'answered', expected === 'answered', `nghttp2: ${name}`);
    }
  });
}

t.test('fields that would be something else in HTTP/1.1, which Node leaves out, are refused as by Go', async (t) => {
  const all: OutgoingHeaders[] = [{ a: 'b\r\nc: d' }, { a: 'b\n' }, { a: '\0' }, { 'a: b': 'c' }, { '': 'a' }];
  for (const fields of all) t.equal(await outcome(ours, [whole(fields)]), 'stream: protocol', JSON.stringify(fields));
});
