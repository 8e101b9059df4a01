import type { Http2Connection } from './connection.ts';
import { frameFlag, maxFrameBytes } from './frames.ts';
import type { Headers } from './headers.ts';

/** The callbacks for headers and data from a stream's peer. */
export interface StreamHandler {
  /** A response's headers, or the trailers of either side. */
  onHeaders(headers: Headers): void;
  /** A view of what was received; it stays as it is. */
  onData(bytes: Buffer): void;
  /** The other side sends no more. */
  onEnd(): void;
  /** More may be written, after `write` has said no. */
  onDrain(): void;
  /** The client has sent GOAWAY, and waits for this stream to end. */
  onGoAway?(): void;
  /** The stream is over; `error` when it did not end by both sides saying so. */
  onClose(error: Error | undefined): void;
}

/** Handles what else comes on a stream that is answered already. */
export const ignoring: StreamHandler = { onHeaders() {}, onData() {}, onEnd() {}, onDrain() {}, onClose() {} };

const nothing = Buffer.alloc(0);
/** Bytes that wait in a stream beyond which its writer is asked to wait, too. */
const usuallyEnough = 256 * 1024;

/** One call. Whatever does not fit the other side's window waits here, in order. */
export class Http2Stream {
  readonly id: number;
  readonly #connection: Http2Connection;
  handler: StreamHandler = ignoring;
  /** Bytes the other side still takes, and still may send. */
  sendWindow: number;
  receiveWindow: number;
  remoteEnded = false;
  localEnded = false;
  paused = false;
  /** Bytes that a request has announced and not sent yet. */
  unsentBytes: number | undefined;
  /** The headers and the body that have arrived, which the handler may still hold. */
  receivedBytes = 0;
  /** This side has begun its response. */
  isAnswered = false;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  /** Trailers to follow what waits; an empty block: only the end of the data. */
  #ending: Uint8Array | undefined;
  #askedToWait = false;

  constructor(connection: Http2Connection, id: number, sendWindow: number, receiveWindow: number) {
    this.#connection = connection;
    this.id = id;
    this.sendWindow = sendWindow;
    this.receiveWindow = receiveWindow;
  }

  /** Bytes that wait for a window. They are not copied until then. */
  get backlog(): number {
    return this.#waitingBytes;
  }

  /** The headers of a response, before its data. */
  headers(block: Uint8Array): void {
    if (this.localEnded) return;
    this.isAnswered = true;
    this.#connection.writer.headers(this.id, block, false);
  }

  /** False when more than `enough` bytes wait: then `onDrain` tells when none do. */
  write(bytes: Uint8Array, enough: number = usuallyEnough): boolean {
    if (this.localEnded || this.#ending !== undefined || bytes.length === 0) return true;
    if (this.#waitingBytes === 0 && bytes.length <= this.#allowed()) {
      this.#send(bytes, 0);
      return true;
    }
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#connection.schedule(this);
    if (this.#waitingBytes <= enough) return true;
    this.#askedToWait = true;
    return false;
  }

  /** Says no more: with trailers, or without. A response that has no data ends so with its headers. */
  end(trailers: Uint8Array = nothing): void {
    if (this.localEnded || this.#ending !== undefined) return;
    this.#ending = trailers;
    if (this.#waitingBytes === 0) this.#sendEnd(trailers);
  }

  /** As `write` and `end`, in one frame where that can be. */
  endWith(bytes: Uint8Array): void {
    if (this.localEnded || this.#waitingBytes > 0 || bytes.length > this.#allowed()) {
      this.write(bytes);
      this.end();
      return;
    }
    this.#send(bytes, frameFlag.endStream);
    this.#connection.ended(this);
  }

  /** Whether it has data that its own window allows. */
  get isReady(): boolean {
    return this.#waitingBytes > 0 && this.sendWindow > 0;
  }

  /** Sends one frame. The connection calls this when it can write and the stream is ready. */
  sendFrame(): void {
    const next = this.#waiting[0]!;
    const allowed = Math.min(next.length, this.#allowed());
    this.#send(next.subarray(0, allowed), 0);
    this.#waitingBytes -= allowed;
    if (allowed === next.length) this.#waiting.shift();
    else this.#waiting[0] = next.subarray(allowed);
    if (this.#waitingBytes > 0) return;
    if (this.#ending !== undefined) this.#sendEnd(this.#ending);
    else if (this.#askedToWait) {
      this.#askedToWait = false;
      this.handler.onDrain();
    }
  }

  /** For the connection: the stream is over, and lets go of all it holds. */
  closed(error: Error | undefined): void {
    const { handler } = this;
    this.handler = ignoring;
    this.localEnded = true;
    this.remoteEnded = true;
    if (this.#waitingBytes > 0) this.#waiting = [];
    this.#waitingBytes = 0;
    handler.onClose(error);
  }

  #allowed(): number {
    return Math.min(maxFrameBytes, this.sendWindow, this.#connection.room);
  }

  #send(bytes: Uint8Array, flags: number): void {
    this.sendWindow -= bytes.length;
    this.#connection.sendData(this.id, flags, bytes);
  }

  #sendEnd(trailers: Uint8Array): void {
    if (trailers.length === 0) this.#send(nothing, frameFlag.endStream);
    else this.#connection.writer.headers(this.id, trailers, true);
    this.#connection.ended(this);
  }

  /** Breaks the call off. */
  reset(code: number): void {
    this.#connection.reset(this, code);
  }

  /** Lets the other side send no more than it may already, until `resume`. */
  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    this.#connection.reopen(this);
  }
}
