// For streams of hundreds of megabytes. V8 collects the whole heap for every 64 MiB of new buffers, unless they are freed first.
//
// Node 26 delivers TLS data as views of larger buffers, which cannot be freed here. A bulk stream
// then leaves about 64 MiB of garbage between collections.
import { finished, type Readable, Transform, type Writable } from 'node:stream';

const coalescedBytes = 512 * 1024;
const coalescedChunks = new WeakSet<Buffer>();

/** Frees a chunk that nothing else uses, which leaves it empty. A view of a larger buffer stays. */
export function freeChunk(chunk: Buffer): void {
  const memory: ArrayBufferLike & { transfer?(length: number): unknown } = chunk.buffer;
  // Shared memory cannot be transferred.
  if (chunk.length > 0 && chunk.length === memory.byteLength) memory.transfer?.(0);
}

/** For the last reader of a chunk: frees it if `coalesce` made it. */
export function freeCoalesced(chunk: Buffer): void {
  if (coalescedChunks.delete(chunk)) freeChunk(chunk);
}

/**
 * Joins the chunks that arrive in one turn of the event loop: TLS delivers 16 KiB at a time, and each would cost a write.
 * Frees its input, of which it must be the only reader.
 */
export function coalesce(): Transform {
  let parts: Buffer[] = [];
  let bytes = 0;
  let endOfTurn: NodeJS.Immediate | undefined;
  const pushParts = (): void => {
    clearImmediate(endOfTurn);
    endOfTurn = undefined;
    if (bytes === 0) return;
    const chunk = Buffer.concat(parts, bytes);
    for (const part of parts) freeChunk(part);
    parts = [];
    bytes = 0;
    coalescedChunks.add(chunk);
    stream.push(chunk);
  };
  const stream = new Transform({
    // As objects, the chunks are not joined a second time when they are read.
    readableObjectMode: true,
    readableHighWaterMark: 1,
    transform(part: Buffer, _, done) {
      parts.push(part);
      bytes += part.length;
      // A Transform waits for its reader only after a push from here.
      if (bytes >= coalescedBytes || stream.readableLength > 0) pushParts();
      else endOfTurn ??= setImmediate(pushParts);
      done();
    },
    flush(done) {
      pushParts();
      done();
    },
  });
  return stream;
}

/**
 * As `pipe`, with joined chunks that are freed once written. Resolves when `from` has ended or broken, and all that it gave is
 * written. It does not end `to`, and drops the rest once `to` has closed.
 */
export function relay(from: Readable, to: Writable, onData?: (bytes: number) => void): Promise<void> {
  const chunks = from.pipe(coalesce(), { end: false });
  finished(from, { writable: false }, () => {
    from.unpipe(chunks);
    chunks.end();
  });
  const resume = (): void => void chunks.resume();
  to.on('drain', resume).on('close', resume).on('finish', resume);
  chunks.on('data', (chunk: Buffer) => {
    onData?.(chunk.length);
    if (to.writable && !to.write(chunk, (error) => error ?? freeCoalesced(chunk))) chunks.pause();
  });
  return new Promise((resolve) =>
    chunks.once('end', () => {
      to.off('drain', resume).off('close', resume).off('finish', resume);
      resolve();
    }),
  );
}
