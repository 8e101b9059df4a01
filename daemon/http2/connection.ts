import type { Socket } from 'node:net';
import { FrameWriter } from './frame-writer.ts';
import {
  defaultWindow,
  errorCode,
  frameFlag,
  frameHeaderBytes,
  frameType,
  Http2Error,
  largestWindow,
  maxFrameBytes,
  preface,
  setting,
} from './frames.ts';
import { type Headers, HpackDecoder, HpackError } from './hpack.ts';
import { Http2Stream, type StreamHandler } from './stream.ts';

export interface ConnectionOptions {
  readonly side: 'client' | 'server';
  /** Bytes the other side may send on one stream, and on all together, before they are taken. */
  readonly streamWindow: number;
  readonly connectionWindow: number;
  /** Streams the other side may have open. */
  readonly maxStreams: number;
  /** A stream the other side has opened; whoever takes it says who handles it. */
  onStream?(stream: Http2Stream, headers: Headers): StreamHandler;
  /** The connection is over, and all its streams are; `error` when not by agreement. */
  onClose(error: Error | undefined): void;
}

/** Bytes all header blocks of one stream may have together. */
const maxHeaderBytes = 64 * 1024;
/** Pings, settings and calls that the other side may send while it reads nothing: their answers wait here, whatever the windows say (RFC 9113, 10.5). */
const maxUnreadAnswers = 100_000;

/**
 * HTTP/2 (RFC 9113) on a socket, as gRPC needs it: no server push, no priorities. Node's own HTTP/2 makes a stream with events and
 * buffers of its own for every call, which costs more than all else a small request takes.
 */
export class Http2Connection {
  readonly #socket: Socket;
  readonly #options: ConnectionOptions;
  readonly writer: FrameWriter;
  readonly #decoder = new HpackDecoder();
  readonly #streams = new Map<number, Http2Stream>();
  /** Streams with something to say that the windows do not allow yet. */
  #waiting = new Set<Http2Stream>();
  #sendWindow = defaultWindow;
  #receiveWindow: number;
  #peerStreamWindow = defaultWindow;
  #nextStream = 1;
  #lastStream = 0;
  #kept: Buffer | undefined;
  #awaitsPreface: boolean;
  /** A header block that goes on in the next frame. */
  #block: { readonly stream: number; readonly flags: number; readonly parts: Buffer[]; bytes: number } | undefined;
  #pings: (() => void)[] = [];
  #unreadAnswers = 0;
  #closed = false;

