import { ReceivedBytes } from '../http2/received-bytes.ts';
import { GrpcError, grpcStatus } from './status.ts';

const headerBytes = 5;

/** A message behind gRPC's five-byte header: not compressed, and how long. */
export function frame(message: Uint8Array): Buffer {
  const framed = Buffer.allocUnsafe(headerBytes + message.length);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  framed.set(message, headerBytes);
  return framed;
}

/** Cuts a stream of bytes into messages. */
export class Unframer {
  readonly #maxBytes: number;
  readonly #onMessage: (message: Buffer) => void;
  /** A message that is not whole yet, and how many bytes are needed to go on. */
  readonly #kept = new ReceivedBytes();
  #needed = headerBytes;

  constructor(maxBytes: number, onMessage: (message: Buffer) => void) {
    this.#maxBytes = maxBytes;
    this.#onMessage = onMessage;
  }

  /** Throws GrpcError for a message that is too large or compressed. */
  push(chunk: Buffer): void {
    this.#kept.add(chunk);
    if (this.#kept.length < this.#needed) return;
    let bytes = this.#kept.take();
    this.#needed = headerBytes;
    while (bytes.length >= headerBytes) {
      if (bytes[0] !== 0) throw new GrpcError(grpcStatus.unimplemented, 'compressed messages are not supported');
      const length = bytes.readUInt32BE(1);
      if (length > this.#maxBytes) {
        const text = `grpc: received message larger than max (${length} vs. ${this.#maxBytes})`;
        throw new GrpcError(grpcStatus.resourceExhausted, text);
      }
      const end = headerBytes + length;
      if (bytes.length < end) {
        this.#needed = end;
        break;
      }
      this.#onMessage(bytes.subarray(headerBytes, end));
      bytes = bytes.subarray(end);
    }
    if (bytes.length > 0) this.#kept.add(bytes);
  }

  /** Whether the stream may end here. */
  get atBoundary(): boolean {
    return this.#kept.length === 0;
  }
}
