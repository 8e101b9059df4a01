import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Readable, Writable } from 'node:stream';
import { createServer as createTlsServer, type SecureContextOptions, TLSSocket } from 'node:tls';
import { within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guardListeners } from '../../lib/uncaught-errors.ts';
import { clientAddressOf } from '../client-address.ts';
import { admitConnection, markAuthenticated } from '../connection-limits.ts';
import { countRequest } from '../http/server-limits.ts';
import { serverKeepAliveMs } from '../http/stale-connection.ts';
import { Http2Connection } from '../http2/connection.ts';
import { preface } from '../http2/frames.ts';
import type { Headers } from '../http2/headers.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import { servePlain } from '../http2/plain-exchange.ts';
import { type Http2Stream, ignoring, type StreamHandler } from '../http2/stream.ts';
import type { AcceptConnection } from '../shared-port/port-router.ts';
import { keepPeerChains, peerChainOf } from '../tls/peer-chain.ts';
import { followRenewals, type Renewals } from '../tls/renewals.ts';
import { isClientRevoked, type Revocations } from '../tls/revocations.ts';
import { commonNameOf } from '../tls/subject.ts';
import { trackSockets } from '../track-sockets.ts';
import type { UnfinishedRequests } from '../unfinished-requests.ts';
import { frame, Unframer } from './framing.ts';
import { ServerCall } from './server-call.ts';
import { type CallStatus, encodeMessage, GrpcError, grpcStatus, statusOf, unimplemented } from './status.ts';

/** The client of a call. */
export interface Caller {
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  /** The common name of the client's certificate, if it showed one. */
  readonly commonName: string | undefined;
  /** Aborted once the call is over: nobody waits for an answer then. */
  readonly gone: AbortSignal;
  /** The call's connection. Absent for a call that was translated from another protocol. */
  readonly socket?: Socket;
}

export type UnaryMethod = (request: Buffer, caller: Caller) => Promise<Uint8Array> | Uint8Array;

/** One call of a streaming method. */
export interface GrpcCall {
  readonly caller: Caller;
  /** False when the client is slow: then `onDrain` tells when to go on. */
  send(message: Uint8Array): boolean;
  /** Sends a message that is already framed, such as one that goes to many clients. */
  sendFramed(framed: Buffer): boolean;
  /** Holds back what the client sends, until `resume`: it will not send without end. */
  pause(): void;
  resume(): void;
  /** Ends the call, with OK unless an error is given. */
  end(error?: unknown): void;
  onMessage: (message: Buffer) => void;
  /** The client sends no more. */
  onEnd: () => void;
  onDrain: () => void;
  /** The call is over, however it ended. */
  onClose: () => void;
}

export type StreamMethod = (call: GrpcCall) => void;
/** A method of any kind that looks at the headers before it reads a message. */
export interface OnDemandMethod {
  onDemand(call: ServerCall, headers: Headers, socket: Socket): void;
}

export type GrpcMethod = { readonly unary: UnaryMethod } | { readonly stream: StreamMethod };

/** A request that is no gRPC, over either protocol. */
export interface PlainRequest extends Readable {
  readonly url?: string | undefined;
  readonly method?: string | undefined;
  readonly headers: Caller['headers'];
}
export interface PlainResponse extends Writable {
  writeHead(status: number, headers: Readonly<Record<string, string>>): unknown;
}
export type PlainHandler = (request: PlainRequest, response: PlainResponse) => void;

export interface GrpcServerOptions {
  readonly host?: string;
  /** Without a port or a socket the server does not listen, and has only the connections that `accept` is handed. */
  readonly port?: number;
  /** Listens on this Unix socket instead of the host and port. */
  readonly socketPath?: string;
  /** Undefined: connections are in the clear. */
  readonly tls:
    | {
        readonly cert: string;
        readonly key: string;
        /** Clients must show a certificate of this CA. Null admits any client. */
        readonly ca: string | null;
        /** Clients that are refused all the same, and cut off when they become so. */
        readonly revocations?: Revocations | undefined;
        /** When any of these has changed. */
        readonly renewals?: Renewals | undefined;
      }
    | undefined;
  /** By path: `/package.Service/Method`. */
  readonly methods: ReadonlyMap<string, GrpcMethod | OnDemandMethod>;
  /**
   * Anybody may connect, and the methods authenticate each call. A client certificate is optional then, and a connection
   * stays under the limits for unknown clients until a method frees it.
   */
  readonly methodsAuthenticate?: boolean;
  /** Bytes one message may have. */
  readonly maxMessageBytes: number;
  /** Calls that one connection may have in flight. Default: 10,000. */
  readonly maxStreams?: number;
  /** Ends a connection that has begun no call for this long, once its calls are over. Default: never. */
  readonly idleTimeoutMs?: number;
  /** For a port that anybody may connect to: bounds the unary requests that have not arrived whole. */
  readonly unfinished?: UnfinishedRequests;
  /** Handles non-gRPC requests. Default: respond with 404. */
  readonly plain?: PlainHandler;
  /** How a call ends whose method has failed (default: as its `GrpcError` says, else `internal`). */
  readonly statusOf?: (error: unknown) => CallStatus;
  readonly logger: Logger;
}