  constructor(socket: Socket, options: ConnectionOptions) {
    this.#socket = socket;
    this.#options = options;
    this.writer = new FrameWriter(socket);
    this.#receiveWindow = options.connectionWindow;
    this.#awaitsPreface = options.side === 'server';
    if (options.side === 'client') this.writer.raw(preface);
    const settings: (readonly [number, number])[] = [
      [setting.initialWindowSize, options.streamWindow],
      [setting.maxHeaderListSize, maxHeaderBytes],
      options.side === 'client' ? [setting.enablePush, 0] : [setting.maxConcurrentStreams, options.maxStreams],
    ];
    const payload = Buffer.alloc(settings.length * 6);
    for (const [position, [id, value]] of settings.entries()) {
      payload.writeUInt16BE(id, position * 6);
      payload.writeUInt32BE(value, position * 6 + 2);
    }
    this.writer.write(frameType.settings, 0, 0, payload);
    this.#openWindow(0, options.connectionWindow - defaultWindow);
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('drain', () => {
      this.writer.congested = false;
      this.#unreadAnswers = 0;
      this.#flushWaiting();
    });
    socket.on('error', (error) => this.#over(error));
    socket.on('close', () => this.#over(new Error('the connection is lost')));
    socket.on('end', () => socket.end());
  }

  get closed(): boolean {
    return this.#closed;
  }

  get socket(): Socket {
    return this.#socket;
  }

  /** Opens a stream (of a client) with an encoded header block. */
  request(block: Uint8Array, handler: StreamHandler): Http2Stream {
    const id = this.#nextStream;
    this.#nextStream += 2;
    const stream = new Http2Stream(this, id, this.#peerStreamWindow, this.#options.streamWindow);
    stream.handler = handler;
    if (this.#closed) {
      setImmediate(() => handler.onClose(new Error('the connection is lost')));
      return stream;
    }
    this.#streams.set(id, stream);
    this.writer.write(frameType.headers, frameFlag.endHeaders, id, block);
    return stream;
  }

  /** Calls back when the other side has answered. */
  ping(answered: () => void): void {
    this.#pings.push(answered);
    this.writer.write(frameType.ping, 0, 0, Buffer.alloc(8));
  }

  /** Ends the connection and whatever is open on it. */
  close(code: number = errorCode.none, reason = ''): void {
    if (this.#closed) return;
    const payload = Buffer.alloc(8 + Buffer.byteLength(reason));
    payload.writeUInt32BE(this.#lastStream, 0);
    payload.writeUInt32BE(code, 4);
    payload.write(reason, 8);
    this.writer.write(frameType.goAway, 0, 0, payload);
    this.writer.flush();
    this.#socket.end(() => this.#socket.destroy());
    // Whoever does not read its last words does without.
    setTimeout(() => this.#socket.destroy(), 1000).unref();
    this.#over(code === errorCode.none ? undefined : new Http2Error(code, reason));
  }

  // --- For the streams

  windowFor(stream: Http2Stream): number {
    return this.writer.congested ? 0 : Math.min(stream.sendWindow, this.#sendWindow);
  }

  /** False, and nothing is taken, when the windows are too small. */
  takeWindow(stream: Http2Stream, bytes: number): boolean {
    if (this.windowFor(stream) < bytes) return false;
    stream.sendWindow -= bytes;
    this.#sendWindow -= bytes;
    return true;
  }

  wait(stream: Http2Stream): void {
    this.#waiting.add(stream);
  }

  /** This side has said all it had to say. */
  ended(stream: Http2Stream): void {
    if (stream.remoteEnded) this.#forget(stream, undefined);
    else if (this.#options.side === 'server') {
      // The answer is complete: what the client still has to say is of no use.
      this.reset(stream, errorCode.none);
    }
  }

  reset(stream: Http2Stream, code: number): void {
    if (!this.#streams.has(stream.id)) return;
    const payload = Buffer.alloc(4);
    payload.writeUInt32BE(code);
    this.writer.write(frameType.reset, 0, stream.id, payload);
    this.#forget(stream, code === errorCode.none ? undefined : new Http2Error(code, 'the call was cancelled'));
  }

  /** Lets the other side send again what it has sent. */
  reopen(stream: Http2Stream): void {
    const { streamWindow } = this.#options;
    if (stream.paused || stream.remoteEnded || stream.receiveWindow > streamWindow / 2) return;
    this.#openWindow(stream.id, streamWindow - stream.receiveWindow);
    stream.receiveWindow = streamWindow;
  }

  // ---

  #openWindow(stream: number, increment: number): void {
    const payload = Buffer.allocUnsafe(4);
    payload.writeUInt32BE(increment);
    this.writer.write(frameType.windowUpdate, 0, stream, payload);
  }

  #flushWaiting(): void {
    const waiting = this.#waiting;
    if (waiting.size === 0) return;
    this.#waiting = new Set();
    for (const stream of waiting) stream.flush();
  }

  #forget(stream: Http2Stream, error: Error | undefined): void {
    if (!this.#streams.delete(stream.id)) return;
    this.#waiting.delete(stream);
    stream.localEnded = true;
    stream.handler.onClose(error);
  }

  #over(error: Error | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const stream of [...this.#streams.values()])
      this.#forget(stream, error ?? new Error('the connection is closed'));
    this.#options.onClose(error);
  }

  #receive(chunk: Buffer): void {
    if (this.#closed) return;
    try {
      this.#read(this.#kept === undefined ? chunk : Buffer.concat([this.#kept, chunk]));
    } catch (error) {
      const code =
        error instanceof Http2Error
          ? error.code
          : error instanceof HpackError
            ? errorCode.compression
            : errorCode.internal;
      this.close(code, error instanceof Error ? error.message : String(error));
    }
  }

  #read(bytes: Buffer): void {
    let at = 0;
    if (this.#awaitsPreface) {
      if (bytes.length < preface.length) {
        this.#kept = bytes;
        return;
      }
      if (!bytes.subarray(0, preface.length).equals(preface)) {
        throw new Http2Error(errorCode.protocol, 'this is not HTTP/2');
      }
      this.#awaitsPreface = false;
      at = preface.length;
    }
    while (bytes.length - at >= frameHeaderBytes && !this.#closed) {
      const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
      if (length > maxFrameBytes) throw new Http2Error(errorCode.frameSize, `a frame of ${length} bytes`);
      const end = at + frameHeaderBytes + length;
      if (end > bytes.length) break;
      const stream = bytes.readUInt32BE(at + 5) & 0x7fff_ffff;
      this.#take(bytes[at + 3]!, bytes[at + 4]!, stream, bytes, at + frameHeaderBytes, end);
      at = end;
    }
    this.#kept = at === bytes.length ? undefined : bytes.subarray(at);
  }

  #take(type: number, flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    if (this.#block !== undefined && (type !== frameType.continuation || id !== this.#block.stream)) {
      throw new Http2Error(errorCode.protocol, 'a header block is interrupted');
    }
    const isAnswered =
      type === frameType.ping ||
      type === frameType.settings ||
      (type === frameType.headers && this.#options.side === 'server');
    if (isAnswered && this.writer.congested && ++this.#unreadAnswers > maxUnreadAnswers) {
      throw new Http2Error(errorCode.enhanceYourCalm, 'too many answers are not read');
    }
    switch (type) {
      case frameType.data:
        this.#data(flags, id, bytes, start, end);
        return;
      case frameType.headers: {
        const [from, to] = unpadded(flags, bytes, start, end);
        // Priorities are advice that we do not take.
        const skipped = (flags & frameFlag.priority) === 0 ? 0 : 5;
        if (to - from < skipped) throw new Http2Error(errorCode.frameSize, 'a frame is too short');
        this.#headers(id, flags, bytes.subarray(from + skipped, to));
        return;
      }
      case frameType.continuation:
        if (this.#block === undefined) throw new Http2Error(errorCode.protocol, 'there is nothing to continue');
        this.#headers(
          id,
          (this.#block.flags & ~frameFlag.endHeaders) | (flags & frameFlag.endHeaders),
          bytes.subarray(start, end),
        );
        return;
      case frameType.windowUpdate:
        this.#windowUpdate(id, bytes, start, end);
        return;
      case frameType.reset: {
        expectLength(end - start, 4);
        const stream = this.#streams.get(id);
        const code = bytes.readUInt32BE(start);
        if (stream !== undefined) this.#forget(stream, new Http2Error(code, 'the other side has ended the call'));
        return;
      }
      case frameType.settings:
        this.#settings(flags, bytes, start, end);
        return;
      case frameType.ping:
        expectLength(end - start, 8);
        if ((flags & frameFlag.ack) !== 0) this.#pings.shift()?.();
        else this.writer.write(frameType.ping, frameFlag.ack, 0, bytes.subarray(start, end));
        return;
      case frameType.goAway:
        // What is under way would be finished; our streams are asked for again by whoever needs them.
        this.close();
        return;
      case frameType.pushPromise:
        throw new Http2Error(errorCode.protocol, 'nothing may be pushed');
      default:
        // Priorities, and what is not known.
        return;
    }
  }

  #data(flags: number, id: number, bytes: Buffer, start: number, end: number): void {
    const length = end - start;
    const { connectionWindow } = this.#options;
    this.#receiveWindow -= length;
    if (this.#receiveWindow < 0) throw new Http2Error(errorCode.flowControl, 'more data than the window allows');
    if (this.#receiveWindow < connectionWindow / 2) {
      this.#openWindow(0, connectionWindow - this.#receiveWindow);
      this.#receiveWindow = connectionWindow;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.remoteEnded) {
      if (id === 0 || this.#isIdle(id)) throw new Http2Error(errorCode.protocol, 'data for no stream');
      return;
    }
    stream.receiveWindow -= length;
    if (stream.receiveWindow < 0) throw new Http2Error(errorCode.flowControl, 'more data than the window allows');
    const [from, to] = unpadded(flags, bytes, start, end);
    if (to > from) stream.handler.onData(bytes.subarray(from, to));
    if ((flags & frameFlag.endStream) !== 0) this.#remoteEnd(stream);
    else this.reopen(stream);
  }

  #isIdle(id: number): boolean {
    return this.#options.side === 'server' ? id > this.#lastStream : id >= this.#nextStream;
  }

  #remoteEnd(stream: Http2Stream): void {
    stream.remoteEnded = true;
    stream.handler.onEnd();
    if (stream.localEnded) this.#forget(stream, undefined);
  }

  #headers(id: number, flags: number, part: Buffer): void {
    let whole = part;
    if (this.#block !== undefined || (flags & frameFlag.endHeaders) === 0) {
      this.#block ??= { stream: id, flags, parts: [], bytes: 0 };
      this.#block.parts.push(part);
      this.#block.bytes += part.length + 1;
      if (this.#block.bytes > maxHeaderBytes) throw new Http2Error(errorCode.enhanceYourCalm, 'too many headers');
      if ((flags & frameFlag.endHeaders) === 0) return;
      whole = Buffer.concat(this.#block.parts);
      this.#block = undefined;
    }
    // Read in any case: what follows depends on it.
    const headers = this.#decoder.decode(whole);
    const ends = (flags & frameFlag.endStream) !== 0;
    const known = this.#streams.get(id);
    if (known !== undefined) {
      known.handler.onHeaders(headers);
      if (ends) this.#remoteEnd(known);
      return;
    }
    const { side, maxStreams, onStream, streamWindow } = this.#options;
    if (side === 'client') return;
    // Trailers of a call that is over may still come.
    if (id <= this.#lastStream) return;
    if (id % 2 === 0) throw new Http2Error(errorCode.protocol, 'a client opens odd streams');
    this.#lastStream = id;
    const stream = new Http2Stream(this, id, this.#peerStreamWindow, streamWindow);
    this.#streams.set(id, stream);
    if (this.#streams.size > maxStreams || onStream === undefined) {
      this.reset(stream, errorCode.refusedStream);
      return;
    }
    stream.handler = onStream(stream, headers);
    if (ends) this.#remoteEnd(stream);
  }

  #windowUpdate(id: number, bytes: Buffer, start: number, end: number): void {
    expectLength(end - start, 4);
    const increment = bytes.readUInt32BE(start) & 0x7fff_ffff;
    if (increment === 0) throw new Http2Error(errorCode.protocol, 'a window is opened by nothing');
    if (id === 0) {
      this.#sendWindow += increment;
      if (this.#sendWindow > largestWindow) throw new Http2Error(errorCode.flowControl, 'a window is too large');
      this.#flushWaiting();
      return;
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.sendWindow += increment;
    if (stream.sendWindow > largestWindow) throw new Http2Error(errorCode.flowControl, 'a window is too large');
    if (this.#waiting.delete(stream)) stream.flush();
  }

  #settings(flags: number, bytes: Buffer, start: number, end: number): void {
    if ((flags & frameFlag.ack) !== 0) return;
    if ((end - start) % 6 !== 0) throw new Http2Error(errorCode.frameSize, 'settings are cut off');
    for (let at = start; at < end; at += 6) {
      if (bytes.readUInt16BE(at) !== setting.initialWindowSize) continue;
      const size = bytes.readUInt32BE(at + 2);
      if (size > largestWindow) throw new Http2Error(errorCode.flowControl, 'a window is too large');
      const change = size - this.#peerStreamWindow;
      this.#peerStreamWindow = size;
      for (const stream of this.#streams.values()) stream.sendWindow += change;
    }
    this.writer.write(frameType.settings, frameFlag.ack, 0, Buffer.alloc(0));
    this.#flushWaiting();
  }
}

function expectLength(length: number, wanted: number): void {
  if (length !== wanted) throw new Http2Error(errorCode.frameSize, `a frame of ${length} bytes instead of ${wanted}`);
}

/** Where the payload lies without its padding. */
function unpadded(flags: number, bytes: Buffer, start: number, end: number): [from: number, to: number] {
  if ((flags & frameFlag.padded) === 0) return [start, end];
  const from = start + 1;
  const to = end - (bytes[start] ?? 0);
  if (from > to) throw new Http2Error(errorCode.protocol, 'a frame is all padding');
  return [from, to];
}
