import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';
import { errorMessage } from '../lib/errors.ts';
import { unbracketHost } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';
import { connectTimeoutFor } from '../lib/slow-links.ts';

export interface Http2PoolOptions {
  /** Such as `https://10.0.0.1:6443`; asked in order, the next when one cannot be reached. */
  readonly servers: readonly string[];
  /** The index of the one to begin with. Default: 0. */
  readonly firstServer?: number | undefined;
  /** Read for each connection; a new one is made when the certificate is another. */
  readonly tls: SecureClientSessionOptions;
  /** Milliseconds between two pings, and how long one may go unanswered; default: 5 s and 10 s. */
  readonly ping?: { readonly every: number; readonly timeout: number };
  readonly connectTimeoutMs?: number;
  /** Once aborted, a request fails at once unless a connection is open: a node that stops does not wait for servers that are gone. */
  readonly stopConnecting?: AbortSignal | undefined;
  readonly logger?: Logger;
}

export interface Http2Request {
  readonly method: string;
  readonly path: string;
  readonly headers: OutgoingHttpHeaders;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

export interface Http2Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The body, in UTF-8 chunks or else as `bytes`; must be read or closed. */
  readonly stream: AsyncIterable<string> & { close(): void; bytes(): AsyncIterable<Buffer> };
}

/** No server could be reached, or the one asked was lost before it answered. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  /** False when a server may have acted on the request. */
  readonly unsent: boolean;

  constructor(message: string, unsent: boolean, cause?: unknown) {
    super(message, { cause });
    this.unsent = unsent;
  }
}

const defaultConnectTimeoutMs = 3_000;
/** Further time once TCP has connected. After a failover many handshakes queue, and a client that gives up only queues another. */
const handshakeTimeoutMs = 10_000;
/**
 * A connection that answers no ping for this long is taken for dead, however quiet its watches may be: a node whose server is cut off
 * has another one well before its lease runs out.
 */
const defaultPing = { every: 5000, timeout: 10_000 };

/**
 * One connection to one of several servers, for all requests at once; a new one, to the next server, when it is lost.
 */
export class Http2Pool {
  readonly #options: Http2PoolOptions;
  #current: number;
  #session: Promise<ClientHttp2Session> | undefined;
  #open: ClientHttp2Session | undefined;
  #openTo: string | undefined;
  /** The certificate that the open connection was made with. */
  #shown: SecureClientSessionOptions['cert'];
  /** All that are not yet closed, those that take no new requests too. */
  readonly #sessions = new Set<ClientHttp2Session>();
  #closed = false;

  constructor(options: Http2PoolOptions) {
    if (options.servers.length === 0) {
      throw new Error('a client needs at least one server');
    }
    this.#options = options;
    this.#current = options.firstServer ?? 0;
  }

  /** The response as soon as its headers are there. Throws `ConnectionError`, or the signal's reason. */
  async request(request: Http2Request): Promise<Http2Response> {
    request.signal?.throwIfAborted();
    const session = await this.#connected();
    return respond(session, request);
  }

  /** Ends the connection if it goes to this server. The next one goes to another. */
  leave(server: string): void {
    const { servers, logger } = this.#options;
    const session = this.#open;
    if (session === undefined || this.#openTo !== server) return;
    logger?.info({ server }, 'an API server is not ready; connecting to another');
    this.#current = servers.indexOf(server) + 1;
    this.#retire(session);
    session.destroy();
  }

  close(): void {
    this.#closed = true;
    for (const session of this.#sessions) session.destroy();
  }

  #connected(): Promise<ClientHttp2Session> {
    if (this.#closed) {
      throw new ConnectionError('the client is closed', true);
    }
    if (this.#open !== undefined && this.#shown !== this.#options.tls.cert) {
      this.#retire(this.#open);
    }
    this.#session ??= this.#connectAny();
    return this.#session;
  }

  /** No new requests on it, while those in flight end in peace. */
  #retire(session: ClientHttp2Session): void {
    session.close();
    this.#open = undefined;
    this.#session = undefined;
  }

