// Node accepts one connection for each listening descriptor in a turn of the event loop. A busy server has few turns a second,
// and after a failover thousands of connections wait, so it listens on several descriptors of the same socket.
import { createServer, type Server, type ServerOpts } from 'node:net';

/** More handshakes in one turn would delay the requests of those who are connected. */
export const acceptsPerTurn = 8;

let duplicate: ((fd: number) => number) | undefined;

/** Registers the addon's dup(2). Test clusters run without the addon, and so without further acceptors. */
export function enableAcceptors(duplicateDescriptor: (fd: number) => number): void {
  duplicate = duplicateDescriptor;
}

/** Node has no public API for a listener's descriptor. acceptors.test.ts fails if the private field changes. */
function descriptorOf(server: Server): number | undefined {
  const fd = (server as { _handle?: { fd?: unknown } | null })._handle?.fd;
  return typeof fd === 'number' && fd >= 0 ? fd : undefined;
}

/**
 * Returns further servers that hand their connections to `server`, which must be listening. Its port is open until all are closed.
 * Without its descriptor there are none, and `server` accepts alone.
 */
export function addAcceptors(server: Server, options: ServerOpts, backlog: number): Server[] {
  const own = descriptorOf(server);
  if (own === undefined) return [];
  return Array.from({ length: acceptsPerTurn - 1 }, () => duplicate?.(own) ?? -1)
    .filter((fd) => fd >= 0)
    .map((fd) =>
      createServer(options, (socket) => server.emit('connection', socket))
        .on('error', (error) => server.emit('error', error))
        .listen({ fd }, backlog),
    );
}
