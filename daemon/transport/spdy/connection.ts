import type { Duplex } from 'node:stream';
import { control, dataFrameHead, flagFin, headBytes, synStreamBytes } from './frames.ts';
import { HeaderReader, HeaderWriter, type SpdyHeaders } from './headers.ts';

const version = 3;
const controlBit = 0x80;
/** A frame's length has 24 bits; smaller ones let streams take turns. */
const maxDataBytes = 32 * 1024;
/** Runtimes send frames of 32 KiB. A frame is held whole, and copied for each chunk that adds to it. */
const maxFrameBytes = 1024 * 1024;
const maxBacklogBytes = 256 * 1024;

/** One stream of a connection. */
export interface SpdyStream {
  /** False: the peer is behind; go on after `drained`. */
  write(data: Buffer): boolean;
  /** Sends no more on this stream; the peer may still. */
  end(): void;
}

export interface SpdyStreamListener {
  onData(data: Buffer): void;
  /** The peer sends no more on it, or the connection is gone. */
  onEnd(): void;
}

/** Takes a stream that the client has opened, and returns the listener for it. */
export type SpdyAcceptor = (headers: ReadonlyMap<string, string>, stream: SpdyStream) => SpdyStreamListener;

/** SPDY/3.1, as far as Kubernetes uses it: streams that the client opens, data both ways, half-close. */
export class SpdyConnection {
  readonly #socket: Duplex;
  readonly #listeners = new Map<number, SpdyStreamListener>();
  readonly #headerWriter = new HeaderWriter();
  readonly #headerReader = new HeaderReader();
  readonly #accept: SpdyAcceptor | undefined;
  #nextStream = 1;
  #pending: Buffer = Buffer.alloc(0);

  /** `head`: bytes that came with the upgrade. With `accept`, this is the server's side. */
  constructor(socket: Duplex, head: Buffer, accept?: SpdyAcceptor) {
    this.#accept = accept;
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('close', () => {
      for (const id of [...this.#listeners.keys()]) this.#end(id);
    });
    // Told by `close`.
    socket.on('error', () => socket.destroy());
    if (head.length > 0) this.#receive(head);
  }

  open(headers: SpdyHeaders, listener: SpdyStreamListener): SpdyStream {
    const id = this.#nextStream;
    this.#nextStream += 2;
    this.#listeners.set(id, listener);
    const fixed = Buffer.alloc(synStreamBytes);
    fixed.writeUInt32BE(id, 0);
    this.#control(control.synStream, Buffer.concat([fixed, this.#headerWriter.write(headers)]));
    return this.#stream(id);
  }

  #stream(id: number): SpdyStream {
    let ended = false;
    return {
      write: (data) => {
        let ready = true;
        for (let at = 0; at < data.length && !ended; at += maxDataBytes) {
          ready = this.#data(id, 0, data.subarray(at, at + maxDataBytes));
        }
        return ready;
      },
      end: () => {
        if (!ended) this.#data(id, flagFin, Buffer.alloc(0));
        ended = true;
      },
    };
  }

  /** Takes no more from the peer for now. */
  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    if (this.#socket.isPaused()) this.#socket.resume();
  }

  /** Resolves when what was written has gone out, or never will. */
  drained(): Promise<void> {
    const socket = this.#socket;
    if (!socket.writableNeedDrain || socket.destroyed) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        socket.off('drain', done);
        socket.off('close', done);
        resolve();
      };
      socket.on('drain', done);
      socket.on('close', done);
    });
  }

  close(): void {
    if (this.#socket.destroyed) return;
    this.#control(control.goAway, Buffer.alloc(8));
    // The peer has nothing more to say to a client that is gone.
    this.#socket.end(() => this.#socket.destroy());
  }

  #data(id: number, flags: number, data: Buffer): boolean {
    if (!this.#socket.writable) return true;
    this.#socket.cork();
    this.#socket.write(dataFrameHead(id, flags, data.length));
    const ready = this.#socket.write(data);
    this.#socket.uncork();
    return ready;
  }

  #control(type: number, body: Buffer): void {
    if (!this.#socket.writable) return;
    const head = Buffer.alloc(headBytes);
    head[0] = controlBit;
    head[1] = version;
    head.writeUInt16BE(type, 2);
    head.writeUInt32BE(body.length, 4);
    this.#socket.write(Buffer.concat([head, body]));
  }

  #receive(chunk: Buffer): void {
    let bytes = this.#pending.length === 0 ? chunk : Buffer.concat([this.#pending, chunk]);
    while (bytes.length >= headBytes && !this.#socket.destroyed) {
      const length = bytes.readUInt32BE(4) & 0xffffff;
      if (length > maxFrameBytes) this.#socket.destroy();
      if (length > maxFrameBytes || bytes.length < headBytes + length) break;
      this.#frame(bytes, bytes.subarray(headBytes, headBytes + length));
      bytes = bytes.subarray(headBytes + length);
    }
    this.#pending = bytes;
  }

  #frame(head: Buffer, body: Buffer): void {
    const isFinal = (head[4]! & flagFin) !== 0;
    if ((head[0]! & controlBit) === 0) {
      const id = head.readUInt32BE(0);
      if (body.length > 0) this.#listeners.get(id)?.onData(body);
      if (isFinal) this.#end(id);
      return;
    }
    const type = head.readUInt16BE(2);
    const id = body.length >= 4 ? body.readUInt32BE(0) & 0x7fffffff : 0;
    if (type === control.synStream && this.#accept !== undefined) this.#opened(id, body, this.#accept);
    if (type === control.rstStream || isFinal) this.#end(id);

    // A server's pings have even numbers, and a client's odd ones. Answers must not pile up for a peer that does not read.
    const isPeersPing = type === control.ping && id % 2 === (this.#accept === undefined ? 0 : 1);
    if (isPeersPing && this.#socket.writableLength < maxBacklogBytes)
      this.#control(control.ping, Buffer.from(body.subarray(0, 4)));
  }

  #opened(id: number, body: Buffer, accept: SpdyAcceptor): void {
    let headers: Map<string, string>;
    try {
      headers = this.#headerReader.read(body.subarray(synStreamBytes));
    } catch {
      this.#socket.destroy();
      return;
    }
    this.#control(control.synReply, Buffer.concat([body.subarray(0, 4), this.#headerWriter.write({})]));
    this.#listeners.set(id, accept(headers, this.#stream(id)));
  }

  #end(id: number): void {
    const listener = this.#listeners.get(id);
    this.#listeners.delete(id);
    listener?.onEnd();
  }
}
