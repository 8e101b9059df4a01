import { isIP, connect as netConnect, type Socket } from 'node:net';
import { connect as tlsConnect } from 'node:tls';
import { unbracketHost } from '../../lib/host-port.ts';
import { every } from '../../lib/periodic.ts';
import { Http2Connection } from '../http2/connection.ts';
import { errorCode } from '../http2/frames.ts';
import type { Headers } from '../http2/headers.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import type { Http2Stream, StreamHandler } from '../http2/stream.ts';
import { AdaptiveTimeout, within } from './adaptive-timeout.ts';
import { frame, Unframer } from './framing.ts';
import { GrpcError, grpcStatus } from './status.ts';

export interface GrpcSessionOptions {
  readonly url: string;
  /** Read for each new connection. */
  readonly tls: (() => { readonly cert: string; readonly key: string; readonly ca: string } | undefined) | undefined;
  /** Sent along with every call. */
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Milliseconds between two pings of a connection, and how long the two kernels may take to make one. After a network has been down,
 * TCP by itself tries again ever more rarely: what does not get through is given up, and made anew.
 */
const pingInterval = 1_000;
const connectTimeout = 2_000;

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
  readonly #blocks = new Map<string, Buffer>();
  readonly #timeoutMs = new AdaptiveTimeout();
  #connection: Http2Connection | undefined;

  constructor(options: GrpcSessionOptions) {
    this.#options = options;
    const { hostname, port } = new URL(options.url);
    // A URL has brackets around an IPv6 address; a socket's address has none.
    this.#address = { host: unbracketHost(hostname), port: Number(port) };
  }

  upload(path: string): GrpcUpload {
    const call = new Call(path);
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

  /** Rejects when there is no answer within so many milliseconds. */
  async call(path: string, request: Uint8Array, timeout: number): Promise<Buffer> {
    const call = new Call(path);
    const stream = this.#request(path, call);
    const timer = setTimeout(() => {
      call.fail(new GrpcError(grpcStatus.deadlineExceeded, 'timed out'));
      stream.reset(errorCode.cancel);
    }, timeout);
    stream.write(frame(request));
    stream.end();
    try {
      return await call.answer;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Sends at once what else would go out at the end of this turn of the event loop. */
  flush(): void {
    this.#connection?.writer.flush();
  }

  close(): void {
    this.#connection?.close();
    this.#connection = undefined;
  }

  #request(path: string, handler: StreamHandler): Http2Stream {
    let block = this.#blocks.get(path);
    if (block === undefined) {
      const { url, headers } = this.#options;
      block = encodeHeaders({
        ':method': 'POST',
        ':scheme': url.startsWith('https:') ? 'https' : 'http',
        ':path': path,
        ':authority': new URL(url).host,
        'content-type': 'application/grpc',
        te: 'trailers',
        ...headers,
      });
      this.#blocks.set(path, block);
    }
    return this.#connected().request(block, handler);
  }

  #connected(): Http2Connection {
    if (this.#connection !== undefined && !this.#connection.closed) return this.#connection;
    const socket = this.#connect();
    const made = within(connectTimeout, () => socket.destroy(new Error('no connection in time')));
    socket.once('connect', made);
    socket.once('close', made);
    const connection = new Http2Connection(socket, {
      side: 'client',
      streamWindow: 1024 * 1024,
      connectionWindow: 4 * 1024 * 1024,
      maxStreams: 0,
      // Every call on it fails with the reason.
      onClose: () => void timer.stop(),
    });
    const timer = every(pingInterval, {}, () => this.#ping(connection));
    this.#connection = connection;
    return connection;
  }

  /** Breaks a connection whose other side has gone without a word. */
  #ping(connection: Http2Connection): void {
    const sent = performance.now();
    const answered = within(this.#timeoutMs.ms, () => {
      if (connection.closed) return;
      this.#timeoutMs.exhausted();
      connection.socket.destroy(new Error('no answer to a ping'));
    });
    connection.ping(() => {
      answered();
      this.#timeoutMs.answered(performance.now() - sent);
    });
  }

  #connect(): Socket {
    const { tls, url } = this.#options;
    const address = { ...this.#address, noDelay: true, keepAlive: true };
    if (!url.startsWith('https:')) return netConnect(address);
    // An address is not a server name; the certificate is held to the address all the same.
    const servername = isIP(address.host) === 0 ? address.host : '';
    const socket = tlsConnect({ ...address, ...tls?.(), servername, ALPNProtocols: ['h2'] });
    socket.setNoDelay(true);
    return socket;
  }
}

/** Gathers the one answer of a call. */
class Call implements StreamHandler {
  readonly #path: string;
  readonly answer: Promise<Buffer>;
  drained: () => void = () => {};
  #resolve!: (message: Buffer) => void;
  fail!: (error: unknown) => void;
  #message: Buffer | undefined;
  #status: { readonly code: number; readonly text: string } | undefined;
  readonly #unframer = new Unframer(Number.MAX_SAFE_INTEGER, (message) => {
    this.#message = message;
  });

  constructor(path: string) {
    this.#path = path;
    this.answer = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.fail = reject;
    });
    // Whoever does not care for the answer need not take care of its failure.
    this.answer.catch(() => {});
  }

  onHeaders(headers: Headers): void {
    const code = headers['grpc-status'];
    if (code === undefined) return;
    this.#status = { code: Number(code), text: decodeURIComponent(headers['grpc-message'] ?? '') };
  }

  onData(bytes: Buffer): void {
    this.#unframer.push(bytes);
  }

  onEnd(): void {}

  onDrain(): void {
    this.drained();
  }

  onClose(error: Error | undefined): void {
    if (this.#status?.code === grpcStatus.ok && this.#message !== undefined) this.#resolve(this.#message);
    else if (this.#status !== undefined) this.fail(new GrpcError(this.#status.code, this.#status.text));
    else this.fail(error ?? new GrpcError(grpcStatus.unavailable, `${this.#path}: the connection is lost`));
  }
}
