import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { ApiError } from '../../apimachinery/api-error.ts';
import type { Status } from '../../apimachinery/types/meta-v1.ts';
import { unbracketHost } from '../../lib/host-port.ts';
import { every } from '../../lib/periodic.ts';
import { RelayedWebSocket } from '../../transport/relayed-websocket.ts';
import type { KubeletContext } from '../context.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { fifoBytes, unreadStdinDiscarder } from '../runtime/containerd/quirks.ts';
import { urlOf } from './access.ts';
import { HttpError } from './http-error.ts';
import { findPod, runningContainer, sandboxOf } from './pod-lookup.ts';
import { RuntimeSocket } from './runtime-socket.ts';
import { relaySpdy } from './spdy-relay.ts';

const connectTimeoutMs = 10_000;
const stdinCheckIntervalMs = 1000;

interface StreamOptions {
  readonly tty: boolean;
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
}

const yes = (query: URLSearchParams, ...names: string[]): boolean =>
  names.some((name) => ['1', 'true'].includes(query.get(name) ?? ''));

/** The kubelet's own names and those of the Kubernetes API. */
function streamOptions(query: URLSearchParams): StreamOptions {
  const tty = yes(query, 'tty');
  const options = {
    tty,
    stdin: yes(query, 'input', 'stdin'),
    stdout: yes(query, 'output', 'stdout'),
    // A terminal has one output.
    stderr: !tty && yes(query, 'error', 'stderr'),
  };
  if (!options.stdin && !options.stdout && !options.stderr)
    throw new HttpError(400, 'you must specify at least 1 of stdin, stdout, stderr');
  return options;
}

/** Serves a client of `/exec`, `/attach` or `/portForward`, and resolves at the end of its session. Rejects with an HttpError. `revoked` ends the session with an ApiError. */
export async function serveStream(
  context: KubeletContext,
  workers: PodWorkers,
  request: IncomingMessage,
  head: Buffer,
  revoked: AbortSignal,
): Promise<void> {
  const { socket } = request;
  const url = urlOf(request);
  const relayTo = (target: string): Promise<void> => passThrough(request, socket, head, new URL(target), revoked);
  const [, verb = '', namespace = '', name = '', ...rest] = url.pathname.split('/').map(decodeURIComponent);
  const { runtime, runtimeSocket, logger } = context;
  if (verb === 'portForward') {
    const pod = findPod(workers, namespace, name, rest[0]);
    const ports = url.searchParams
      .getAll('port')
      .flatMap((list) => list.split(','))
      .map(Number);
    return relayTo(await runtime.portForward(await sandboxOf(context, pod), ports));
  }
  const [uid, container] = rest.length > 1 ? rest : [undefined, rest[0]];
  if (container === undefined) throw new HttpError(404, 'page not found');
  const pod = findPod(workers, namespace, name, uid);
  const options = streamOptions(url.searchParams);
  const { status } = await runningContainer(context, pod, container);
  const containerId = status.id;
  if (options.stdin && !options.tty && context.runtimeName === 'containerd') {
    const { servePipedInput } = await import('./piped-input/serve.ts');
    const command = verb === 'attach' ? undefined : url.searchParams.getAll('command');
    if (await servePipedInput(context, { containerId, command, ...options }, request, head, revoked)) return;
  }
  if (verb === 'attach') return relayTo(await runtime.attach({ containerId, ...options }));
  const session = relayTo(await runtime.exec({ containerId, command: url.searchParams.getAll('command'), ...options }));
  if (!options.stdin) return session;
  const discard = unreadStdinDiscarder(runtimeSocket, containerId);
  const checks = every(stdinCheckIntervalMs, { logger }, async () => {
    if (socket.bytesRead < fifoBytes) return;
    await discard().catch((err: unknown) =>
      logger.warn({ err, containerId }, 'cannot discard the unread input of an exec'),
    );
  });
  await session.finally(checks.stop);
}

/** Starts to relay, with the first bytes of the runtime's response. Returns the function that ends the session with a failure. */
function relay(client: Duplex, upstream: Duplex, first: Buffer, isPortForward: boolean): (status: Status) => void {
  const head = first.subarray(0, first.indexOf('\r\n\r\n') + 4);
  client.write(head);
  upstream.pause().unshift(first.subarray(head.length));
  if (/^HTTP\/1.1 101 .*\nupgrade: spdy/is.test(head.toString())) return relaySpdy(client, upstream, isPortForward);

  const relayed = new RelayedWebSocket(upstream);
  client
    .pipe(upstream)
    .on('close', () => client.end())
    .pipe(client);
  const protocol = /\nsec-websocket-protocol: *(\S*)/i.exec(head.toString())?.[1] ?? '';
  return (status) => {
    upstream.unpipe(client).destroy();
    client.end(relayed.lastFrames(status, isPortForward ? undefined : protocol));
  };
}

/**
 * Hands a client's connection over to the runtime's streaming server: its request goes there as it came, but for the path,
 * and from then on the session (SPDY or WebSocket) is relayed. Rejects if the runtime sent nothing: the caller then answers the client.
 */
export function passThrough(
  request: IncomingMessage,
  client: Duplex,
  head: Buffer,
  target: URL,
  revoked: AbortSignal,
): Promise<void> {
  return new Promise((resolve, reject) => {
    revoked.throwIfAborted();
    const upstream = new RuntimeSocket().connect({ host: unbracketHost(target.hostname), port: Number(target.port) });
    const timer = setTimeout(
      () => upstream.destroy(new Error("the runtime's streaming server does not answer")),
      connectTimeoutMs,
    );
    upstream.setNoDelay(true);
    upstream.on('connect', () => {
      clearTimeout(timer);
      const lines = [`${request.method} ${target.pathname}${target.search} HTTP/1.1`, `Host: ${target.host}`];
      for (let at = 0; at < request.rawHeaders.length; at += 2) {
        const name = request.rawHeaders[at] ?? '';
        if (!/^(host|authorization)$/i.test(name)) lines.push(`${name}: ${request.rawHeaders[at + 1]}`);
      }
      upstream.write(`${lines.join('\r\n')}\r\n\r\n`);
    });
    if (head.length > 0) client.unshift(head);
    const isPortForward = request.url?.startsWith('/portForward/') === true;
    let fail: ((status: Status) => void) | undefined;
    upstream.once('data', (first: Buffer) => {
      fail = relay(client, upstream, first, isPortForward);
    });
    revoked.addEventListener('abort', () => {
      const reason: ApiError = revoked.reason;
      if (fail === undefined) upstream.destroy(reason);
      else fail(reason.status);
    });
    upstream.on('error', (error) => {
      clearTimeout(timer);
      // Later errors only end the session: a runtime that closes with input unread resets the connection.
      if (upstream.bytesRead === 0) reject(error);
    });
    client.on('error', () => upstream.destroy());
    client.on('close', () => upstream.destroy());
    upstream.on('close', () => {
      // The client closes last: a closed socket would answer its input with a reset, which discards unread output.
      client.unpipe().resume();
      if (upstream.bytesRead > 0) resolve();
      else reject(new Error("the runtime's streaming server closed the connection without a response"));
    });
  });
}