export interface GrpcServer {
  readonly address: { readonly host: string; readonly port: number };
  readonly accept: AcceptConnection;
  stop(): Promise<void>;
}

const windows = { streamWindow: 8 * 1024 * 1024, connectionWindow: 32 * 1024 * 1024 } as const;
/** A call holds up to one window before it is authenticated. */
const publicWindows = { streamWindow: 256 * 1024, connectionWindow: 4 * 1024 * 1024 } as const;
/** Milliseconds that connections have to end by themselves when the server stops. */
const stopTimeoutMs = 1_000;
const responseFields = { ':status': '200', 'content-type': 'application/grpc' } as const;
const responseHeaders = encodeHeaders(responseFields);
const okTrailers = encodeHeaders({ 'grpc-status': '0' });

/**
 * A gRPC server straight on HTTP/2, which passes messages as bytes: what a call costs above HTTP/2 itself is the five-byte
 * frame. Resolves when it listens; rejects when the address is taken.
 */
export async function startGrpcServer(options: GrpcServerOptions): Promise<GrpcServer> {
  const { tls, host = '', port, socketPath, maxStreams = 10_000, idleTimeoutMs, methodsAuthenticate, logger } = options;
  const connections = new Set<{ readonly socket: Socket; close(): void; drain(): void }>();
  const plainServer = guardListeners(
    logger,
    createHttpServer({ keepAliveTimeout: serverKeepAliveMs }, options.plain ?? answerNotFound).on(
      'request',
      countRequest,
    ),
  );
  // Not the socket's own timeout, which any ping or trickled byte would renew.
  const idleTimer = (socket: Socket, onIdle: () => void): NodeJS.Timeout | undefined => {
    if (idleTimeoutMs === undefined) return undefined;
    const timer = setTimeout(onIdle, idleTimeoutMs).unref();
    socket.once('close', () => clearTimeout(timer));
    return timer;
  };
  const serveHttp2 = (socket: Socket) => {
    const idle = idleTimer(socket, () => connection.drain());
    const connection = new Http2Connection(guardListeners(logger, socket), {
      side: 'server',
      ...(methodsAuthenticate ? publicWindows : windows),
      maxStreams,
      onStream: (stream, headers) => {
        idle?.refresh();
        return serve(stream, headers, socket, options);
      },
      onClose: (error) => {
        connections.delete(connection);
        if (error !== undefined) logger.debug({ err: error }, 'a client connection failed');
      },
    });
    connections.add(connection);
  };
  const serveHttp1 = (socket: Socket) => {
    const close = () => void socket.destroy();
    const entry = { socket, close, drain: close };
    connections.add(entry);
    socket.once('close', () => connections.delete(entry));
    plainServer.emit('connection', socket);
    idleTimer(socket, entry.close);
  };
  const server: Server =
    tls === undefined
      ? createServer({ noDelay: true, ...tcpKeepalive }, (socket) => distinguish(socket, serveHttp2, serveHttp1))
      : secureServer(tls, options, (socket) =>
          socket.alpnProtocol === 'h2' ? serveHttp2(socket) : serveHttp1(socket),
        );
  const destroySockets = trackSockets(server);
  server.on('tlsClientError', (error) => logger.debug({ err: error }, 'a client connection failed'));
  if (port !== undefined || socketPath !== undefined)
    await once(server.listen(socketPath === undefined ? { port, host } : { path: socketPath }), 'listening');
  let isStopped = false;
  server.on('error', (error) => logger.error({ err: error }, 'the listener failed'));
  return {
    address: { host, port: (server.address() as AddressInfo | null)?.port ?? 0 },
    accept: (socket) => void (isStopped ? socket.destroy() : server.emit('connection', socket)),
    async stop() {
      isStopped = true;
      const closed = new Promise((resolve) => server.close(resolve));
      if (methodsAuthenticate) {
        // The call that has caused the stop, such as an upgrade's, still gets its reply.
        const drained = [...connections].map(({ socket }) => new Promise((resolve) => socket.once('close', resolve)));
        for (const connection of connections) connection.drain();
        await within(stopTimeoutMs, Promise.all(drained));
        destroySockets();
      }
      for (const connection of connections) connection.close();
      setTimeout(destroySockets, stopTimeoutMs).unref();
      await closed;
    },
  };
}

