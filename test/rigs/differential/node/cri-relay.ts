import { once } from 'node:events';
import { connect, constants, createServer, type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import { connect as connectSocket } from 'node:net';
import { ImageServiceService, RuntimeServiceService } from '../../../../proto/generated/cri/runtime/v1/api.ts';
import type { Scope } from '../../../bench/common/clean-up.ts';

const { runPodSandbox, createContainer, updateContainerResources, stopContainer, execSync } = RuntimeServiceService;
const { pullImage } = ImageServiceService;
const methods = { runPodSandbox, createContainer, updateContainerResources, stopContainer, execSync, pullImage };

type Methods = typeof methods;

/** The calls of each recorded method, oldest first. A call has no `response` while it is in flight, or if it failed. */
export type CriCalls = {
  readonly [Name in keyof Methods]: {
    readonly request: ReturnType<Methods[Name]['requestDeserialize']>;
    response?: ReturnType<Methods[Name]['responseDeserialize']>;
  }[];
};

const frameHeaderBytes = 5;

/** Calls `use` with the one gRPC message that a stream has carried, if any. */
function onMessage(stream: NodeJS.ReadableStream, use: (message: Buffer) => void): void {
  const chunks: Buffer[] = [];
  stream.on('data', (chunk: Buffer) => chunks.push(chunk));
  stream.on('end', () => chunks.length > 0 && use(Buffer.concat(chunks).subarray(frameHeaderBytes)));
}

/** Passes every gRPC call from the socket `path` on to the socket `runtime`, and records those that change a pod. */
export async function startCriRelay(scope: Scope, path: string, runtime: string): Promise<CriCalls> {
  const calls = Object.fromEntries(Object.keys(methods).map((name) => [name, [] as object[]]));
  const upstream = connect('http://localhost', { createConnection: () => connectSocket(runtime) });
  // Either side is killed at the end. A caller learns of a broken link from its own stream.
  const ignore = (): void => {};
  upstream.on('error', ignore);

  function relay(incoming: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    incoming.on('error', ignore);
    if (upstream.destroyed || upstream.closed) {
      incoming.close(constants.NGHTTP2_REFUSED_STREAM);
      return;
    }
    const outgoing = upstream.request(headers);
    outgoing.on('error', () => incoming.close(constants.NGHTTP2_INTERNAL_ERROR));
    incoming.on('close', () => outgoing.close(constants.NGHTTP2_CANCEL));
    incoming.pipe(outgoing);

    const [name, method] = Object.entries(methods).find(([, { path }]) => path === headers[':path']) ?? [];
    const call: { request?: unknown; response?: unknown } = {};
    if (method !== undefined)
      onMessage(incoming, (message) => {
        call.request = method.requestDeserialize(message);
        calls[name!]!.push(call);
      });

    let trailers = {};
    outgoing.on('trailers', (received) => {
      trailers = received;
    });
    outgoing.on('response', (response, flags) => {
      if (incoming.destroyed || incoming.closed) return;
      if (flags & constants.NGHTTP2_FLAG_END_STREAM) return incoming.respond(response, { endStream: true });
      incoming.respond(response, { waitForTrailers: true });
      incoming.on('wantTrailers', () => incoming.sendTrailers(trailers));
      outgoing.pipe(incoming);
      if (method === undefined) return;
      onMessage(outgoing, (message) => {
        call.response = method.responseDeserialize(message);
      });
    });
  }

  const server = createServer().on('stream', relay).listen(path);
  server.on('session', (session) => scope.teardown(() => session.destroy()));
  scope.teardown(() => {
    server.close();
    upstream.destroy();
  });
  await once(server, 'listening');
  return calls as unknown as CriCalls;
}
