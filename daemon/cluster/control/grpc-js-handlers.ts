// Runs the handlers of volumes and backups, which are written against the types of grpc-js.
import { Duplex } from 'node:stream';
import type { handleBidiStreamingCall, handleUnaryCall, ServerDuplexStream } from '@grpc/grpc-js';
import { duplex, unary } from './call-adapters.ts';
import type { RestCaller } from './rest-caller.ts';

export interface CallAdapters {
  unary<In, Out>(handle: (caller: RestCaller, request: In) => Promise<Out>): handleUnaryCall<In, Out>;
  duplex<In, Out>(
    handle: (caller: RestCaller, call: ServerDuplexStream<In, Out>) => Promise<void>,
  ): handleBidiStreamingCall<In, Out>;
}

export const adapterShim: CallAdapters = {
  unary: (handle) => unary(handle) as never,
  duplex: (handle) =>
    duplex(async (caller, { requests, send, signal }) => {
      const stream = new Duplex({ objectMode: true, write: (reply, _, done) => void send(reply).then(() => done()) });
      signal.addEventListener('abort', () => stream.emit('cancelled'));
      await handle(caller, Object.assign(stream, { iterator: () => requests }) as never);
      await new Promise((resolve) => stream.end(resolve));
    }) as never,
};
