import { isIP, connect as netConnect, type Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { type ConnectionOptions, connect as tlsConnect } from 'node:tls';
import { errorMessage } from '../../lib/errors.ts';
import { every } from '../../lib/periodic.ts';
import { runningTimeout } from '../../lib/running-timeout.ts';
import { connectTimeoutFor } from '../../lib/slow-links.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { originOf } from '../http/proxy-environment.ts';
import { Http2Connection } from '../http2/connection.ts';
import { errorCode, Http2Error } from '../http2/frames.ts';
import type { Headers } from '../http2/headers.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import type { Http2Stream, StreamHandler } from '../http2/stream.ts';
import { AdaptiveTimeout, unlessAnswered } from './adaptive-timeout.ts';
import { frame, Unframer } from './framing.ts';
import { GrpcError, grpcStatus } from './status.ts';

export interface GrpcSessionOptions {
  readonly url: string;
  /** A Unix socket to connect to in place of the URL's host. */
  readonly socketPath?: string;
  /** An open connection to use instead of making any. */
  readonly socket?: Socket;
  /** Read for each new connection. */
  readonly tls?:
    | (() => Pick<ConnectionOptions, 'cert' | 'key' | 'ca' | 'secureContext' | 'rejectUnauthorized'> | undefined)
    | undefined;
  /** Sent along with every call. */
  readonly headers?: Readonly<Record<string, string>>;
  /**
   * The server is not a Raft peer. It gets no pings, for which grpc-go hangs up; it is told each call's timeout, and may finish its
   * calls as it shuts down. Only calls in flight keep the process alive.
   */
  readonly isThirdParty?: boolean;
  readonly maxResponseBytes?: number;
  /** A ping was answered after this time. */
  readonly onRoundTrip?: ((milliseconds: number) => void) | undefined;
}

/**
 * Milliseconds between two pings of a connection, and how long the two kernels may take to make one. After a network has been down,
 * TCP by itself tries again ever more rarely: what does not get through is given up, and made again.
 */
const pingIntervalMs = 1_000;
const connectTimeoutMs = 2_000;

/** `grpc-timeout` has at most eight digits. */
const maxTimeoutValue = 99_999_999;
const timeoutText = (ms: number): string =>
  ms <= maxTimeoutValue ? `${Math.ceil(ms)}m` : `${Math.min(Math.ceil(ms / 1000), maxTimeoutValue)}S`;

/** A call that sends many messages. */
export interface GrpcUpload {
  /** False when the other side is slow: then `onDrain` tells when to go on. */
  send(message: Uint8Array): boolean;
  /** No more messages: the answer is awaited in `done`. */
  end(): void;
  cancel(): void;
  onDrain: () => void;
  /** The call is over: resolves with its last message, rejects with what went wrong. */
  readonly done: Promise<Buffer>;
}

/** One HTTP/2 connection to a gRPC server, for calls of bytes; made when it is first needed, and again after it broke. */
export class GrpcSession {
  readonly #options: GrpcSessionOptions;
  readonly #address: { readonly host: string; readonly port: number };
  /** The encoded headers of each method's last call. */
  readonly #blocks = new Map<string, { readonly timeoutMs: number; readonly block: Buffer }>();
  readonly #pingTimeout = new AdaptiveTimeout();
  /** The current connection, and retired ones that still have calls. */
  readonly #open = new Set<Http2Connection>();
  #connection: Http2Connection | undefined;
  #calls = 0;

  constructor(options: GrpcSessionOptions) {
    this.#options = options;
    const { host, port } = originOf(new URL(options.url));
    this.#address = { host, port };
  }

  /** Whether the server has answered on the latest connection. */
  get hasConnected(): boolean {
    return this.#connection?.hasPeerSettings ?? false;
  }

  upload(path: string): GrpcUpload {
    const call = new Call(path, this.#options.maxResponseBytes);
    const stream = this.#request(path, call);
    const upload: GrpcUpload = {
      send: (message) => stream.write(frame(message)),
      end: () => stream.end(),
      cancel: () => stream.reset(errorCode.cancel),
      onDrain: () => {},
      done: call.answer,
    };
    call.drained = () => upload.onDrain();
    return upload;
  }

  /** Makes a unary call, and rejects with a GrpcError. `timeoutMs` 0: no timeout. */
  call(path: string, request: Uint8Array, timeoutMs: number, signal?: AbortSignal): Promise<Buffer> {
    return this.#call(path, request, timeoutMs, signal);
  }

  /** Makes a server-streaming call. Resolves to all its messages, and only if it ends with OK. `maxResponseBytes` bounds their sum. */
  async collect(path: string, request: Uint8Array, timeoutMs: number, signal?: AbortSignal): Promise<Buffer[]> {
    const { maxResponseBytes = Infinity } = this.#options;
    const messages: Buffer[] = [];
    let bytes = 0;
    await this.#call(path, request, timeoutMs, signal, (message) => {
      bytes += message.length;
      if (bytes > maxResponseBytes)
        throw new GrpcError(grpcStatus.resourceExhausted, `the response exceeds ${maxResponseBytes} bytes`);
      messages.push(message);
    });
    return messages;
  }

  /** Makes a server-streaming call without a timeout, and hands over each message as it arrives. */
  async follow(
    path: string,
    request: Uint8Array,
    onMessage: (message: Buffer) => void,
    signal: AbortSignal,
  ): Promise<void> {
    await this.#call(path, request, 0, signal, onMessage);
  }

  async #call(
    path: string,
    request: Uint8Array,
    timeoutMs: number,
    signal: AbortSignal | undefined,
    onMessage?: (message: Buffer) => void,
  ): Promise<Buffer> {
    const cancelled = (): GrpcError => new GrpcError(grpcStatus.cancelled, 'context canceled');
    const timedOut = (): GrpcError => new GrpcError(grpcStatus.deadlineExceeded, 'context deadline exceeded');
    if (signal?.aborted) throw cancelled();
    const { isThirdParty, maxResponseBytes } = this.#options;
    const began = performance.now();
    const call = new Call(path, maxResponseBytes, onMessage);
    const stream = this.#request(path, call, isThirdParty ? timeoutMs : 0);
    const cancelTimeout = timeoutMs === 0 ? undefined : runningTimeout(timeoutMs, () => call.fail(timedOut()));
    const cancel = (): void => call.fail(cancelled());
    signal?.addEventListener('abort', cancel);
    this.#calls++;
    this.#connection?.socket.ref();
    stream.endWith(frame(request));
    try {
      return await call.answer;
    } catch (error) {
      stream.reset(errorCode.cancel);
      if (error instanceof GrpcError) throw error;
      // grpc-go resets the stream when `grpc-timeout` has passed.
      const isReset = error instanceof Http2Error && error.code === errorCode.cancel;
      if (isReset && timeoutMs > 0 && performance.now() - began >= timeoutMs) throw timedOut();
      throw new GrpcError(grpcStatus.unavailable, errorMessage(error));
    } finally {
      cancelTimeout?.();
      signal?.removeEventListener('abort', cancel);
      if (--this.#calls === 0 && isThirdParty) this.#connection?.socket.unref();
    }
  }

  /** Sends at once what else would go out at the end of this turn of the event loop. */
  flush(): void {
    this.#connection?.writer.flush();
  }

  close(): void {
    for (const connection of this.#open) connection.close();
    this.#connection = undefined;
  }

  #request(path: string, handler: StreamHandler, timeoutMs = 0): Http2Stream {
    let last = this.#blocks.get(path);
    if (last?.timeoutMs !== timeoutMs) {
      const { url, headers } = this.#options;
      const block = encodeHeaders({
        ':method': 'POST',
        ':scheme': url.startsWith('https:') ? 'https' : 'http',
        ':path': path,
        ':authority': new URL(url).host,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...headers,
        ...(timeoutMs > 0 && { 'grpc-timeout': timeoutText(timeoutMs) }),
      });
      last = { timeoutMs, block };
      this.#blocks.set(path, last);
    }
    return this.#connected().request(last.block, handler);
  }

  #connected(): Http2Connection {
    if (this.#connection?.acceptsRequests) return this.#connection;
    this.#connection?.retire();
    const { isThirdParty = false } = this.#options;
    const socket = this.#connect();
    if (!isThirdParty) {
      const made = unlessAnswered(connectTimeoutFor(this.#address.host, connectTimeoutMs), () =>
        socket.destroy(new Error('no connection in time')),
      );
      socket.once('connect', made);
      socket.once('close', made);
    }
    const connection = new Http2Connection(socket, {
      side: 'client',
      streamWindow: 1024 * 1024,
      connectionWindow: 4 * 1024 * 1024,
      maxStreams: 0,
      finishesStreams: isThirdParty,
      // Every call on it fails with the reason.
      onClose: () => {
        void timer?.stop();
        this.#open.delete(connection);
      },
    });
    const timer = isThirdParty ? undefined : every(pingIntervalMs, {}, () => this.#ping(connection));
    this.#open.add(connection);
    this.#connection = connection;
    return connection;
  }

  /** Breaks a connection whose other side has gone without a word. */
  #ping(connection: Http2Connection): void {
    const sent = performance.now();
    const answered = unlessAnswered(this.#pingTimeout.ms, () => {
      if (connection.closed) return;
      this.#pingTimeout.exhausted();
      connection.socket.destroy(new Error('no answer to a ping'));
    });
    connection.ping(() => {
      answered();
      const milliseconds = performance.now() - sent;
      this.#pingTimeout.answered(milliseconds);
      this.#options.onRoundTrip?.(milliseconds);
    });
  }

  #connect(): Socket {
    if (this.#options.socket !== undefined) return this.#options.socket;
    const { tls, url, socketPath } = this.#options;
    if (socketPath !== undefined) return netConnect(socketPath);
    const address = { ...this.#address, noDelay: true, ...tcpKeepalive };
    if (!url.startsWith('https:')) return netConnect(address);
    // An address is not a server name; the certificate is held to the address all the same.
    const servername = isIP(address.host) === 0 ? address.host : '';
    const socket = tlsConnect({ ...address, ...tls?.(), servername, ALPNProtocols: ['h2'] });
    socket.setNoDelay(true);
    return socket;
  }
}

/** Gathers the answer of a call. */
class Call implements StreamHandler {
  readonly #path: string;
  readonly answer: Promise<Buffer>;
  drained: () => void = () => {};
  #resolve!: (message: Buffer) => void;
  fail!: (error: unknown) => void;
  #message: Buffer | undefined;
  #status: { readonly code: number; readonly text: string } | undefined;
  readonly #unframer: Unframer;

  /** `onMessage` takes every message of a streaming answer, which may also have none. */
  constructor(path: string, maxBytes = Number.MAX_SAFE_INTEGER, onMessage?: (message: Buffer) => void) {
    if (onMessage !== undefined) this.#message = Buffer.alloc(0);
    this.#unframer = new Unframer(maxBytes, (message) => {
      this.#message = message;
      onMessage?.(message);
    });
    this.#path = path;
    this.answer = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.fail = reject;
    });
    // Avoids an unhandled rejection if the caller ignores the answer.
    this.answer.catch(() => {});
  }

  onHeaders(headers: Headers): void {
    const code = headers['grpc-status'];
    if (code === undefined) return;
    this.#status = { code: Number(code), text: percentDecode(headers['grpc-message'] ?? '') };
  }

  onData(bytes: Buffer): void {
    try {
      this.#unframer.push(bytes);
    } catch (error) {
      // The other calls on the connection go on.
      this.fail(error);
    }
  }

  onEnd(): void {}

  onDrain(): void {
    this.drained();
  }

  onClose(error: Error | undefined): void {
    if (this.#status?.code === grpcStatus.ok && !this.#unframer.atBoundary)
      this.fail(new GrpcError(grpcStatus.internal, 'the response ends within a message'));
    else if (this.#status?.code === grpcStatus.ok && this.#message !== undefined) this.#resolve(this.#message);
    else if (this.#status?.code === grpcStatus.ok)
      this.fail(new GrpcError(grpcStatus.internal, 'the response has no message'));
    else if (this.#status !== undefined) this.fail(new GrpcError(this.#status.code, this.#status.text));
    else this.fail(error ?? new GrpcError(grpcStatus.unavailable, `${this.#path}: the connection is lost`));
  }
}