function secureServer(
  tls: NonNullable<GrpcServerOptions['tls']>,
  { methodsAuthenticate, logger }: GrpcServerOptions,
  onSocket: (socket: TLSSocket) => void,
): Server {
  const context = (): SecureContextOptions => ({
    cert: tls.cert,
    key: tls.key,
    ca: tls.ca ?? undefined,
    minVersion: 'TLSv1.3',
  });
  const clients = new Set<TLSSocket>();
  /** Whether the client was, and has been cut off. */
  const isRefused = (client: TLSSocket): boolean => {
    if (!isClientRevoked(client, tls.revocations)) return false;
    logger.warn({ address: clientAddressOf(client) }, 'a client was refused: its node was removed from the cluster');
    client.destroy();
    return true;
  };
  const server = createTlsServer(
    {
      ...context(),
      requestCert: tls.ca !== null,
      rejectUnauthorized: !methodsAuthenticate,
      ALPNProtocols: ['h2', 'http/1.1'],
      noDelay: true,
      ...tcpKeepalive,
    },
    (client) => {
      if (isRefused(client)) return;
      // balsactl diagnoses an expired or foreign certificate when its connection is closed.
      if (!client.authorized && peerChainOf(client) !== undefined) return void client.destroy();
      if (!methodsAuthenticate) markAuthenticated(client);
      clients.add(client);
      client.once('close', () => clients.delete(client));
      onSocket(client);
    },
  );
  server.prependListener('connection', admitConnection);
  if (methodsAuthenticate) {
    keepPeerChains(server);
    // No connection is closed when its CA is dropped: one of them carries the call that rotates the CAs.
    const unfollow = tls.renewals?.(() => server.setSecureContext(context()));
    return server.once('close', () => unfollow?.());
  }
  followRenewals(server, tls.renewals, () => {
    for (const client of clients) isRefused(client);
    return context();
  });
  return server;
}

/** Without TLS to agree on a protocol, the first bytes say which one the client speaks. */
function distinguish(socket: Socket, http2: (socket: Socket) => void, http1: (socket: Socket) => void): void {
  const ignore = () => {
    // Gone before it has said anything.
  };
  socket.on('error', ignore);
  socket.once('data', (first: Buffer) => {
    socket.off('error', ignore);
    socket.pause();
    const length = Math.min(first.length, preface.length);
    const speaksHttp2 = first.subarray(0, length).equals(preface.subarray(0, length));
    (speaksHttp2 ? http2 : http1)(socket);
    socket.unshift(first);
    socket.resume();
  });
}

export function answerNotFound(_request: PlainRequest, response: PlainResponse): void {
  response.writeHead(404, { 'content-type': 'text/plain; charset=utf-8' });
  response.end('404 page not found\n');
}

function serve(stream: Http2Stream, headers: Headers, socket: Socket, options: GrpcServerOptions): StreamHandler {
  const path = headers[':path'] ?? '';
  if (headers['content-type']?.startsWith('application/grpc') !== true) {
    return servePlain(stream, headers, options.plain ?? answerNotFound);
  }
  const method = options.methods.get(path);
  if (method === undefined) {
    fail(stream, unimplemented(path, options.methods.keys()), options);
    return ignoring;
  }
  if ('onDemand' in method) {
    const call = new ServerCall(stream, options.maxMessageBytes);
    method.onDemand(call, headers, socket);
    return call;
  }
  const caller = new SocketCaller(headers, socket);
  return 'unary' in method
    ? new UnaryCall(stream, caller, method.unary, options)
    : serveStream(stream, caller, method.stream, options);
}

class SocketCaller implements Caller {
  readonly headers: Headers;
  readonly socket: Socket;
  /** Few calls ask. */
  #gone: AbortController | undefined;
  #left = false;

  constructor(headers: Headers, socket: Socket) {
    this.headers = headers;
    this.socket = socket;
  }

