// Takes each control call through authentication, authorization, the memory budgets and audit, and then runs its method.
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { ApiError, apiError } from '../apimachinery/api-error.ts';
import type { AuthenticatedCall, CallFilters, CallRecord } from '../apimachinery/balsa/call-filters.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { every } from '../lib/periodic.ts';
import { inBackground } from '../lib/uncaught-errors.ts';
import {
  type ControlMethod,
  type Handlers,
  type MethodDefinition,
  requireAdministrator,
} from '../rpc/call-adapters.ts';
import { inProcessCaller } from '../rpc/rest-caller.ts';
import { StoreError } from '../store/store.ts';
import { clientAddressOf } from '../transport/client-address.ts';
import { grpcStatusOf, httpCodeOf } from '../transport/grpc/http-status.ts';
import type { OnDemandMethod } from '../transport/grpc/server.ts';
import type { ServerCall } from '../transport/grpc/server-call.ts';
import { type CallStatus, GrpcError, grpcStatus } from '../transport/grpc/status.ts';
import { type Headers, valuesOf } from '../transport/http2/headers.ts';
import { CallMemory } from './call-memory.ts';

const credentialCheckMs = 1000;

interface ServeOptions {
  readonly filters: CallFilters;
  readonly logger: Logger;
}

function statusOfFailure(error: unknown, logger: Logger): CallStatus {
  if (error instanceof ApiError)
    return { status: grpcStatusOf(error).code, message: error.message, reason: error.reason };
  if (error instanceof GrpcError || error instanceof StoreError)
    return { status: grpcStatus.failedPrecondition, message: error.message.replace(/^etcdserver: /, '') };
  logger.error({ err: error }, 'a control call failed');
  return { status: grpcStatus.internal, message: errorMessage(error) };
}

type Method = MethodDefinition<object, object> & ControlMethod<object, object>;

interface AdmittedCall {
  readonly method: Method;
  readonly call: ServerCall;
  readonly caller: AuthenticatedCall;
  readonly record: CallRecord;
  readonly memory: CallMemory;
}

function decode(method: Method, message: Buffer): object {
  try {
    return method.requestDeserialize(message);
  } catch (error) {
    throw apiError('BadRequest', `the request cannot be read: ${errorMessage(error)}`);
  }
}

async function* requestsOf({ method, call, caller, record, memory }: AdmittedCall): AsyncGenerator<object> {
  for (let isFirst = true; ; isFirst = false) {
    const message = await call.receive();
    if (message === undefined) return;

    const request = decode(method, message);
    memory.holdRequest(message, request);
    call.signal.throwIfAborted();
    if (isFirst) {
      // A client could open a call, and hold its request back until after its credential is revoked.
      await caller.checkCredentials();
      record.noteTarget(request);
      if (method.responseStream) record.started();
    }
    call.signal.throwIfAborted();
    yield request;
  }
}

/** The call's connections to the Kubernetes API. */
function apiConnectionsOf(
  { method, caller, memory }: AdmittedCall,
  onRevoked: (reason: ApiError) => void,
): { connect(): Duplex; close(): void } {
  const open = new Set<Duplex>();
  let isClosed = false;
  return {
    connect() {
      if (isClosed) throw apiError('ServiceUnavailable', 'the call has ended');
      const socket = caller.connect(onRevoked);
      let collected = 0;
      open.add(socket);
      // A streaming method passes an answer on as it reads it. A unary one collects it.
      if (!method.responseStream)
        socket.prependListener('data', (chunk: Buffer) => {
          collected += chunk.length;
          memory.collect(chunk.length);
        });
      return socket.once('close', () => {
        open.delete(socket);
        memory.collect(-collected);
      });
    },
    close() {
      isClosed = true;
      for (const socket of open) socket.destroy();
    },
  };
}

async function runMethod(admitted: AdmittedCall, logger: Logger): Promise<void> {
  const { method, call, caller } = admitted;
  const { signal } = call;
  const fail = (error: unknown): void => call.end(statusOfFailure(error, logger));
  const endsWithCredential = method.responseStream && !method.outlivesCredential;
  const checks = endsWithCredential
    ? every(credentialCheckMs, { logger, isAligned: true }, () => caller.checkCredentials().catch(fail))
    : undefined;

  const connections = apiConnectionsOf(admitted, fail);
  signal.addEventListener('abort', () => {
    // Other methods finish their steps when the client leaves, so that no change stays half made.
    if (endsWithCredential || signal.reason.status === grpcStatus.resourceExhausted) connections.close();
  });

  function send(reply: object): Promise<void> {
    try {
      if (endsWithCredential) caller.checkCertificate();
    } catch (error) {
      fail(error);
    }
    return call.send(method.responseSerialize(reply));
  }

  try {
    const api = inProcessCaller(caller.identity, connections.connect);
    await method.run(api, { requests: requestsOf(admitted), send, signal });
  } finally {
    void checks?.stop();
    connections.close();
  }
}

async function serveCall(
  method: Method,
  call: ServerCall,
  { headers, socket }: { readonly headers: Headers; readonly socket: TLSSocket },
  { filters, logger }: ServeOptions,
): Promise<void> {
  const head = {
    method: 'POST',
    url: method.path,
    headers,
    socket,
    valuesOf: (name: string) => valuesOf(headers, name),
  };
  const record = filters.record(head);
  const memory = new CallMemory(call, headers, clientAddressOf(socket) ?? '');
  try {
    const caller = await filters.authenticate(head, record);
    if (method.onlyAdministrators !== undefined) requireAdministrator(caller.identity, method.onlyAdministrators);
    memory.chargeTo(caller.identity);
    await runMethod({ method, call, caller, record, memory }, logger);
    call.end({ status: grpcStatus.ok, message: '' });
  } catch (error) {
    if (!call.signal.aborted) call.end(statusOfFailure(error, logger));
  } finally {
    memory.release();
    record.end(httpCodeOf(call.signal.reason.status));
  }
}

/** Returns the methods of a generated service for the gRPC server, by path. */
export function serveService<Service extends object>(
  service: Service,
  handlers: Handlers<Service>,
  options: ServeOptions,
): [string, OnDemandMethod][] {
  return Object.entries(service).map(([name, definition]) => {
    const method: Method = { ...definition, ...handlers[name as keyof Service] };
    const served: OnDemandMethod = {
      onDemand: (call, headers, socket) =>
        inBackground(options.logger, serveCall(method, call, { headers, socket: socket as TLSSocket }, options)),
    };
    return [method.path, served];
  });
}
