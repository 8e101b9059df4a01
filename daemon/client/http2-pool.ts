import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
  type OutgoingHttpHeaders,
  type SecureClientSessionOptions,
} from 'node:http2';
import { balancedTls, isBalanced } from '../lib/balanced-url.ts';
import { errorMessage } from '../lib/errors.ts';
import { unbracketHost } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { connectTimeoutFor } from '../lib/slow-links.ts';
import { natKeepaliveMs } from '../lib/tcp-keepalive.ts';
import { defaultPing, type PingTimes, watchLiveness } from './http2-liveness.ts';
import { type Departure, type ServerPicker, serversInTurn } from './server-picker.ts';

export interface Http2PoolOptions {
  /** A list, such as of `https://10.0.0.1:6443`, is asked in order, the next when one cannot be reached. */
  readonly servers: readonly string[] | ServerPicker;
  /** Read for each connection; a new one is made when the certificate is another. */
  readonly tls: SecureClientSessionOptions;
  /** Default: after 5 s of silence, with a timeout of 10 s. */
  readonly ping?: PingTimes | undefined;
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
  /** True for a watch: the response is long-lived, and the caller reconnects when it ends. */
  readonly isWatch?: boolean;
}

export interface Http2Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  /** The body, in UTF-8 chunks or else as `bytes`; must be read or closed. */
  readonly stream: AsyncIterable<string> & { close(): void; bytes(): AsyncIterable<Buffer>; text(): Promise<string> };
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
/** The share of a connection's streams that watches may use. The rest is kept for short requests. */
const watchShare = 0.8;
/** The stream limit that is assumed until the server has named its limit. */
const usualMaxStreams = 250;
/** A server ends the watches of a client that leaves, each with a bookmark. Those that are left after this time are cancelled. */
const watchEndMs = 2000;

interface Connection {
  readonly session: ClientHttp2Session;
  readonly server: string;
  /** The certificate that it was made with. */
  readonly cert: SecureClientSessionOptions['cert'];
  readonly watches: Set<ClientHttp2Stream>;
  maxWatches: number;
  /** Requests whose response has not begun. */
  waiting: number;
  takesRequests: boolean;
  destroy(): void;
}

/**
 * One connection to one of several servers, for all requests at once; a new one, to another server, when it is lost.
 * Watches beyond its stream limit get further connections.
 */
export class Http2Pool {
  readonly #options: Http2PoolOptions;
  readonly #picker: ServerPicker;
  readonly #unsubscribe: () => void;
  /** The connections that are not yet closed, the oldest first. */
  #connections: readonly Connection[] = [];
  #connecting: Promise<void> | undefined;
  #closed = false;

  constructor(options: Http2PoolOptions) {
    this.#options = options;
    this.#picker = 'current' in options.servers ? options.servers : serversInTurn(options.servers);
    if (this.#picker.servers.length === 0) {
      throw new Error('a client needs at least one server');
    }
    this.#unsubscribe = this.#picker.onDeparture((server, departure) => this.#depart(server, departure));
  }

