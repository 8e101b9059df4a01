import { Readable, Writable } from 'node:stream';
import { errorCode } from './frames.ts';
import type { Headers } from './headers.ts';
import { encodeHeaders } from './hpack.ts';
import type { Http2Stream, StreamHandler } from './stream.ts';

/** A request that is no gRPC, as Node's HTTP servers give theirs to handlers. */
export class Http2Request extends Readable {
  readonly url: string | undefined;
  readonly method: string | undefined;
  readonly headers: Headers;
  readonly #stream: Http2Stream;

  constructor(stream: Http2Stream, headers: Headers) {
    super();
    this.#stream = stream;
    this.headers = headers;
    this.url = headers[':path'];
    this.method = headers[':method'];
  }

  override _read(): void {
    this.#stream.resume();
  }
}

export class Http2Response extends Writable {
  readonly #stream: Http2Stream;
  #drained: (() => void) | undefined;

  constructor(stream: Http2Stream) {
    super();
    this.#stream = stream;
  }

  writeHead(status: number, headers: Readonly<Record<string, string>>): void {
    this.#stream.headers(encodeHeaders({ ':status': String(status), ...headers }));
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    if (this.#stream.write(chunk)) done();
    else this.#drained = done;
  }

  drained(): void {
    this.#drained?.();
    this.#drained = undefined;
  }

  override _final(done: () => void): void {
    this.#stream.end();
    done();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    if (error !== null) this.#stream.reset(errorCode.internal);
    done(error);
  }
}

/** Hands a stream to a handler of plain requests. */
export function servePlain(
  stream: Http2Stream,
  headers: Headers,
  handle: (request: Http2Request, response: Http2Response) => void,
): StreamHandler {
  const request = new Http2Request(stream, headers);
  const response = new Http2Response(stream);
  for (const each of [request, response]) {
    each.on('error', () => {
      // The client is gone, or is told so by the end of the stream.
    });
  }
  handle(request, response);
  return {
    onHeaders: () => {},
    onData: (bytes) => {
      if (!request.push(bytes)) stream.pause();
    },
    onEnd: () => void request.push(null),
    onDrain: () => response.drained(),
    onClose: () => {
      request.destroy();
      response.destroy();
    },
  };
}
