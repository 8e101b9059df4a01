import { deepStrictEqual } from 'node:assert';
import { frame, Unframer } from '../../../../daemon/transport/grpc/framing.ts';
import { GrpcError } from '../../../../daemon/transport/grpc/status.ts';
import { chunked, chunksOf, refusing } from '../inputs.ts';

export const seeds = [chunked(2, frame(Buffer.from('one')), frame(Buffer.alloc(0)), frame(Buffer.from('three')))];

function read(chunks: Buffer[]) {
  const messages: Buffer[] = [];
  const unframer = new Unframer(100, (message) => messages.push(message));
  const atBoundary = refusing([GrpcError], () => {
    for (const chunk of chunks) unframer.push(chunk);
    return unframer.atBoundary;
  });
  return { messages, atBoundary };
}

/** How the bytes were cut changes nothing. */
export const fuzz = (data: Buffer): void => deepStrictEqual(read(chunksOf(data)), read([data.subarray(1)]));
