import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import type { Server, ServerCredentials } from '@grpc/grpc-js';
import { within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import type { AcceptConnection } from '../shared-port/port-router.ts';
import { trackSockets } from '../track-sockets.ts';

/** How long a stop waits for calls in flight. */
const stopTimeoutMs = 1000;

/**
 * Accepts connections for a grpc-js server, whose own listener has no TCP keepalive. Its pings are no substitute: they would also cut
 * off a client that is suspended, or that waits for its pager. `stop` also shuts the grpc-js server down.
 */
export async function listenForGrpcJs(
  server: Server,
  credentials: ServerCredentials,
  { host, port }: { readonly host: string; readonly port: number },
  logger: Logger,
): Promise<{ readonly port: number; readonly accept: AcceptConnection; stop(): Promise<void> }> {
  const listener = createServer(tcpKeepalive);
  await once(listener.listen(port, host), 'listening');
  const injector = server.createConnectionInjector(credentials);
  const destroySockets = trackSockets(listener);
  listener.on('connection', (socket) => injector.injectConnection(socket));
  listener.on('error', (err) => logger.error({ err }, 'the listener failed'));
  return {
    port: (listener.address() as AddressInfo).port,
    accept: (socket) => void (listener.listening ? listener.emit('connection', socket) : socket.destroy()),
    async stop() {
      listener.close();
      await within(stopTimeoutMs, new Promise((resolve) => server.tryShutdown(resolve)));
      server.forceShutdown();
      // grpc-js leaves a connection open if its client does not close it, or if it is still in the TLS handshake.
      destroySockets();
    },
  };
}
