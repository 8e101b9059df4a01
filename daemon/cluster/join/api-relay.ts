import { randomInt } from 'node:crypto';
import { connect, createServer, type Socket } from 'node:net';
import { unbracketHost } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { connectTimeoutFor } from '../../lib/slow-links.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guardListeners, inBackground } from '../../lib/uncaught-errors.ts';
import { Readiness, type ReadinessOptions } from './server-readiness.ts';

export interface ApiRelayOptions extends ReadinessOptions {
  /** On the loopback address; 0 takes any that is free. */
  readonly port: number;
  readonly logger: Logger;
}

export interface ApiRelay {
  readonly port: number;
  stop(): Promise<void>;
}

const connectWithinMs = 2000;

function reach(server: string): Promise<Socket> {
  const { hostname, port } = new URL(server);
  return new Promise((resolve, reject) => {
    const socket = connect({
      host: unbracketHost(hostname),
      port: Number(port || 443),
      noDelay: true,
      ...tcpKeepalive,
    });
    socket.setTimeout(connectTimeoutFor(unbracketHost(hostname), connectWithinMs), () =>
      socket.destroy(new Error('no connection in time')),
    );
    socket.once('error', reject);
    socket.once('connect', () => {
      socket.setTimeout(0);
      socket.off('error', reject);
      resolve(socket);
    });
  });
}

/** Any that is ready first, so that clients spread over them; then those that may have become so. */
function inTurn(servers: readonly string[], readiness: Readiness): string[] {
  const ready = servers.filter((server) => readiness.isReady(server));
  const start = ready.length === 0 ? 0 : randomInt(ready.length);
  return [...ready.slice(start), ...ready.slice(0, start), ...servers.filter((server) => !ready.includes(server))];
}

/**
 * The Kubernetes API at an address of this node: each connection is passed on, as it is, to a server that is ready. When that
 * server is lost its connections end, and clients that connect again reach another.
 */
export async function startApiRelay(options: ApiRelayOptions): Promise<ApiRelay> {
  const { logger, servers } = options;
  const relayed = new Map<Socket, string>();
  const readiness = new Readiness(options, (lost) => {
    const sockets = [...relayed].filter(([, server]) => server === lost).map(([socket]) => socket);
    if (sockets.length > 0) logger.info({ server: lost }, 'an API server is not ready: connections go to others');
    for (const socket of sockets) socket.destroy();
  });
  const pass = async (client: Socket): Promise<void> => {
    client.on('error', () => client.destroy());
    for (const server of inTurn(servers, readiness)) {
      let upstream: Socket;
      try {
        upstream = guardListeners(logger, await reach(server));
      } catch (error) {
        logger.debug({ server, err: error }, 'server cannot be reached');
        continue;
      }
      relayed.set(upstream, server);
      upstream.on('error', () => upstream.destroy());
      upstream.once('close', () => {
        relayed.delete(upstream);
        client.destroy();
      });
      client.once('close', () => upstream.destroy());
      if (client.destroyed) upstream.destroy();
      client.pipe(upstream).pipe(client);
      return;
    }
    client.destroy();
  };
  const clients = new Set<Socket>();
  const listener = guardListeners(
    logger,
    createServer({ pauseOnConnect: true, noDelay: true }, (client) => {
      clients.add(guardListeners(logger, client));
      client.once('close', () => clients.delete(client));
      inBackground(logger, pass(client));
    }),
  );
  await new Promise<void>((resolve, reject) => {
    listener.once('error', reject);
    listener.listen(options.port, '127.0.0.1', () => {
      listener.off('error', reject);
      resolve();
    });
  }).catch((error: unknown) => {
    readiness.stop();
    throw error;
  });
  return {
    port: (listener.address() as { port: number }).port,
    async stop() {
      readiness.stop();
      const closed = new Promise<void>((resolve) => listener.close(() => resolve()));
      for (const client of clients) client.destroy();
      await closed;
    },
  };
}
