import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, STATUS_CODES } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { type Access, isLoopbackHost, isOwnOrigin } from './access.ts';
import { failureText } from './failure.ts';
import { type Asset, pageHtml, securityHeaders } from './page.ts';
import { type StreamEnd, subprotocol } from './protocol.ts';

/** A call's JSON body, or a stream's query. */
export type Parameters = Readonly<Record<string, unknown>>;

export type CallHandler = (parameters: Parameters) => Promise<object>;
/** Resolves when the stream has ended. `closed` is aborted when the page hangs up. */
export type StreamHandler = (socket: WebSocket, parameters: Parameters, closed: AbortSignal) => Promise<void>;

export interface HttpOptions {
  readonly port: number;
  readonly access: Access;
  readonly assets: ReadonlyMap<string, Asset>;
  readonly calls: Readonly<Record<string, CallHandler>>;
  readonly streams: Readonly<Record<string, StreamHandler>>;
}

type Reply = Asset & { readonly status: number };

/** An edit carries the largest object twice, as YAML. */
export const maxRequestBytes = 16 << 20;

const json = (status: number, value: object): Reply => ({
  status,
  type: 'application/json',
  body: JSON.stringify(value),
});
const refuse = (status: number, error: string): Reply => json(status, { error });

function handlerAt<T>(table: Readonly<Record<string, T>>, prefix: string, path: string): T | undefined {
  const name = path.slice(prefix.length);
  return path.startsWith(prefix) && Object.hasOwn(table, name) ? table[name] : undefined;
}

async function readParameters(request: IncomingMessage): Promise<Parameters> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    size += chunk.length;
    if (size <= maxRequestBytes) chunks.push(chunk);
  }
  if (size > maxRequestBytes) throw new Error(`the request is larger than ${maxRequestBytes} bytes`);
  return { ...JSON.parse(Buffer.concat(chunks).toString('utf8')) };
}

async function answer(request: IncomingMessage, nonce: string, { access, assets, calls }: HttpOptions): Promise<Reply> {
  const { headers, method } = request;
  const [path = ''] = (request.url ?? '').split('?');
  if (!isLoopbackHost(headers)) return refuse(403, 'the console answers only at 127.0.0.1 and localhost');
  if (method === 'GET') {
    // These are the same for everyone, and say nothing about the cluster.
    const asset = path === '/' ? { type: 'text/html; charset=utf-8', body: pageHtml(nonce) } : assets.get(path);
    return asset === undefined ? refuse(404, 'not found') : { status: 200, ...asset };
  }
  if (method !== 'POST') return refuse(405, 'only GET and POST');
  if (!isOwnOrigin(headers)) return refuse(403, "only the console's own page may call it");
  const secret = /^Bearer (.+)$/.exec(headers.authorization ?? '')?.[1] ?? '';
  if (path === '/session') {
    const session = access.isSession(secret) ? secret : access.redeem(secret);
    return session === undefined ? refuse(401, 'this link has been used or has expired') : json(200, { session });
  }
  if (!access.isSession(secret)) return refuse(401, 'not signed in');
  const handler = handlerAt(calls, '/calls/', path);
  return handler === undefined ? refuse(404, 'not found') : json(200, await handler(await readParameters(request)));
}

async function runStream(handler: StreamHandler, socket: WebSocket, parameters: Parameters): Promise<void> {
  const closed = new AbortController();
  // ws closes the socket after an error, such as a message that is too large.
  socket.on('close', () => closed.abort()).on('error', () => closed.abort());
  const end = await handler(socket, parameters, closed.signal).then(
    (): StreamEnd => ({ end: true }),
    (error: unknown): StreamEnd => ({ end: true, error: failureText(error) }),
  );
  if (closed.signal.aborted) return;
  socket.send(JSON.stringify(end));
  socket.close();
}

/** Returns the stream that a WebSocket asks for, or the HTTP status that refuses it. */
function admit(
  { url = '', headers }: IncomingMessage,
  { access, streams }: HttpOptions,
): { handler: StreamHandler; parameters: Parameters } | number {
  if (!isOwnOrigin(headers)) return 403;
  const [, session = ''] = (headers['sec-websocket-protocol'] ?? '').split(',');
  if (!access.isSession(session.trim())) return 401;
  const [path = '', query = ''] = url.split(/\?(.*)/s);
  const handler = handlerAt(streams, '/streams/', path);
  return handler === undefined ? 404 : { handler, parameters: Object.fromEntries(new URLSearchParams(query)) };
}

function refuseUpgrade(socket: Duplex, status: number): void {
  socket.on('error', () => socket.destroy());
  socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\nconnection: close\r\n\r\n`, () => socket.destroy());
}

/** Serves the page on loopback. Every call and stream needs the page's origin and a session. */
export async function startHttpServer(options: HttpOptions): Promise<{ port: number; stop(): Promise<void> }> {
  const sockets = new WebSocketServer({ noServer: true, maxPayload: 1 << 20, handleProtocols: () => subprotocol });
  const running = new Set<Promise<void>>();
  const server = createServer(async (request, response) => {
    const nonce = randomBytes(16).toString('base64');
    const { status, type, body } = await answer(request, nonce, options).catch((error: unknown) =>
      refuse(400, failureText(error)),
    );
    response.writeHead(status, { ...securityHeaders(nonce), 'content-type': type }).end(body);
  });
  server.on('upgrade', (request, socket, head) => {
    const admitted = admit(request, options);
    if (typeof admitted === 'number') refuseUpgrade(socket, admitted);
    else
      sockets.handleUpgrade(request, socket, head, (opened) => {
        const stream = runStream(admitted.handler, opened, admitted.parameters).finally(() => running.delete(stream));
        running.add(stream);
      });
  });
  try {
    await once(server.listen(options.port, '127.0.0.1'), 'listening');
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === 'EADDRINUSE' ? 'it is in use' : message;
    throw new Error(`cannot listen on port ${options.port}: ${why}; choose another with --port`);
  }
  return {
    port: (server.address() as AddressInfo).port,
    async stop() {
      for (const socket of sockets.clients) socket.terminate();
      server.close();
      server.closeAllConnections();
      await Promise.all(running);
    },
  };
}
