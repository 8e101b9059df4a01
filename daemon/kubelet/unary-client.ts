import { RuntimeError, rpcCodes } from '../host/runtime-error.ts';
import { errorMessage } from '../lib/errors.ts';
import { GrpcSession } from '../transport/grpc/client.ts';
import { GrpcError } from '../transport/grpc/status.ts';

const maxResponseBytes = 64 * 1024 * 1024;

/** One method of a generated service definition. */
export interface Method<Request, Response> {
  readonly path: string;
  readonly requestSerialize: (value: Request) => Buffer;
  readonly responseDeserialize: (value: Buffer) => Response;
}

/** Calls of a service beside the kubelet: its runtime, or a plug-in. */
export interface UnaryClient extends Disposable {
  /** Rejects with a RuntimeError. `timeoutMs` 0: waits for as long as it takes. `signal` cancels the call. */
  call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Response>;
  /** Calls a server-streaming method. Resolves to all responses, and only if the stream ends with OK. */
  collect<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Response[]>;
  /** Makes a server-streaming call without a timeout, and calls back for each response without decoding it. */
  follow<Request>(
    method: Method<Request, unknown>,
    request: Request,
    onResponse: (encoded: Buffer) => void,
    signal: AbortSignal,
  ): Promise<void>;
  close(): void;
}

/** The service behind `endpoint` (`unix:///path`). Connects on the first call and again whenever the link is lost. */
export function connectUnary(endpoint: string, headers: Readonly<Record<string, string>> = {}): UnaryClient {
  const socketPath = endpoint.replace(/^unix:(\/\/)?/, '');
  const session = new GrpcSession({
    url: 'http://localhost',
    socketPath,
    headers,
    isThirdParty: true,
    maxResponseBytes,
  });
  let inFlight = 0;
  let isClosed = false;
  async function run<T>(call: () => Promise<T>): Promise<T> {
    if (isClosed) throw new RuntimeError('Unavailable', 'the client is closed');
    inFlight++;
    try {
      return await call();
    } catch (error) {
      const code = error instanceof GrpcError ? (rpcCodes[error.status] ?? 'Unknown') : 'Internal';
      throw new RuntimeError(code, errorMessage(error));
    } finally {
      if (--inFlight === 0 && isClosed) session.close();
    }
  }
  function close(): void {
    isClosed = true;
    if (inFlight === 0) session.close();
  }
  return {
    call: (method, request, timeoutMs, signal) =>
      run(async () =>
        method.responseDeserialize(
          await session.call(method.path, method.requestSerialize(request), timeoutMs, signal),
        ),
      ),
    collect: (method, request, timeoutMs, signal) =>
      run(async () => {
        const messages = await session.collect(method.path, method.requestSerialize(request), timeoutMs, signal);
        return messages.map((message) => method.responseDeserialize(message));
      }),
    follow: (method, request, onResponse, signal) =>
      run(() => session.follow(method.path, method.requestSerialize(request), onResponse, signal)),
    close,
    [Symbol.dispose]: close,
  };
}
