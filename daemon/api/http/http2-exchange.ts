import type { IncomingHttpHeaders } from 'node:http';
import { Readable } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { errorCode } from '../../transport/http2/frames.ts';
import { type Headers, valuesOf } from '../../transport/http2/headers.ts';
import { encodeHeaders } from '../../transport/http2/hpack.ts';
import { ReceivedBytes } from '../../transport/http2/received-bytes.ts';
import type { Http2Stream, StreamHandler } from '../../transport/http2/stream.ts';
import { entityTooLarge } from '../status-errors.ts';
import { ClientGoneError, type Exchange, type ResponseHeaders, type ResponseStream } from './exchange.ts';

/** Keeps what happens on a stream until its exchange asks. */
class Inbox implements StreamHandler {
  readonly body = new ReceivedBytes();
  isEnded = false;
  isClosed = false;
  readonly closeListeners: (() => void)[] = [];
  goAwayListener: (() => void) | undefined;
  #waiting: (() => void)[] | undefined;

  /** Resolves when anything has happened. */
  changed(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting ??= [];
      this.#waiting.push(resolve);
    });
  }

  /** Trailers mean nothing to the API. */
  onHeaders(): void {}

  onData(bytes: Buffer): void {
    this.body.add(bytes);
    this.#wake();
  }

  onEnd(): void {
    this.isEnded = true;
    this.#wake();
  }

  onDrain(): void {
    this.#wake();
  }

  onGoAway(): void {
    this.goAwayListener?.();
  }

  onClose(): void {
    this.isClosed = true;
    this.#wake();
    // Not from within the call that has ended the response.
    for (const listener of this.closeListeners) queueMicrotask(listener);
  }

  #wake(): void {
    if (this.#waiting === undefined) return;
    for (const resolve of this.#waiting) resolve();
    this.#waiting = undefined;
  }
}

/** A class, because V8 keeps an object literal with a getter as a hash table, and each node has a dozen watches. */
class Http2ResponseStream implements ResponseStream {
  readonly #exchange: Exchange;
  readonly #stream: Http2Stream;
  readonly #inbox: Inbox;

  constructor(exchange: Exchange, stream: Http2Stream, inbox: Inbox) {
    this.#exchange = exchange;
    this.#stream = stream;
    this.#inbox = inbox;
  }

  get backlog(): number {
    return this.#stream.backlog;
  }

  write(chunk: Buffer | string): boolean {
    this.#exchange.sentBytes += chunk.length;
    return this.#stream.write(typeof chunk === 'string' ? Buffer.from(chunk) : chunk, 0);
  }

  end(): void {
    this.#stream.end();
  }

  async drained(): Promise<void> {
    while (this.#stream.backlog > 0) await this.#inbox.changed();
  }
}

/** Makes itself the handler of `stream`. */
export class Http2Exchange implements Exchange {
  readonly method: string;
  readonly url: string;
  readonly headers: Headers & IncomingHttpHeaders;
  readonly socket: TLSSocket;
  readonly #stream: Http2Stream;
  readonly #inbox = new Inbox();
  headersSent = false;
  status = 0;
  sentBytes = 0;
  waitedMs = 0;
  flow?: Exchange['flow'];

  constructor(stream: Http2Stream, headers: Headers, socket: TLSSocket) {
    this.#stream = stream;
    this.method = headers[':method']!;
    this.url = headers[':path']!;
    this.headers = headers;
    this.socket = socket;
    stream.handler = this.#inbox;
    stream.pause();
  }

  get isClosed(): boolean {
    return this.#inbox.isClosed;
  }

  valuesOf(name: string): readonly string[] {
    return valuesOf(this.headers, name);
  }

  get bodyStream(): NodeJS.ReadableStream {
    const inbox = this.#inbox;
    const read = async (): Promise<void> => {
      while (inbox.body.length === 0 && !inbox.isEnded && !inbox.isClosed) await this.#receive();
      if (inbox.body.length > 0) body.push(inbox.body.take());
      else if (inbox.isEnded) body.push(null);
      else body.destroy();
    };
    const body = new Readable({ read: () => void read() });
    this.#askForBody();
    return body;
  }

  async readBody(limit: number): Promise<Buffer> {
    const inbox = this.#inbox;
    if (Number(this.headers['content-length']) > limit) throw entityTooLarge(limit);
    this.#askForBody();
    for (;;) {
      if (inbox.isClosed) throw new ClientGoneError();
      if (inbox.body.length > limit) throw entityTooLarge(limit);
      if (inbox.isEnded) return inbox.body.take();
      await this.#receive();
    }
  }

  #askForBody(): void {
    if (this.#inbox.isEnded || this.headersSent || this.headers.expect?.toLowerCase() !== '100-continue') return;
    this.#stream.headers(encodeHeaders({ ':status': 100 }));
  }

  /** The client may send more only while somebody waits for it. */
  async #receive(): Promise<void> {
    this.#stream.resume();
    await this.#inbox.changed();
    this.#stream.pause();
  }

  respond(status: number, headers: ResponseHeaders, body: Buffer | string, encoding?: 'utf8' | 'latin1'): void {
    if (this.isClosed || this.headersSent) return;
    const bytes = typeof body === 'string' ? Buffer.from(body, encoding) : body;
    this.sentBytes = bytes.length;
    if (status !== 304) headers['Content-Length'] = bytes.length;
    this.#begin(status, encodeHeaders({ ':status': status, date: httpDate() }, headers));
    this.#stream.endWith(bytes);
  }

  stream(status: number, headers: ResponseHeaders): ResponseStream {
    if (!this.headersSent) {
      // A proxied response may spell a header name in another case. Lower case makes it replace ours.
      const named = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]);
      this.#begin(status, encodeHeaders({ ':status': status }, { date: httpDate(), ...Object.fromEntries(named) }));
    }
    return new Http2ResponseStream(this, this.#stream, this.#inbox);
  }

  #begin(status: number, block: Buffer): void {
    this.status = status;
    this.headersSent = true;
    if (this.method === 'HEAD' || status === 204 || status === 304) this.#stream.end(block);
    else this.#stream.headers(block);
  }

  switched(): void {
    throw new Error('a stream of HTTP/2 switches to no other protocol');
  }

  onClose(listener: () => void): void {
    if (this.isClosed) queueMicrotask(listener);
    else this.#inbox.closeListeners.push(listener);
  }

  onGoAway(listener: () => void): void {
    this.#inbox.goAwayListener = listener;
  }

  abort(): void {
    this.#stream.reset(errorCode.internal);
  }
}

let date = { second: 0, text: '' };

function httpDate(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== date.second) date = { second, text: new Date(second * 1000).toUTCString() };
  return date.text;
}
