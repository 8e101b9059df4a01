import type { ClientRequest } from 'node:http';

/**
 * Whether a request that got no response was sent on a kept-alive connection just as the server closed it. An idempotent
 * one can be sent again; each attempt uses up a connection, so the retries end.
 */
export function isStaleConnection(request: ClientRequest, error: NodeJS.ErrnoException): boolean {
  return request.reusedSocket && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}
