// Applies the limits for clients without credentials to Node's HTTP/1.1 servers.
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { admitConnection, requestBytes, unauthenticatedConnections } from '../connection-limits.ts';

/** The bytes of each connection's unanswered requests. A client can send many requests and read no response. */
const unanswered = new WeakMap<Socket, { bytes: number }>();

const measureOf = (held: { bytes: number }) => (): number => held.bytes;

/** Counts a request until its response is over. An upgrade has no response, and counts until the connection ends. */
export function countRequest({ socket, url = '', rawHeaders }: IncomingMessage, response?: ServerResponse): void {
  if (!unauthenticatedConnections.has(socket)) return;

  const bytes = requestBytes([url, ...rawHeaders]);
  const held = unanswered.getOrInsertComputed(socket, () => ({ bytes: 0 }));
  held.bytes += bytes;
  response?.once('close', () => {
    held.bytes -= bytes;
  });

  unauthenticatedConnections.onRequest(socket);
  unauthenticatedConnections.onBuffered(socket, measureOf(held));
}

/** For an HTTP or HTTPS server with a port of its own. If it checks credentials, it must call `markAuthenticated`. */
export function limitConnections(server: Server): void {
  server.on('connection', admitConnection).on('request', countRequest);
}
