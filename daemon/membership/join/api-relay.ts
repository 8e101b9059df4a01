import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { unbracketHost } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { connectTimeoutFor } from '../../lib/slow-links.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guardListeners, inBackground } from '../../lib/uncaught-errors.ts';
import { trackSockets } from '../../transport/track-sockets.ts';
import type { ServerChoice } from './server-choice.ts';

export interface ApiRelayOptions {
  readonly choice: ServerChoice;
  /** On the loopback address; 0 takes any that is free. */
  readonly port: number;
  readonly logger: Logger;
}

export interface ApiRelay {
  readonly port: number;
  stop(): Promise<void>;
}

const connectWithinMs = 2000;
const checkEveryMs = 1000;

async function reach(server: string): Promise<Socket> {
  const { hostname, port } = new URL(server);
  const host = unbracketHost(hostname);
  const socket = connect({ host, port: Number(port || 443), noDelay: true, ...tcpKeepalive });
  socket.setTimeout(connectTimeoutFor(host, connectWithinMs), () => socket.destroy(new Error('no connection in time')));
  await once(socket, 'connect');
  return socket.setTimeout(0);
}

/** The kernel of a server that hangs still accepts connections, so one that has an alternative must also answer a ping. */
async function reachLive(server: string, choice: ServerChoice): Promise<Socket> {
  const answers = choice.alternativesTo(server).length === 0 || !choice.isReached(server) || choice.answers(server);
  const socket = await reach(server);
  socket.on('error', () => socket.destroy());
  if ((await answers) && !socket.destroyed) return socket;
  socket.destroy();
  throw new Error('the server does not answer');
}

/** The relay's connections to servers. Ends those of a server that is not ready or does not answer, if another does. */
class Upstreams {
  readonly #serverOf = new Map<Socket, string>();
  readonly #checking = new Set<string>();
  readonly #options: ApiRelayOptions;
  /** Set while there are connections. */
  #watch: { readonly timer: Periodic; unsubscribe(): void } | undefined;

  constructor(options: ApiRelayOptions) {
    this.#options = options;
  }

  add(socket: Socket, server: string): void {
    const { choice, logger } = this.#options;
    this.#serverOf.set(socket, server);
    this.#watch ??= {
      timer: every(checkEveryMs, { logger, isAligned: true }, () => this.#checkEach(() => true)),
      unsubscribe: choice.onChange(() => this.#checkEach((each) => choice.isFailing(each))),
    };
    socket.once('close', () => {
      this.#serverOf.delete(socket);
      if (this.#serverOf.size > 0) return;
      void this.#watch?.timer.stop();
      this.#watch?.unsubscribe();
      this.#watch = undefined;
    });
  }

  #checkEach(isDue: (server: string) => boolean): void {
    const { choice, logger } = this.#options;
    for (const server of new Set(this.#serverOf.values())) {
      // A server that stops leaves the list first, and then finishes its requests.
      if (this.#checking.has(server) || !isDue(server) || !choice.servers.includes(server)) continue;
      // Where no other is ready, as without any quorum, its connections stay: it still serves watches and cached reads.
      if (choice.alternativesTo(server).length === 0) continue;
      this.#checking.add(server);
      inBackground(
        logger,
        this.#check(server).finally(() => this.#checking.delete(server)),
      );
    }
  }

  async #check(server: string): Promise<void> {
    const { choice, logger } = this.#options;
    // While its tunnel is dialled again, a server cannot be pinged.
    if (!choice.isFailing(server) && (!choice.isReached(server) || (await choice.answers(server)))) return;
    const other = choice.order().find((each) => choice.alternativesTo(server).includes(each));
    if (other === undefined || !(await choice.answers(other)) || !choice.isFailing(server)) return;
    logger.info({ server }, 'an API server is not ready: connections go to others');
    for (const [socket, its] of this.#serverOf) if (its === server) socket.destroy();
  }
}

/**
 * The Kubernetes API at an address of this node: each connection is passed on, as it is, to the server that the node uses. When
 * that server is lost its connections end, and clients that connect again reach another. When the node moves, they stay.
 */
export async function startApiRelay(options: ApiRelayOptions): Promise<ApiRelay> {
  const { logger, choice } = options;
  const upstreams = new Upstreams(options);
  const pass = async (client: Socket): Promise<void> => {
    client.on('error', () => client.destroy());
    for (const server of choice.order()) {
      let upstream: Socket;
      try {
        upstream = guardListeners(logger, await reachLive(server, choice));
      } catch (error) {
        logger.debug({ server, err: error }, 'server cannot be reached');
        continue;
      }
      upstreams.add(upstream, server);
      upstream.once('close', () => client.destroy());
      client.once('close', () => upstream.destroy());
      if (client.destroyed) upstream.destroy();
      client.pipe(upstream).pipe(client);
      return;
    }
    client.destroy();
  };
  const listener = guardListeners(
    logger,
    createServer({ pauseOnConnect: true, noDelay: true }, (client) =>
      inBackground(logger, pass(guardListeners(logger, client))),
    ),
  );
  const destroySockets = trackSockets(listener);
  await once(listener.listen(options.port, '127.0.0.1'), 'listening');
  return {
    port: (listener.address() as { port: number }).port,
    async stop() {
      const closed = new Promise<void>((resolve) => listener.close(() => resolve()));
      destroySockets();
      await closed;
    },
  };
}
