// The gzip stream of a watch that begins with all objects. A compressor holds 256 KiB, and a watch lasts for up to an
// hour, so none is kept: each write is made into deflate blocks of its own, which refer to nothing before them.
import { constants, crc32, deflateRawSync } from 'node:zlib';
import type { ResponseStream } from './exchange.ts';

const gzipHeader = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff]);
const longestBlock = 0xffff;

function storedBlockHeader(length: number, isLast = false): Buffer {
  return Buffer.from([isLast ? 1 : 0, length, length >>> 8, ~length, ~length >>> 8]);
}

/** Go's decompressor hands on what it has read only at an empty block, or when its window is full. */
const flushMarker = storedBlockHeader(0);

function storedBlocks(bytes: Buffer): Buffer {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += longestBlock) {
    const block = bytes.subarray(at, at + longestBlock);
    parts.push(storedBlockHeader(block.length), block);
  }
  return Buffer.concat([...parts, flushMarker]);
}

export class WatchGzip implements ResponseStream {
  readonly #stream: ResponseStream;
  #compresses = true;
  #checksum = 0;
  #length = 0;

  constructor(stream: ResponseStream) {
    this.#stream = stream;
    stream.write(gzipHeader);
  }

  /** Later writes are only framed. A change goes to many watchers, and would be compressed again for each of them. */
  stopCompressing(): void {
    this.#compresses = false;
  }

  write(chunk: Buffer | string): boolean {
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
    this.#checksum = crc32(bytes, this.#checksum);
    this.#length = (this.#length + bytes.length) % 2 ** 32;
    return this.#stream.write(
      this.#compresses ? deflateRawSync(bytes, { level: 1, finishFlush: constants.Z_SYNC_FLUSH }) : storedBlocks(bytes),
    );
  }

  end(): void {
    const trailer = Buffer.alloc(8);
    trailer.writeUInt32LE(this.#checksum, 0);
    trailer.writeUInt32LE(this.#length, 4);
    this.#stream.write(Buffer.concat([storedBlockHeader(0, true), trailer]));
    this.#stream.end();
  }

  drained(): Promise<void> {
    return this.#stream.drained();
  }

  get backlog(): number {
    return this.#stream.backlog;
  }
}
