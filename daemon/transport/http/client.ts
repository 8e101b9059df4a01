// The one client of HTTP/1.1.

import {
  type ClientRequest,
  type Agent as HttpAgent,
  request as httpRequest,
  type IncomingMessage,
  type OutgoingHttpHeaders,
} from 'node:http';
import { type Agent, request as httpsRequest } from 'node:https';
import { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { hostPort } from '../../lib/host-port.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { type Dialer, DialingAgent, type DialOptions, PlainDialingAgent } from './dialer.ts';
import { connectToProxy, ProxyAgent, proxyError, proxyHeaders } from './proxy-agent.ts';
import { credentialsOf, type HttpProxy, type Origin, originOf, proxyFor } from './proxy-environment.ts';
import { isStaleConnection } from './stale-connection.ts';

export interface HttpTarget {
  /** Default: https. */
  readonly protocol?: Origin['protocol'];
  readonly host: string;
  readonly port: number;
  /** With its query. */
  readonly path: string;
  /** `user:password`, for basic authentication. */
  readonly auth?: string | undefined;
}

export interface HttpRequest extends HttpTarget {
  /** Holds the TLS settings and the connections. The request is direct unless this is a `ProxyAgent`. */
  readonly agent: Agent;
  /** For HTTPS with a `DialingAgent`. */
  readonly dialer?: Dialer | undefined;
  readonly servername?: string;
  readonly method?: string | undefined;
  readonly headers?: Readonly<OutgoingHttpHeaders> | undefined;
  readonly body?: string | Uint8Array | Readable | undefined;
  /** Until the end of the response. 'none' is for a stream that `signal` or `idleTimeoutMs` ends. */
  readonly timeoutMs: number | 'none';
  /** How long the connection may move no data. Time in which it waits for the caller to read does not count. */
  readonly idleTimeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
  /** Whether to send it again if a kept connection turns out closed. Default: only a GET. */
  readonly isIdempotent?: boolean;
  /** The message of a timeout. Default: Go's. */
  readonly timeoutMessage?: string;
}

export const targetOf = (url: URL): HttpTarget & Origin => ({
  ...originOf(url),
  path: `${url.pathname}${url.search}`,
  auth: credentialsOf(url),
});

/** In place of Node's global agents, which follow the proxy variables under NODE_USE_ENV_PROXY. */
const directAgents: Partial<Record<Origin['protocol'], HttpAgent>> = {};

function directAgent(protocol: Origin['protocol']): HttpAgent {
  directAgents[protocol] ??= new (protocol === 'http' ? PlainDialingAgent : DialingAgent)({
    keepAlive: true,
    timeout: 5000,
  });
  return directAgents[protocol];
}

/** Opens a request without limits, for callers that handle its socket or its events themselves: upgrades and probes. */
export function openRequest(protocol: Origin['protocol'], options: DialOptions): ClientRequest {
  const agent = options.agent ?? (options.createConnection === undefined ? directAgent(protocol) : undefined);
  const request = (protocol === 'http' ? httpRequest : httpsRequest)({ ...options, protocol: `${protocol}:`, agent });
  // An agent does this only for a connection that it uses again.
  return request.once('socket', (socket) => {
    if (socket instanceof Socket) socket.setKeepAlive(true, tcpKeepalive.keepAliveInitialDelay);
  });
}

/** `proxy`: the one that forwards plain HTTP. HTTPS is tunnelled by the agent. */
function open(request: HttpRequest, proxy: HttpProxy | undefined, tunnelSignal: AbortSignal): ClientRequest {
  const { protocol = 'https', host, port, path, auth, method, agent, servername, body } = request;
  const length = body === undefined || body instanceof Readable ? {} : { 'content-length': Buffer.byteLength(body) };
  const headers = { ...request.headers, ...length };
  const options: DialOptions = { host, port, path, auth, method, headers, tunnelSignal };
  if (protocol === 'https') return openRequest(protocol, { ...options, agent, servername, dialer: request.dialer });
  if (proxy === undefined) return openRequest(protocol, { ...options, agent: false });
  return openRequest(protocol, {
    ...options,
    // A proxy makes the Host header of this, and S3 signs that header without a default port.
    path: `http://${hostPort(host, port).replace(/:80$/, '')}${path}`,
    defaultPort: 80,
    headers: { ...headers, ...proxyHeaders(proxy) },
    createConnection: () => connectToProxy(proxy),
  });
}

/** Node pauses the socket while the response's buffer is full. The silence is then the caller's, not the server's. */
function timeOutWhileReading(sent: ClientRequest, socket: Socket, idleTimeoutMs: number): void {
  const update = (): void => void socket.setTimeout(socket.isPaused() ? 0 : idleTimeoutMs);
  update();
  socket.on('pause', update).on('resume', update);
  sent.once('close', () => socket.off('pause', update).off('resume', update));
}

/** Calls `fail` when the request is cancelled or passes one of its timeouts. */
function enforceLimits(sent: ClientRequest, request: HttpRequest, fail: (error: Error) => void): void {
  const { timeoutMs, idleTimeoutMs, signal, timeoutMessage = 'context deadline exceeded' } = request;
  const expire = (): void => fail(new Error(timeoutMessage));
  const abort = (): void => fail(signal?.reason);
  const deadline = timeoutMs === 'none' ? undefined : setTimeout(expire, timeoutMs).unref();
  // A request that waits for a tunnel has no socket that could time out.
  const tunnelDeadline = idleTimeoutMs ? setTimeout(expire, idleTimeoutMs).unref() : undefined;
  if (idleTimeoutMs)
    sent.setTimeout(idleTimeoutMs, expire).once('socket', (socket) => {
      clearTimeout(tunnelDeadline);
      timeOutWhileReading(sent, socket, idleTimeoutMs);
    });
  signal?.addEventListener('abort', abort);
  sent.once('close', () => {
    clearTimeout(deadline);
    clearTimeout(tunnelDeadline);
    signal?.removeEventListener('abort', abort);
  });
}

/** Resolves with a response of any status, whose body the caller must read or destroy. Follows no redirect. */
export function sendRequest(request: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const { protocol, host, port, agent, body, timeoutMs, method = 'GET', isIdempotent = method === 'GET' } = request;
    request.signal?.throwIfAborted();
    const began = performance.now();
    const proxy = protocol === 'http' && agent instanceof ProxyAgent ? proxyFor({ protocol, host, port }) : undefined;
    const failed = new AbortController();
    const sent = open(request, proxy, failed.signal);
    let response: IncomingMessage | undefined;
    const fail = (error: Error): void => {
      reject(error);
      (response ?? sent).destroy(error);
      failed.abort();
    };
    enforceLimits(sent, request, fail);
    sent.on('response', (message) => {
      if (proxy !== undefined && message.statusCode === 407)
        return fail(proxyError(proxy, 'status 407: check the user and the password in HTTP_PROXY'));
      response = message;
      resolve(message);
    });
    sent.on('error', (error) => {
      // From the response on, its stream reports what breaks.
      if (response !== undefined || failed.signal.aborted) return;
      if (!isIdempotent || !isStaleConnection(sent, error))
        return reject(proxy === undefined ? error : proxyError(proxy, error.message));
      const remainingMs = timeoutMs === 'none' ? timeoutMs : Math.max(1, timeoutMs - (performance.now() - began));
      resolve(sendRequest({ ...request, timeoutMs: remainingMs }));
    });
    // Node closes a request without an error if the server switches protocols unasked.
    sent.on('close', () => response ?? reject(new Error('the connection was closed without a response')));
    if (body instanceof Readable) body.on('error', fail).pipe(sent);
    else sent.end(body);
  });
}

/** The body as text. Throws, and closes the connection, after `maxBytes`. */
export async function* textChunks(response: IncomingMessage, maxBytes: number): AsyncGenerator<string> {
  let bytes = 0;
  for await (const chunk of response.setEncoding('utf8') as AsyncIterable<string>) {
    bytes += Buffer.byteLength(chunk);
    if (bytes > maxBytes) throw new Error(`the response is too large: the limit is ${maxBytes} bytes`);
    yield chunk;
  }
}

/** The whole of `textChunks`. */
export async function readText(message: IncomingMessage, maxBytes: number): Promise<string> {
  let text = '';
  for await (const chunk of textChunks(message, maxBytes)) text += chunk;
  return text;
}

export interface TextResponse {
  readonly code: number;
  readonly text: string;
}

/** Sends a request and reads the whole response. */
export async function requestText(request: HttpRequest & { readonly maxBytes: number }): Promise<TextResponse> {
  const response = await sendRequest(request);
  return { code: response.statusCode ?? 0, text: await readText(response, request.maxBytes) };
}
