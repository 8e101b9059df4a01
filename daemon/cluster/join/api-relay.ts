import { randomInt } from 'node:crypto';
import { request } from 'node:https';
import { connect, createServer, type Socket } from 'node:net';
import { unbracketHost } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';

export interface ApiRelayOptions {
  /** On the loopback address; 0 takes any that is free. */
  readonly port: number;
  /** Such as `https://10.0.0.1:6443`, read each time, as servers come and go. */
  readonly servers: readonly string[];
  /** PEM; with this certificate servers are asked whether they are ready. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  readonly logger: Logger;
}

export interface ApiRelay {
  readonly port: number;
  stop(): Promise<void>;
}

const checkEveryMs = 1000;
const answerWithinMs = 2000;
const connectWithinMs = 2000;
/** A server that is merely busy misses a check now and then. */
const missesAllowed = 2;

/** Which servers say that they are ready; those not asked yet count as ready. */
class Readiness {
  readonly #misses = new Map<string, number>();
  readonly #options: ApiRelayOptions;
  readonly #onLost: (server: string) => void;
  readonly #agent: ReturnType<typeof liveAgent>;
  readonly #timer: NodeJS.Timeout;

  constructor(options: ApiRelayOptions, onLost: (server: string) => void) {
    this.#options = options;
    this.#onLost = onLost;
    this.#agent = liveAgent(options.tls);
    this.#timer = setInterval(() => {
      // An only server gets every connection, ready or not.
      if (options.servers.length < 2) return;
      for (const server of options.servers) void this.#check(server);
    }, checkEveryMs);
    this.#timer.unref();
  }

  isReady(server: string): boolean {
    return (this.#misses.get(server) ?? 0) < missesAllowed;
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#agent.destroy();
  }

  async #check(server: string): Promise<void> {
    const ready = await new Promise<boolean>((resolve) => {
      const signal = AbortSignal.timeout(answerWithinMs);
      const asked = request(`${server}/readyz`, { agent: this.#agent, signal }, (response) => {
        response.resume();
        response.on('error', () => resolve(false));
        resolve(response.statusCode === 200);
      });
      asked.on('error', () => resolve(false));
      asked.end();
    });
    const misses = ready ? 0 : (this.#misses.get(server) ?? 0) + 1;
    this.#misses.set(server, misses);
    // A server that is slow is better than none: where no other is ready its connections stay.
    if (misses < missesAllowed || !this.#options.servers.some((one) => this.isReady(one))) return;
    this.#onLost(server);
  }
}

function reach(server: string): Promise<Socket> {
  const { hostname, port } = new URL(server);
  return new Promise((resolve, reject) => {
    const socket = connect({ host: unbracketHost(hostname), port: Number(port || 443), noDelay: true });
    socket.setTimeout(connectWithinMs, () => socket.destroy(new Error('no connection in time')));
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
    if (sockets.length > 0) logger.info({ server: lost }, 'an API server does not answer: connections go to others');
    for (const socket of sockets) socket.destroy();
  });
  const pass = async (client: Socket): Promise<void> => {
    client.on('error', () => client.destroy());
    for (const server of inTurn(servers, readiness)) {
      let upstream: Socket;
      try {
        upstream = await reach(server);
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
  const listener = createServer({ pauseOnConnect: true, noDelay: true }, (client) => {
    clients.add(client);
    client.once('close', () => clients.delete(client));
    void pass(client);
  });
  await new Promise<void>((resolve, reject) => {
    listener.once('error', reject);
    listener.listen(options.port, '127.0.0.1', () => {
      listener.off('error', reject);
      resolve();
    });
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
