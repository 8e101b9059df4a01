import { Http2Connection } from '../../../../daemon/transport/http2/connection.ts';
import { errorCode, frameFlag, frameType, Http2Error } from '../../../../daemon/transport/http2/frames.ts';
import { encodeHeaders } from '../../../../daemon/transport/http2/hpack.ts';
import { ignoring } from '../../../../daemon/transport/http2/stream.ts';
import {
  frame,
  greeting,
  numberFrame,
  ping,
  request,
  settings,
} from '../../../../daemon/transport/http2/testing/frames.ts';
import { chunked, chunksOf, SilentSocket } from '../inputs.ts';

// Otherwise every closed connection would be kept by its timer until the fuzzer ends.
globalThis.setTimeout = (() => ({ unref() {} })) as never;

const answer = encodeHeaders({ ':status': 200 });
const body = frame(frameType.data, frameFlag.endStream, 1, 'hello');

export const seeds = [
  chunked(0, request(1, { 'content-length': 5 }), body, ping),
  chunked(3, request(1), numberFrame(frameType.windowUpdate, 1, 9), settings({ initialWindowSize: 1 }), request(3)),
  chunked(0, frame(frameType.headers, frameFlag.endHeaders, 1, answer), body),
];

export function fuzz(data: Buffer): void {
  for (const side of ['server', 'client'] as const) {
    const socket = new SilentSocket();
    let failure: Error | undefined;
    const connection = new Http2Connection(socket as never, {
      side,
      streamWindow: 100,
      connectionWindow: 70_000,
      maxStreams: 4,
      defer() {},
      onStream: (stream) => ({
        ...ignoring,
        onEnd() {
          stream.headers(answer);
          stream.write(Buffer.alloc(20));
          stream.end();
        },
      }),
      onClose: (error) => (failure = error),
    });
    if (side === 'client') connection.request(answer, ignoring);
    for (const chunk of [side === 'server' ? greeting : settings({}), ...chunksOf(data)]) socket.emit('data', chunk);
    // The connection reports an exception that it did not expect as an internal error.
    if (failure instanceof Http2Error && failure.code === errorCode.internal) throw failure;
  }
}
