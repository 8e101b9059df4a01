import { isIP } from 'node:net';
import { AuthenticateRequest, AuthenticateResponse } from '../../../proto/generated/etcd/messages.ts';
import { unbracketHost } from '../../lib/host-port.ts';
import { type CallHeaders, type CallOptions, type ChannelTls, GrpcChannel } from '../../transport/grpc/channel.ts';
import { GrpcError, grpcStatus, hasStatus, statusOf } from '../../transport/grpc/status.ts';
import { StoreError, type StoreErrorCode } from '../store.ts';
import { storeErrorTable } from '../store-error-table.ts';

/** Read for each connection. */
export type ClientTls = Pick<ChannelTls, 'ca' | 'cert' | 'key'>;

export interface ConnectionOptions {
  readonly tls?: ClientTls | undefined;
  readonly credentials?: { readonly user: string; readonly password: string };
}

/** etcd's texts are its protocol: its errors share gRPC codes, and its own client tells them apart in this way. */
const codesByMessage = new Map(
  Object.entries(storeErrorTable).map(([code, { message }]) => [message, code as StoreErrorCode]),
);
const codesByStatus = new Map<number, StoreErrorCode>([
  [grpcStatus.unavailable, 'unavailable'],
  [grpcStatus.deadlineExceeded, 'timeout'],
  [grpcStatus.invalidArgument, 'invalid_argument'],
  [grpcStatus.resourceExhausted, 'too_many_requests'],
  [grpcStatus.dataLoss, 'corrupt'],
]);

/** Throws a gRPC error as a `StoreError`, by etcd's message or else by the status code. */
function throwStoreError(error: unknown): never {
  const { status, message } = statusOf(error);
  const code = codesByMessage.get(message) ?? codesByStatus.get(status) ?? 'unavailable';
  const cause = message
    .replace(/^No connection established\. Last error: (Error: )?/, '')
    .replace(/\.?\s*Resolution note:.*$/s, '');
  throw new StoreError(code, cause || `gRPC status ${status}`);
}

const asBuffer = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

function tlsFor({ ca, cert, key }: ClientTls, target: string): ChannelTls {
  const host = unbracketHost(target.replace(/:\d+$/, ''));
  // TLS knows no addresses as server names; with none given gRPC would send the address.
  return { ca, cert, key, ...(isIP(host) !== 0 && { serverName: 'etcd', names: [host] }) };
}

const settings = {
  // A window is all that arrives in a turn of the event loop: with the default 64 KiB, a busy server's watch falls behind.
  'grpc-node.flow_control_window': 4 << 20,
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
  // `Endpoints` decides when to connect again and what may be repeated.
  'grpc.use_local_subchannel_pool': 1,
  'grpc.enable_retries': 0,
};

/** One connection to one member of etcd, with a user's token where there is one. Its calls reject with StoreError. */
export class Connection {
  readonly #channel: GrpcChannel;
  readonly #login: ConnectionOptions['credentials'];
  #headers: CallHeaders = {};
  #reads = new AbortController();

  /** `target`: `host:port`. */
  constructor(target: string, { tls, credentials }: ConnectionOptions) {
    this.#login = credentials;
    const secure = tls && tlsFor(tls, target);
    this.#channel = new GrpcChannel({ target: `dns:${target}`, tls: secure, maxReplyBytes: -1, settings });
  }

  get isOpen(): boolean {
    return this.#channel.isConnected;
  }

  async authenticate(timeoutMs: number): Promise<void> {
    if (this.#login === undefined) return;
    const request = AuthenticateRequest.encode({ name: this.#login.user, password: this.#login.password }).finish();
    const reply = await this.#send('/etcdserverpb.Auth/Authenticate', request, timeoutMs, true).catch(throwStoreError);
    this.#headers = { token: AuthenticateResponse.decode(reply).token };
  }

  /** An encoded request to an encoded response. A token that has expired is renewed once. */
  async call(path: string, request: Uint8Array, timeoutMs: number, isRead: boolean): Promise<Buffer> {
    try {
      return await this.#send(path, request, timeoutMs, isRead);
    } catch (error) {
      if (!hasStatus(error, grpcStatus.unauthenticated) || this.#login === undefined) throwStoreError(error);
      await this.authenticate(timeoutMs);
      return this.#send(path, request, timeoutMs, isRead).catch(throwStoreError);
    }
  }

  /** A call with streamed responses, which begins with the loop over them. */
  async *stream(
    path: string,
    requests: Buffer | AsyncIterable<Buffer>,
    { headers, ...options }: CallOptions & { readonly headers?: CallHeaders } = {},
  ): AsyncGenerator<Buffer> {
    try {
      yield* this.#channel.call(path, requests, { ...options, headers: { ...this.#headers, ...headers } });
    } catch (error) {
      throwStoreError(error);
    }
  }

  /** Fails the reads in flight, so that they are repeated elsewhere. Writes may still succeed. */
  cancelReads(): void {
    this.#reads.abort();
    this.#reads = new AbortController();
  }

  close(): void {
    this.#channel[Symbol.dispose]();
  }

  async #send(path: string, request: Uint8Array, timeoutMs: number, isRead: boolean): Promise<Buffer> {
    const options = { timeoutMs, headers: this.#headers, signal: isRead ? this.#reads.signal : undefined };
    const [response] = await Array.fromAsync(this.#channel.call(path, asBuffer(request), options));
    if (response === undefined) throw new GrpcError(grpcStatus.internal, 'the response has no message');
    return response;
  }
}
