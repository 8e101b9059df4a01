import { deepStrictEqual } from 'node:assert';
import { SpdyConnection } from '../../../../daemon/transport/spdy/connection.ts';
import { chunked, chunksOf, SilentSocket } from '../inputs.ts';

const [reply, data, ping] = ['800300020000000400000001', '00000001010000026869', '800300060000000400000002'];
export const seeds = [chunked(3, Buffer.from(reply + data + ping, 'hex'))];

function read(chunks: Buffer[]): string[] {
  const socket = new SilentSocket();
  const connection = new SpdyConnection(socket as never, Buffer.alloc(0));
  const seen: string[] = [];
  for (const streamType of ['stdout', 'error'])
    connection.open(
      { streamType },
      { onData: (bytes) => seen.push(`${streamType} ${bytes.toString('hex')}`), onEnd: () => seen.push(streamType) },
    );
  for (const chunk of chunks) socket.emit('data', chunk);
  return seen;
}

/** How the bytes were cut changes nothing. */
export const fuzz = (input: Buffer): void => deepStrictEqual(read(chunksOf(input)), read([input.subarray(1)]));
