import { connect, type Socket } from 'node:net';
import { HpackDecoder } from '../../../daemon/transport/http2/hpack.ts';

// The client side of HTTP/2 as far as gRPC calls to a server that is known to behave need it, on a bare socket: a call costs
// the load generator a few microseconds, so that what is measured on a shared machine is the server.

const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const frameHeader = 9;
const frameType = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, goAway: 7, windowUpdate: 8 } as const;
const flag = { ack: 1, endStream: 1, endHeaders: 4, padded: 8 } as const;
const setting = { headerTableSize: 1, initialWindowSize: 4 } as const;
const largestWindow = 2 ** 31 - 1;
/** Bytes received after which the connection's window is opened again. */
const windowStep = 2 ** 28;

/** Names and values that HPACK's static table has, or that are sent as they are; kept in no table. */
function requestHeaders(authority: string, path: string): Buffer {
  const text = (value: string) => Buffer.concat([Buffer.of(value.length), Buffer.from(value)]);
  return Buffer.concat([
    Buffer.of(0x83, 0x86, 0x04),
    text(path),
    Buffer.of(0x01),
    text(authority),
    Buffer.of(0x0f, 0x10),
    text('application/grpc'),
    Buffer.of(0x00),
    text('te'),
    text('trailers'),
  ]);
}

function writeFrameHeader(
  target: Buffer,
  at: number,
  length: number,
  type: number,
  flags: number,
  stream: number,
): void {
  target.writeUIntBE(length, at, 3);
  target[at + 3] = type;
  target[at + 4] = flags;
  target.writeUInt32BE(stream, at + 5);
}

function frameOf(type: number, flags: number, stream: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(frameHeader + payload.length);
  writeFrameHeader(bytes, 0, payload.length, type, flags, stream);
  bytes.set(payload, frameHeader);
  return bytes;
}

function windowUpdate(increment: number): Buffer {
  const payload = Buffer.allocUnsafe(4);
  payload.writeUInt32BE(increment);
  return frameOf(frameType.windowUpdate, 0, 0, payload);
}

export interface StreamHandler {
  /** One whole message; a view of what was received. */
  onMessage(message: Buffer): void;
  /** `failure`: why there was no message. */
  onEnd(failure?: string): void;
}

interface Stream {
  readonly handler: StreamHandler;
  /** What has come of a message that is not whole yet, and how much of it that is. */
  parts: Buffer[];
  bytes: number;
  answered: boolean;
}

export class GrpcConnection {
  readonly #socket: Socket;
  readonly #authority: string;
  readonly #headers = new Map<string, Buffer>();
  readonly #streams = new Map<number, Stream>();
  #nextStream = 1;
  #received = 0;
  #kept: Buffer | undefined;
  #out: Buffer[] = [];

  constructor(address: string) {
    const [host, port] = address.split(':') as [string, string];
    this.#authority = address;
    this.#socket = connect({ host, port: Number(port), noDelay: true });
    const settings = Buffer.alloc(12);
    settings.writeUInt16BE(setting.headerTableSize, 0);
    settings.writeUInt16BE(setting.initialWindowSize, 6);
    settings.writeUInt32BE(largestWindow, 8);
    this.#write(preface, frameOf(frameType.settings, 0, 0, settings), windowUpdate(largestWindow - 65_535));
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    this.#socket.on('error', () => {
      // Every call ends with the connection.
    });
    this.#socket.on('close', () => {
      for (const { handler } of this.#streams.values()) handler.onEnd('the connection is lost');
      this.#streams.clear();
    });
  }

  /**
   * Begins a call with its first (or only) message. The messages of a load generator are few and small: they always fit the
   * server's window, which is not kept count of.
   */
  open(path: string, message: Uint8Array, last: boolean, handler: StreamHandler): void {
    const stream = this.#nextStream;
    this.#nextStream += 2;
    this.#streams.set(stream, { handler, parts: [], bytes: 0, answered: false });
    const headers = this.#headers.getOrInsertComputed(path, () => requestHeaders(this.#authority, path));
    const bytes = Buffer.allocUnsafe(frameHeader * 2 + headers.length + 5 + message.length);
    writeFrameHeader(bytes, 0, headers.length, frameType.headers, flag.endHeaders, stream);
    bytes.set(headers, frameHeader);
    const at = frameHeader + headers.length;
    writeFrameHeader(bytes, at, 5 + message.length, frameType.data, last ? flag.endStream : 0, stream);
    bytes[at + frameHeader] = 0;
    bytes.writeUInt32BE(message.length, at + frameHeader + 1);
    bytes.set(message, at + frameHeader + 5);
    this.#write(bytes);
  }

  close(): void {
    this.#socket.destroy();
  }

  /** All that is written in one turn of the event loop goes out together. */
  #write(...parts: Buffer[]): void {
    if (this.#out.length === 0) {
      setImmediate(() => {
        const out = this.#out;
        this.#out = [];
        this.#socket.write(out.length === 1 ? out[0]! : Buffer.concat(out));
      });
    }
    this.#out.push(...parts);
  }

  #receive(chunk: Buffer): void {
    this.#received += chunk.length;
    if (this.#received >= windowStep) {
      this.#write(windowUpdate(this.#received));
      this.#received = 0;
    }
    const bytes = this.#kept === undefined ? chunk : Buffer.concat([this.#kept, chunk]);
    let at = 0;
    while (bytes.length - at >= frameHeader) {
      const end = at + frameHeader + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      this.#take(bytes[at + 3]!, bytes[at + 4]!, bytes.readUInt32BE(at + 5), bytes.subarray(at + frameHeader, end));
      at = end;
    }
    this.#kept = at === bytes.length ? undefined : bytes.subarray(at);
  }

  #take(type: number, flags: number, id: number, payload: Buffer): void {
    const stream = this.#streams.get(id);
    if (type === frameType.data && stream !== undefined) this.#data(stream, payload);
    else if (type === frameType.settings && (flags & flag.ack) === 0) {
      this.#write(frameOf(frameType.settings, flag.ack, 0, Buffer.alloc(0)));
    } else if (type === frameType.ping && (flags & flag.ack) === 0) {
      this.#write(frameOf(frameType.ping, flag.ack, 0, payload));
    } else if (type === frameType.goAway) this.#socket.destroy();
    const ends = (type === frameType.data || type === frameType.headers) && (flags & flag.endStream) !== 0;
    if ((!ends && type !== frameType.reset) || !this.#streams.delete(id)) return;
    // No table is kept, so each block can be read by itself: only those that say what went wrong are.
    const refused = type === frameType.headers && !stream!.answered;
    stream!.handler.onEnd(refused ? new HpackDecoder().decode(payload)?.['grpc-message'] : undefined);
  }

  #data(stream: Stream, payload: Buffer): void {
    stream.answered = true;
    stream.parts.push(payload);
    stream.bytes += payload.length;
    const [first] = stream.parts as [Buffer];
    // A long message is put together once, when all of it is there.
    if (first.length >= 5 && stream.bytes < 5 + first.readUInt32BE(1)) return;
    let bytes = stream.parts.length === 1 ? first : Buffer.concat(stream.parts);
    while (bytes.length >= 5) {
      const end = 5 + bytes.readUInt32BE(1);
      if (bytes.length < end) break;
      stream.handler.onMessage(bytes.subarray(5, end));
      bytes = bytes.subarray(end);
    }
    stream.parts = bytes.length === 0 ? [] : [bytes];
    stream.bytes = bytes.length;
  }
}
