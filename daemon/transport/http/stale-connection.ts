import type { ClientRequest } from 'node:http';

/**
 * Whether a request that got no response was sent on a kept-alive connection just as the server closed it. An idempotent
 * one can be sent again; each attempt uses up a connection, so the retries end.
 */
export function isStaleConnection(request: ClientRequest, error: NodeJS.ErrnoException): boolean {
  return request.reusedSocket && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}

/**
 * Options of an agent that keeps connections. It drops an idle one after Go's 90 s, or before the time that the server's
 * Keep-Alive header names, which Node ignores without `timeout`. A connection in use is not limited.
 */
export const keepAliveOptions = { keepAlive: true, timeout: 90_000 } as const;

/** How long a server keeps an idle connection: longer than its clients do, so that no request meets the close. */
export const serverKeepAliveMs = 2 * keepAliveOptions.timeout;
