import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from 'node:http2';
import type { Socket } from 'node:net';
import { errorMessage } from '../lib/errors.ts';
import { runningTimeout } from '../lib/running-timeout.ts';
import { frame, Unframer } from '../transport/grpc/framing.ts';
import { GrpcError, grpcStatus } from '../transport/grpc/status.ts';

export interface CallLimits {
  /** 0: no timeout. */
  readonly timeoutMs: number;
  readonly maxResponseBytes: number;
  readonly signal?: AbortSignal | undefined;
}

/** `grpc-timeout` has at most eight digits. */
const maxTimeoutValue = 99_999_999;

/** Starts HTTP/2 without TLS on `socket`. The session's errors reach the calls that are in flight. */
export function grpcSession(socket: Socket, authority: string): ClientHttp2Session {
  return connect(`http://${authority}`, {
    createConnection: () => socket,
    // In MiB. With the default of 10, large responses make Node refuse other calls.
    maxSessionMemory: 1024,
    settings: { enablePush: false, initialWindowSize: 1 << 20 },
  }).on('error', () => {});
}

function statusMessage(headers: IncomingHttpHeaders): string {
  const text = String(headers['grpc-message'] ?? '');
  try {
    return decodeURIComponent(text);
  } catch {
    return text; // gRPC asks that a badly encoded message be kept.
  }
}

/**
 * Makes one unary gRPC call, and rejects with a GrpcError. The kubelet makes several a second for as long as it runs, and the
 * resolver, load balancer and retry layers of grpc-js would be most of their cost.
 */
export function callGrpc(
  session: ClientHttp2Session,
  path: string,
  request: Uint8Array,
  { timeoutMs, maxResponseBytes, signal }: CallLimits,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const timeout =
      timeoutMs <= maxTimeoutValue
        ? `${Math.ceil(timeoutMs)}m`
        : `${Math.min(Math.ceil(timeoutMs / 1000), maxTimeoutValue)}S`;
    const stream = session.request({
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(timeoutMs === 0 ? {} : { 'grpc-timeout': timeout }),
    });
    const began = performance.now();
    const timedOut = (): GrpcError => new GrpcError(grpcStatus.deadlineExceeded, 'context deadline exceeded');
    const fail = (error: unknown): void => {
      cancelTimeout?.();
      reject(error);
      stream.close(constants.NGHTTP2_CANCEL);
    };
    const cancelTimeout = timeoutMs === 0 ? undefined : runningTimeout(timeoutMs, () => fail(timedOut()));
    let response: Buffer | undefined;
    let hasStatus = false;
    const messages = new Unframer(maxResponseBytes, (message) => {
      response = message;
    });
    const onHeaders = (headers: IncomingHttpHeaders): void => {
      const code = headers['grpc-status'];
      if (code === undefined) return;
      hasStatus = true;
      if (code !== '0') fail(new GrpcError(Number(code), statusMessage(headers)));
    };
    let cause: unknown = 'the connection was closed';
    stream.on('response', onHeaders).on('trailers', onHeaders);
    stream.on('data', (chunk: Buffer) => {
      try {
        messages.push(chunk);
      } catch (error) {
        fail(error);
      }
    });
    stream.on('error', (error) => {
      cause = error.cause ?? error;
    });
    const cancel = (): void => fail(new GrpcError(grpcStatus.cancelled, 'context canceled'));
    signal?.addEventListener('abort', cancel);
    stream.on('close', () => {
      cancelTimeout?.();
      signal?.removeEventListener('abort', cancel);
      if (hasStatus && response !== undefined) resolve(response);
      else if (hasStatus) reject(new GrpcError(grpcStatus.internal, 'the response has no message'));
      // A Go server resets the stream when `grpc-timeout` has passed.
      else if (timeoutMs > 0 && stream.rstCode === constants.NGHTTP2_CANCEL && performance.now() - began >= timeoutMs)
        reject(timedOut());
      else reject(new GrpcError(grpcStatus.unavailable, errorMessage(cause)));
    });
    if (signal?.aborted) cancel();
    else stream.end(frame(request));
  });
}