  get commonName(): string | undefined {
    return this.socket instanceof TLSSocket ? commonNameOf(this.socket.getPeerCertificate()?.subject) : undefined;
  }

  get gone(): AbortSignal {
    this.#gone ??= new AbortController();
    // If the client has already left, the signal is aborted at once.
    if (this.#left) this.#gone.abort();
    return this.#gone.signal;
  }

  leave(): void {
    this.#left = true;
    this.#gone?.abort();
  }
}

class UnaryCall implements StreamHandler {
  readonly #stream: Http2Stream;
  readonly #caller: SocketCaller;
  readonly #method: UnaryMethod;
  readonly #options: GrpcServerOptions;
  #request: Buffer | undefined;
  #unframer: Unframer | undefined;
  #answered = false;

  constructor(stream: Http2Stream, caller: SocketCaller, method: UnaryMethod, options: GrpcServerOptions) {
    this.#stream = stream;
    this.#caller = caller;
    this.#method = method;
    this.#options = options;
  }

  onHeaders(): void {}
  onDrain(): void {}

  onData(bytes: Buffer): void {
    if (this.#answered) return;
    try {
      // Most requests come in one piece.
      this.#unframer ??= new Unframer(this.#options.maxMessageBytes, (message) => {
        this.#request ??= message;
      });
      this.#unframer.push(bytes);
      this.#options.unfinished?.add(this, bytes.length);
    } catch (error) {
      this.#fail(error);
    }
  }

  destroy(): void {
    this.#fail(new GrpcError(grpcStatus.unavailable, 'too many requests are unfinished: try again'));
  }

  onEnd(): void {
    if (this.#answered) return;
    this.#options.unfinished?.release(this);
    try {
      if (this.#request === undefined) throw new GrpcError(grpcStatus.internal, 'the call has no message');
      const response = this.#method(this.#request, this.#caller);
      if (response instanceof Uint8Array) this.#answer(response);
      else {
        response.then(
          (message) => this.#answer(message),
          (error: unknown) => this.#fail(error),
        );
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  onClose(): void {
    this.#answered = true;
    this.#options.unfinished?.release(this);
    this.#caller.leave();
  }

  #answer(message: Uint8Array): void {
    if (this.#answered) return;
    this.#answered = true;
    this.#stream.headers(responseHeaders);
    this.#stream.write(frame(message));
    this.#stream.end(okTrailers);
  }

  #fail(error: unknown): void {
    if (this.#answered) return;
    this.#answered = true;
    // The client can keep the stream open.
    this.#request = this.#unframer = undefined;
    this.#options.unfinished?.release(this);
    fail(this.#stream, error, this.#options);
  }
}

function serveStream(
  stream: Http2Stream,
  caller: SocketCaller,
  method: StreamMethod,
  options: GrpcServerOptions,
): StreamHandler {
  let over = false;
  stream.headers(responseHeaders);
  const call: GrpcCall = {
    caller,
    send: (message) => over || stream.write(frame(message)),
    sendFramed: (framed) => over || stream.write(framed),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    end: (error) => {
      if (over) return;
      over = true;
      stream.end(error === undefined ? okTrailers : encodeHeaders(trailersOf(error, options)));
    },
    onMessage: () => {},
    onEnd: () => call.end(),
    onDrain: () => {},
    onClose: () => {},
  };
  const unframer = new Unframer(options.maxMessageBytes, (message) => call.onMessage(message));
  method(call);
  return {
    onHeaders: () => {},
    onData: (bytes) => {
      if (over) return;
      try {
        unframer.push(bytes);
      } catch (error) {
        call.end(error);
      }
    },
    onEnd: () => {
      if (!over) call.onEnd();
    },
    onDrain: () => call.onDrain(),
    onClose: () => {
      over = true;
      caller.leave();
      call.onClose();
    },
  };
}

function trailersOf(error: unknown, options: GrpcServerOptions): Record<string, string> {
  const { status, message } = (options.statusOf ?? statusOf)(error);
  if (status === grpcStatus.internal) options.logger.error({ err: error }, 'a call failed');
  return { 'grpc-status': String(status), 'grpc-message': encodeMessage(message) };
}

/** Ends a call that has not answered yet with an error: headers and trailers in one. */
function fail(stream: Http2Stream, error: unknown, options: GrpcServerOptions): void {
  stream.end(encodeHeaders({ ...responseFields, ...trailersOf(error, options) }));
}