  async #connectAny(): Promise<ClientHttp2Session> {
    const { servers, logger } = this.#options;
    let last: unknown;
    for (let tried = 0; tried < servers.length; tried++) {
      const server = servers[this.#current % servers.length]!;
      try {
        const shown = this.#options.tls.cert;
        const session = await connectTo(server, this.#options);
        this.#shown = shown;
        this.#adopt(session, server);
        return session;
      } catch (error) {
        last = error;
        this.#current++;
        logger?.debug({ server, err: error }, 'server cannot be reached');
      }
    }
    this.#session = undefined;
    const why = errorMessage(last);
    throw new ConnectionError(`no server can be reached: ${why}`, true, last);
  }

  #adopt(session: ClientHttp2Session, server: string): void {
    this.#sessions.add(session);
    const { every: intervalMs, timeout } = this.#options.ping ?? defaultPing;
    const replace = (): void => {
      if (this.#open !== session) return;
      this.#open = undefined;
      this.#session = undefined;
    };
    const end = (): void => {
      void pinging.stop();
      this.#sessions.delete(session);
      replace();
    };
    const pinging = every(intervalMs, { logger: this.#options.logger }, () => {
      // It closes only when its socket does, and a link that is cut never tells.
      if (session.destroyed) return end();
      const timer = setTimeout(() => {
        this.#options.logger?.warn({ server }, 'HTTP/2 ping timed out; reconnecting');
        if (this.#open === session) this.#current++;
        end();
        session.destroy();
      }, timeout);
      timer.unref();
      session.ping(() => clearTimeout(timer));
    });
    this.#open = session;
    this.#openTo = server;
    session.on('close', end);
    // No new requests on it, while those in flight end in peace.
    session.on('goaway', replace);
    session.on('error', (error) => this.#options.logger?.debug({ server, err: error }, 'connection lost'));
    if (this.#closed) {
      session.destroy();
    }
  }
}

function connectTo(server: string, options: Http2PoolOptions): Promise<ClientHttp2Session> {
  const { tls, stopConnecting: signal, connectTimeoutMs = defaultConnectTimeoutMs } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    // Destroys the socket. `session.destroy` waits for it to connect, which takes two minutes to fail where packets are dropped.
    const connecting = new AbortController();
    const socketOptions = { ...tls, ALPNProtocols: ['h2'], signal: connecting.signal };
    const session = connect(server, socketOptions);
    const timeOut = (): void => failed(new Error(`no connection to ${server} in time`));
    let timer = setTimeout(
      () => {
        if (session.destroyed || session.socket.connecting) timeOut();
        else timer = setTimeout(timeOut, handshakeTimeoutMs);
      },
      connectTimeoutFor(unbracketHost(new URL(server).hostname), connectTimeoutMs),
    );
    const giveUp = (): void => failed(signal?.reason);
    signal?.addEventListener('abort', giveUp, { once: true });
    const settle = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', giveUp);
    };
    const failed = (error: Error): void => {
      settle();
      connecting.abort();
      reject(error);
    };
    session.once('error', failed);
    session.once('connect', () => {
      settle();
      session.removeListener('error', failed);
      resolve(session);
    });
  });
}

/** Node 24's own iterator reports a premature close for a response that is complete before the first read. */
async function* chunksOf<T>(stream: ClientHttp2Stream): AsyncGenerator<T> {
  if (stream.closed && !stream.destroyed && stream.rstCode === constants.NGHTTP2_NO_ERROR) {
    for (let chunk = stream.read(); chunk !== null; chunk = stream.read()) yield chunk;
  } else {
    yield* stream;
  }
}

function respond(session: ClientHttp2Session, request: Http2Request): Promise<Http2Response> {
  return new Promise((resolve, reject) => {
    let stream: ClientHttp2Stream;
    try {
      stream = session.request(
        { ':method': request.method, ':path': request.path, ...request.headers },
        { endStream: request.body === undefined },
      );
    } catch (error) {
      reject(new ConnectionError('the connection was lost', true, error));
      return;
    }
    const { signal } = request;
    const abort = (): void => stream.close(constants.NGHTTP2_CANCEL);
    signal?.addEventListener('abort', abort, { once: true });
    let answered = false;
    let refused = false;
    stream.on('error', () => {
      refused ||= stream.rstCode === constants.NGHTTP2_REFUSED_STREAM;
    });
    stream.once('close', () => {
      signal?.removeEventListener('abort', abort);
      if (!answered) {
        reject(signal?.aborted === true ? signal.reason : new ConnectionError('the connection was lost', refused));
      }
    });
    stream.once('response', (headers) => {
      answered = true;
      const body = {
        [Symbol.asyncIterator]: () => chunksOf<string>(stream.setEncoding('utf8')),
        bytes: () => chunksOf<Buffer>(stream),
        close: () => stream.close(),
      };
      resolve({ status: headers[':status'] ?? 0, headers, stream: body });
    });
    if (request.body !== undefined) {
      stream.end(request.body);
    }
  });
}
