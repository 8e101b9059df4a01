import type { Socket } from 'node:net';
import { cacheBytes } from '../../lib/bounded-cache.ts';
import { frameFlag, frameHeaderBytes, frameType, maxFrameBytes } from './frames.ts';

const smallestBuffer = 2048;
const largestKeptBuffer = 512 * 1024;
/** How many bytes of spare buffers of one size are kept. A write to every node borrows hundreds in one turn. */
const keptBytes = (size: number): number => Math.min(Math.max(16 * size, 4 * 2 ** 20), cacheBytes.medium);
/** Bytes that may wait for the socket before data has to wait in its streams. */
const maxGatheredBytes = largestKeptBuffer - 2 * maxFrameBytes;
const nothing = Buffer.alloc(0);
/** HPACK: the table of what this side sends has the size 0. */
const noHeaderTable = Buffer.of(0x20);

/** Buffers that sockets are done with, by size. An idle connection holds none, and a busy one makes no garbage. */
const spare = new Map<number, Buffer[]>();
for (let size = smallestBuffer; size <= largestKeptBuffer; size *= 4) spare.set(size, []);

function borrow(bytes: number): Buffer {
  let size = smallestBuffer;
  while (size < bytes) size *= 4;
  return spare.get(size)?.pop() ?? Buffer.allocUnsafeSlow(size);
}

function giveBack(buffer: Buffer): void {
  const same = spare.get(buffer.length);
  if (same !== undefined && same.length * buffer.length < keptBytes(buffer.length)) same.push(buffer);
}

/**
 * The frames that a connection writes in one turn of the event loop, gathered in order and handed to the socket in one
 * piece: one system call for the answers to many calls. Payloads are copied at once.
 */
export class FrameWriter {
  readonly #socket: Socket;
  readonly #defer: (flush: () => void) => void;
  readonly #onWritten: () => void;
  #buffer: Buffer = nothing;
  #length = 0;
  #scheduled = false;
  /** The other side has limited the table of headers, and waits to hear that this side keeps to it (RFC 7541, 4.2). */
  owesTableSize = false;

  /** `onWritten`: the system has taken a chunk, so more may be written. */
  constructor(socket: Socket, defer: (flush: () => void) => void, onWritten: () => void) {
    this.#defer = defer;
    this.#socket = socket;
    this.#onWritten = onWritten;
  }

  /** Bytes that the socket has not been given yet. */
  get gathered(): number {
    return this.#length;
  }

  get congested(): boolean {
    return this.#length > maxGatheredBytes;
  }

  write(type: number, flags: number, stream: number, payload: Uint8Array = nothing): void {
    const { length } = payload;
    const at = this.#reserve(frameHeaderBytes + length);
    const buffer = this.#buffer;
    buffer[at] = length >>> 16;
    buffer[at + 1] = length >>> 8;
    buffer[at + 2] = length;
    buffer[at + 3] = type;
    buffer[at + 4] = flags;
    buffer.writeInt32BE(stream, at + 5);
    buffer.set(payload, at + frameHeaderBytes);
  }

  /** A frame whose payload is one number. */
  number(type: number, stream: number, value: number): void {
    const payload = Buffer.allocUnsafe(4);
    payload.writeUInt32BE(value);
    this.write(type, 0, stream, payload);
  }

  /** A header block, in as many frames as it needs. */
  headers(stream: number, block: Uint8Array, ends: boolean): void {
    let rest = this.owesTableSize ? Buffer.concat([noHeaderTable, block]) : block;
    this.owesTableSize = false;
    let type: number = frameType.headers;
    let flags = ends ? frameFlag.endStream : 0;
    for (; rest.length > maxFrameBytes; rest = rest.subarray(maxFrameBytes)) {
      this.write(type, flags, stream, rest.subarray(0, maxFrameBytes));
      type = frameType.continuation;
      flags = 0;
    }
    this.write(type, flags | frameFlag.endHeaders, stream, rest);
  }

  raw(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length);
    this.#buffer.set(bytes, at);
  }

  /** Hands over what is gathered, unless the socket is busy with the chunk before: then that is done when it is through. */
  flush(): void {
    if (this.#socket.writableLength === 0) this.#handOver();
  }

  /** Writes the gathered frames and ends the socket. `done` is called when the system has taken them. */
  end(done: () => void): void {
    this.#handOver();
    this.#socket.end(done);
  }

  /** Reserves space in the buffer, and returns its offset. */
  #reserve(bytes: number): number {
    if (!this.#scheduled) {
      this.#scheduled = true;
      this.#defer(() => {
        this.#scheduled = false;
        this.flush();
      });
    }
    const at = this.#length;
    this.#length += bytes;
    if (this.#length > this.#buffer.length) {
      const larger = borrow(this.#length);
      if (at > 0) {
        this.#buffer.copy(larger, 0, 0, at);
        giveBack(this.#buffer);
      }
      this.#buffer = larger;
    }
    return at;
  }

  #handOver(): void {
    if (this.#length === 0) return;
    const buffer = this.#buffer;
    const chunk = buffer.subarray(0, this.#length);
    this.#buffer = nothing;
    this.#length = 0;
    if (!this.#socket.writable) return;
    this.#socket.write(chunk, (error) => {
      // The connection hears of it from the socket, which may still hold the buffer.
      if (error || this.#socket.destroyed) return;
      giveBack(buffer);
      if (!this.#scheduled) this.flush();
      this.#onWritten();
    });
  }
}