  /** The response as soon as its headers are there. Throws `ConnectionError`, or the signal's reason. */
  async request(request: Http2Request): Promise<Http2Response> {
    for (;;) {
      request.signal?.throwIfAborted();
      if (this.#closed) throw new ConnectionError('the client is closed', true);
      const connection = this.#connectionFor(request);
      if (connection !== undefined) return this.#send(connection, request);
      this.#connecting ??= this.#connectAny().finally(() => {
        this.#connecting = undefined;
      });
      await this.#connecting;
    }
  }

  close(): void {
    this.#closed = true;
    this.#unsubscribe();
    for (const connection of this.#connections) connection.destroy();
  }

  #connectionFor({ isWatch }: Http2Request): Connection | undefined {
    const { cert } = this.#options.tls;
    for (const connection of this.#connections) {
      if (!connection.takesRequests) continue;
      if (connection.cert !== cert) retire(connection);
      else if (!isWatch || connection.watches.size < connection.maxWatches) return connection;
    }
    return undefined;
  }

  async #send(connection: Connection, request: Http2Request): Promise<Http2Response> {
    const countWatch = (stream: ClientHttp2Stream): void => {
      connection.watches.add(stream);
      stream.once('close', () => {
        connection.watches.delete(stream);
        const isFirst = this.#connections.find(({ takesRequests }) => takesRequests) === connection;
        if (connection.watches.size === 0 && !isFirst) retire(connection);
      });
    };
    connection.waiting++;
    try {
      return await respond(connection.session, request, request.isWatch ? countWatch : undefined);
    } finally {
      connection.waiting--;
    }
  }

  #depart(server: string, departure: Departure): void {
    for (const connection of this.#connections.filter((each) => each.server === server)) {
      if (departure === 'lost') {
        connection.destroy();
        continue;
      }
      retire(connection);
      setTimeout(() => {
        for (const watch of connection.watches) watch.close(constants.NGHTTP2_CANCEL);
      }, watchEndMs).unref();
    }
  }

  async #connectAny(): Promise<void> {
    const picker = this.#picker;
    if (picker.isInformed !== undefined) await picker.isInformed;
    let last: unknown;
    for (let failures = 0; failures < picker.servers.length;) {
      const [server, cert] = [picker.current, this.#options.tls.cert];
      try {
        const session = await connectTo(server, this.#options);
        const connection = this.#adopt(session, server, cert);
        if (this.#closed || server !== picker.current) connection.destroy();
        if (this.#closed || connection.takesRequests) return;
      } catch (error) {
        last = error;
        // The server in use may have left the list since.
        if (picker.servers.includes(server)) failures++;
        if (this.#options.stopConnecting?.aborted) break;
        picker.failed(server, 'left');
        this.#options.logger?.debug({ server, err: error }, 'server cannot be reached');
      }
    }
    throw new ConnectionError(`no server can be reached: ${errorMessage(last)}`, true, last);
  }

  #adopt(session: ClientHttp2Session, server: string, cert: Connection['cert']): Connection {
    const { ping = defaultPing, logger } = this.#options;
    // A load balancer ends idle connections, and answers the kernel's probes for a server that is gone.
    const times = isBalanced(server) ? defaultPing : ping;
    const connection: Connection = {
      session,
      server,
      cert,
      watches: new Set(),
      maxWatches: usualMaxStreams * watchShare,
      waiting: 0,
      takesRequests: true,
      destroy: () => {
        connection.takesRequests = false;
        void liveness.stop();
        this.#connections = this.#connections.filter((each) => each !== connection);
        session.destroy();
      },
    };
    const onDead = (): void => {
      const isServerSilent = !session.destroyed && connection.takesRequests;
      connection.destroy();
      if (!isServerSilent) return;
      logger?.warn({ server }, 'HTTP/2 ping timed out; reconnecting');
      this.#picker.failed(server, 'lost');
      this.#depart(server, 'lost');
    };
    const onOverdue = (): void => this.#picker.overdue?.(server);
    const isWaiting = (): boolean => connection.waiting > 0;
    const liveness = watchLiveness(session, { times, isWaiting, onOverdue, onDead, logger });
    this.#connections = [...this.#connections, connection];
    session.on('remoteSettings', ({ maxConcurrentStreams = usualMaxStreams }) => {
      connection.maxWatches = Math.max(1, Math.floor(maxConcurrentStreams * watchShare));
    });
    session.on('close', connection.destroy);
    session.on('goaway', () => {
      connection.takesRequests = false;
    });
    session.on('error', (error) => logger?.debug({ server, err: error }, 'connection lost'));
    return connection;
  }
}

/** Sends GOAWAY. The connection takes no new requests, and closes when those in flight have ended. */
function retire(connection: Connection): void {
  connection.takesRequests = false;
  connection.session.close();
}

function connectTo(server: string, options: Http2PoolOptions): Promise<ClientHttp2Session> {
  const { tls, stopConnecting: signal, connectTimeoutMs = defaultConnectTimeoutMs } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    // Destroys the socket. `session.destroy` waits for it to connect, which takes two minutes to fail where packets are dropped.
    const connecting = new AbortController();
    const socketOptions = {
      ...tls,
      ...balancedTls(server, tls.checkServerIdentity),
      ALPNProtocols: ['h2'],
      signal: connecting.signal,
    };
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
    session.once('connect', (_, socket) => {
      settle();
      // Keeps a NAT's mapping and notices its loss, without waking the server's process.
      if (options.ping?.idleEvery !== undefined) socket.setKeepAlive(true, natKeepaliveMs);
      session.removeListener('error', failed);
      resolve(session);
    });
  });
}

/** Reads a body by its events: setting up an iterator costs more than a short response does. */
function wholeText(stream: ClientHttp2Stream): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = '';
    const settle = (): void =>
      stream.readableEnded ? resolve(text) : reject(stream.errored ?? new Error('Premature close'));
    if (stream.destroyed || stream.readableEnded) return settle();
    stream.setEncoding('utf8').on('end', settle).on('close', settle);
    stream.on('data', (chunk: string) => {
      text += chunk;
    });
  });
}

function respond(
  session: ClientHttp2Session,
  request: Http2Request,
  onStream?: (stream: ClientHttp2Stream) => void,
): Promise<Http2Response> {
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
    onStream?.(stream);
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
        [Symbol.asyncIterator]: () => stream.setEncoding('utf8')[Symbol.asyncIterator](),
        bytes: () => stream,
        text: () => wholeText(stream),
        close: () => stream.close(),
      };
      resolve({ status: headers[':status'] ?? 0, headers, stream: body });
    });
    if (request.body !== undefined) {
      stream.end(request.body);
    }
  });
}
