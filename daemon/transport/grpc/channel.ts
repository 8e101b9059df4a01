// Calls of bytes over grpc-js, which resolves names, chooses among addresses and reconnects. service-client.ts adds the types.

import { checkServerIdentity } from 'node:tls';
import * as grpc from '@grpc/grpc-js';
import { anyOf, type TargetAddress } from './any-address.ts';
import { GrpcError, grpcStatus, reasonTrailer } from './status.ts';

export type CallHeaders = Readonly<Record<string, string | readonly string[]>>;

export interface CallOptions {
  /** Ends the call with the status `cancelled`. */
  readonly signal?: AbortSignal | undefined;
  /** For the whole call, including the wait for a connection. The server is told it. */
  readonly timeoutMs?: number | undefined;
  /** A function is called only when there is a connection to a verified server. The call rejects with what it throws. */
  readonly headers?: CallHeaders | (() => Promise<CallHeaders>) | undefined;
  readonly onHeaders?: (headers: Readonly<Record<string, string | Buffer>>) => void;
}

export interface Channel extends Disposable {
  /** Yields the replies of one call, which begins with the loop over them. Leaving the loop cancels it. */
  call(path: string, requests: Buffer | AsyncIterable<Buffer>, options?: CallOptions): AsyncIterable<Buffer>;
}

/** Certificates and the key are PEM. */
export interface ChannelTls {
  /** If absent, the CAs that Node trusts. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** Sent in the handshake in place of the target's host. */
  readonly serverName?: string | undefined;
  /** The server's certificate must be valid for all of these names and addresses. By default, for the name sent. */
  readonly names?: readonly string[] | undefined;
}

export interface ChannelOptions {
  /** Addresses, of which the first that answers is used; or a gRPC target, such as `unix:///path` or `dns:host:port`. */
  readonly target: string | readonly TargetAddress[];
  /** If absent, the connection is not encrypted. */
  readonly tls?: ChannelTls | undefined;
  /** The default is 4 MiB. */
  readonly maxReplyBytes?: number;
  /** Channel options of grpc-js, such as `grpc.keepalive_time_ms`. */
  readonly settings?: Readonly<Record<string, string | number>>;
}

/** grpc-js drops the replies that are unread when a call fails, so some are read before the caller asks. */
const readAhead = 16;

function credentialsOf(tls: ChannelTls | undefined): grpc.ChannelCredentials {
  if (tls === undefined) return grpc.credentials.createInsecure();
  const [ca, key, cert] = [tls.ca, tls.key, tls.cert].map((pem) => (pem === undefined ? null : Buffer.from(pem)));
  return grpc.credentials.createSsl(ca, key, cert, {
    checkServerIdentity: (sent, certificate) =>
      (tls.names ?? [sent]).map((name) => checkServerIdentity(name, certificate)).find((error) => error !== undefined),
  });
}

function metadataOf(headers: CallHeaders): grpc.Metadata {
  const metadata = new grpc.Metadata();
  for (const [name, values] of Object.entries(headers)) {
    try {
      for (const value of [values].flat()) metadata.add(name, value);
    } catch {
      // The error of grpc-js quotes the value, which may be a token.
      throw new Error(`the header ${name} has characters that gRPC cannot carry`);
    }
  }
  return metadata;
}

export class GrpcChannel implements Channel {
  readonly #channel: grpc.Channel;

