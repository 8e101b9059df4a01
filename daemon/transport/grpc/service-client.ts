// A typed client for any generated service definition:
//
//     using control = connectService(ControlService, { target: [{ host, port }], ...controlChannelOptions(tls) });
//     const status = await control.status({}, { timeoutMs: 3000 });
//     for await (const event of control.watch(request, { signal })) ...
//
// A call that fails rejects with a GrpcError, whose message is the server's own.
import { type CallOptions, type Channel, type ChannelOptions, GrpcChannel } from './channel.ts';
import { GrpcError, grpcStatus } from './status.ts';

interface MethodDefinition {
  readonly path: string;
  readonly requestStream: boolean;
  readonly responseStream: boolean;
  readonly requestSerialize: (request: never) => Buffer;
  readonly responseDeserialize: (bytes: Buffer) => unknown;
}

export type ServiceDefinition = Readonly<Record<string, MethodDefinition>>;

type RequestOf<M extends MethodDefinition> = Parameters<M['requestSerialize']>[0];
type ReplyOf<M extends MethodDefinition> = ReturnType<M['responseDeserialize']>;

/**
 * Streamed requests are any iterable: a generator, or a PassThrough in object mode. If it throws, the call is cancelled
 * and rejects with that error. A call with streamed replies begins with the loop over them, and leaving the loop cancels it.
 */
type Method<M extends MethodDefinition> = (
  request: M['requestStream'] extends true ? Iterable<RequestOf<M>> | AsyncIterable<RequestOf<M>> : RequestOf<M>,
  options?: CallOptions,
) => M['responseStream'] extends true ? AsyncIterable<ReplyOf<M>> : Promise<ReplyOf<M>>;

/** Disposing of a client closes its channel, which fails the calls that still wait for a connection: write `return await`. */
export type ServiceClient<S extends ServiceDefinition> = { readonly [Name in keyof S]: Method<S[Name]> } & Disposable;

async function onlyReply(replies: AsyncIterable<unknown>): Promise<unknown> {
  let only: unknown;
  for await (const reply of replies) {
    if (only !== undefined) throw new GrpcError(grpcStatus.internal, 'the response has more than one message');
    only = reply;
  }
  if (only === undefined) throw new GrpcError(grpcStatus.internal, 'the response has no message');
  return only;
}

function methodOn(channel: Channel, method: MethodDefinition): (request: never, options?: CallOptions) => unknown {
  async function* encoded(requests: AsyncIterable<never>): AsyncGenerator<Buffer> {
    for await (const request of requests) yield method.requestSerialize(request);
  }
  async function* replies(request: never, options?: CallOptions): AsyncGenerator<unknown> {
    const bytes = method.requestStream ? encoded(request) : method.requestSerialize(request);
    for await (const reply of channel.call(method.path, bytes, options)) yield method.responseDeserialize(reply);
  }
  return method.responseStream ? replies : (request, options) => onlyReply(replies(request, options));
}

/** Several services can share one channel. */
export function serviceClient<S extends ServiceDefinition>(service: S, channel: Channel): ServiceClient<S> {
  const methods = Object.entries(service).map(([name, method]) => [name, methodOn(channel, method)]);
  return { ...Object.fromEntries(methods), [Symbol.dispose]: () => channel[Symbol.dispose]() };
}

/** Returns a client with a channel of its own, which connects at the first call. */
export const connectService = <S extends ServiceDefinition>(service: S, options: ChannelOptions): ServiceClient<S> =>
  serviceClient(service, new GrpcChannel(options));
