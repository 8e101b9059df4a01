import type { Server, Socket } from 'node:net';

/**
 * Keeps track of a server's connections, and returns the function that destroys them all. `server.close` waits for every connection,
 * and `closeAllConnections` misses those that are upgraded or still in the TLS handshake.
 */
export function trackSockets(server: Server): () => void {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  return () => {
    for (const socket of sockets) socket.destroy();
  };
}