  /** Throws if the certificates or the key cannot be used. */
  constructor({ target, tls, maxReplyBytes, settings }: ChannelOptions) {
    // grpc-js would log a proxy's failure, which the caller reports.
    if (settings?.['grpc.http_connect_target'] && process.env['GRPC_VERBOSITY'] === undefined)
      grpc.setLogVerbosity(grpc.logVerbosity.NONE);
    this.#channel = new grpc.Channel(typeof target === 'string' ? target : anyOf(target), credentialsOf(tls), {
      // grpc-js would send even loopback traffic to `https_proxy` or `http_proxy`.
      'grpc.enable_http_proxy': 0,
      ...(tls?.serverName !== undefined && { 'grpc.ssl_target_name_override': tls.serverName }),
      ...(maxReplyBytes !== undefined && { 'grpc.max_receive_message_length': maxReplyBytes }),
      ...settings,
    });
  }

  get isConnected(): boolean {
    return this.#channel.getConnectivityState(false) === grpc.connectivityState.READY;
  }

  get isClosed(): boolean {
    return this.#channel.getConnectivityState(false) === grpc.connectivityState.SHUTDOWN;
  }

  async *call(
    path: string,
    requests: Buffer | AsyncIterable<Buffer>,
    options: CallOptions = {},
  ): AsyncGenerator<Buffer> {
    const { signal, timeoutMs = Infinity, headers = {}, onHeaders } = options;
    const cancelled = (): GrpcError => new GrpcError(grpcStatus.cancelled, 'the call was cancelled');
    if (signal?.aborted) throw cancelled();
    if (this.isClosed) throw new GrpcError(grpcStatus.unavailable, 'the client is closed');
    const metadata = metadataOf(typeof headers === 'function' ? {} : headers);
    const call = this.#channel.createCall(path, Date.now() + timeoutMs, null, null, null);

    const replies: Buffer[] = [];
    let outcome: { readonly error?: unknown } | undefined;
    let wakeReader = (): void => {};
    let wakeWriter = (): void => {};
    const end = (error?: unknown): void => {
      outcome ??= { error };
      wakeReader();
      wakeWriter();
    };
    const fail = (error: unknown): void => {
      if (outcome === undefined) call.cancelWithStatus(grpcStatus.cancelled, 'Cancelled on client');
      end(error);
    };
    const abort = (): void => {
      fail(cancelled());
      replies.length = 0;
      outcome = { error: cancelled() };
    };
    const sendAll = async (messages: AsyncIterable<Buffer>): Promise<void> => {
      for await (const message of messages) {
        if (outcome !== undefined) return;
        await new Promise<void>((resolve) => {
          wakeWriter = resolve;
          call.sendMessageWithContext({ callback: () => resolve() }, message);
        });
        if (outcome !== undefined) return;
      }
      if (outcome === undefined) call.halfClose();
    };

    if (typeof headers === 'function')
      call.setCredentials(
        grpc.credentials.createFromMetadataGenerator((_, done) => {
          headers()
            .then(metadataOf)
            .then((given) => done(null, given), fail);
        }),
      );
    call.start(metadata, {
      onReceiveMetadata: (received) => onHeaders?.(received.getMap()),
      onReceiveMessage(reply: Buffer) {
        if (outcome === undefined && replies.push(reply) < readAhead) call.startRead();
        wakeReader();
      },
      onReceiveStatus: ({ code, details, metadata }) =>
        end(
          code === grpc.status.OK
            ? undefined
            : new GrpcError(code, details, metadata.get(reasonTrailer)[0]?.toString()),
        ),
    });
    signal?.addEventListener('abort', abort);
    try {
      call.startRead();
      if (Buffer.isBuffer(requests)) {
        call.sendMessageWithContext({}, requests);
        call.halfClose();
      } else sendAll(requests).catch(fail);

      while (replies.length > 0 || outcome === undefined) {
        if (replies.length === readAhead && outcome === undefined) call.startRead();
        if (replies.length > 0) yield replies.shift()!;
        else await new Promise<void>((resolve) => (wakeReader = resolve));
      }
      if (outcome.error !== undefined) throw outcome.error;
    } finally {
      signal?.removeEventListener('abort', abort);
      if (outcome === undefined) fail(cancelled());
    }
  }

  /** Calls that have reached the server go on until they end. */
  [Symbol.dispose](): void {
    this.#channel.close();
  }
}
