import { errorCode } from '../http2/frames.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import type { Http2Stream, StreamHandler } from '../http2/stream.ts';
import { frame, Unframer } from './framing.ts';
import { type CallStatus, encodeMessage, GrpcError, grpcStatus, reasonTrailer } from './status.ts';

/** What a queued message costs besides its bytes. Without it, empty messages would be free. */
const messageOverheadBytes = 256;
/** Clients hang up on headers over 64 KiB, and an error may quote a whole object or a node. Its encoding can triple it. */
const maxStatusBytes = 16 * 1024;

/** balsactl reads the server's clock from the date. */
const responseFields = () => ({ ':status': 200, 'content-type': 'application/grpc', date: new Date().toUTCString() });

/**
 * The server's side of a call whose messages are read on demand. Until its method asks for a message, the client can
 * send no more than one flow-control window.
 */
export class ServerCall implements StreamHandler {
  readonly #stream: Http2Stream;
  readonly #over = new AbortController();
  #unframer: Unframer | undefined;
  #messages: Buffer[] = [];
  #waiting: (() => void)[] = [];
  #isClosed = false;
  /** The bytes that have arrived, and that `receive` has not returned yet. */
  unreadBytes = 0;
  /** Called when `unreadBytes` or `unsentBytes` has changed. */
  onBuffered = (): void => {};

  constructor(stream: Http2Stream, maxMessageBytes: number) {
    this.#stream = stream;
    this.#unframer = new Unframer(maxMessageBytes, (message) => {
      // A copy, because a view would keep all that the socket delivered with it.
      this.#messages.push(Buffer.from(message));
      this.unreadBytes += messageOverheadBytes - 5;
    });
    stream.pause();
  }

  /** Aborted when either side has ended the call. The reason is a GrpcError with the call's status. */
  get signal(): AbortSignal {
    return this.#over.signal;
  }

  get unsentBytes(): number {
    return this.#stream.backlog;
  }

  /** Returns the next message, or undefined after the client's last. Throws once the call is over. */
  async receive(): Promise<Buffer | undefined> {
    while (this.#messages.length === 0 && !this.#stream.remoteEnded && !this.signal.aborted) {
      this.#stream.resume();
      await this.#changed();
      this.#stream.pause();
    }
    this.signal.throwIfAborted();

    const message = this.#messages.shift();
    if (message !== undefined) this.unreadBytes -= message.length + messageOverheadBytes;
    else if (!this.#unframer?.atBoundary) throw new GrpcError(grpcStatus.invalidArgument, 'the request is cut off');
    this.onBuffered();
    return message;
  }

  /** Waits while the client is behind. Does nothing once the call is over. */
  async send(message: Uint8Array): Promise<void> {
    if (this.signal.aborted) return;
    if (!this.#stream.isAnswered) this.#stream.headers(encodeHeaders(responseFields()));
    this.#stream.write(frame(message), 0);
    this.onBuffered();
    while (this.unsentBytes > 0 && !this.signal.aborted) await this.#changed();
  }

  /** Ends the call, and frees its buffers. A client that is behind gets a reset, because it may never read on. */
  end({ status, message, reason = '' }: CallStatus): void {
    if (this.signal.aborted) return;
    this.#unframer = undefined;
    this.#messages = [];
    this.unreadBytes = 0;
    this.#over.abort(new GrpcError(status, message));
    this.#wake();
    if (this.#isClosed) return;

    const start = Buffer.from(message.slice(0, maxStatusBytes)).toString('utf8', 0, maxStatusBytes);
    const trailers = {
      'grpc-status': status,
      'grpc-message': encodeMessage(start),
      // A webhook may give any text as the reason.
      ...(/^\w{1,64}$/.test(reason) && { [reasonTrailer]: reason }),
    };
    if (this.unsentBytes > 0) this.#stream.reset(errorCode.enhanceYourCalm);
    else this.#stream.end(encodeHeaders(this.#stream.isAnswered ? trailers : { ...responseFields(), ...trailers }));
  }

  onHeaders(): void {}

  onData(bytes: Buffer): void {
    if (this.#unframer === undefined) return;
    this.unreadBytes += bytes.length;
    try {
      this.#unframer.push(bytes);
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      this.end(error);
    }
    this.onBuffered();
    this.#wake();
  }

  onEnd(): void {
    this.#wake();
  }

  onDrain(): void {
    this.onBuffered();
    this.#wake();
  }

  onClose(): void {
    this.#isClosed = true;
    this.end({ status: grpcStatus.cancelled, message: 'the client has cancelled the call' });
  }

  #changed(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
