import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { Server, ServerCredentials } from '@grpc/grpc-js';
import type { Logger } from '../../lib/logger.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import type { AcceptConnection } from '../shared-port/port-router.ts';

/**
 * Accepts connections for a grpc-js server, whose own listener has no TCP keepalive. Its pings are no substitute: they would also cut
 * off a client that is suspended, or that waits for its pager. `close` ends only the listener.
 */
export async function listenForGrpcJs(
  server: Server,
  credentials: ServerCredentials,
  { host, port }: { readonly host: string; readonly port: number },
  logger: Logger,
): Promise<{ readonly port: number; readonly accept: AcceptConnection; close(): void }> {
  const listener = createServer(tcpKeepalive);
  await once(listener.listen(port, host), 'listening');
  const injector = server.createConnectionInjector(credentials);
  listener.on('connection', (socket) => injector.injectConnection(socket));
  listener.on('error', (err) => logger.error({ err }, 'the listener failed'));
  return {
    port: (listener.address() as AddressInfo).port,
    accept: (socket) => void (listener.listening ? injector.injectConnection(socket) : socket.destroy()),
    close: () => void listener.close(),
  };
}
