import type { Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { unmappedIp } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { routeOfServerName, serverLabel } from '../../lib/tls-server-names.ts';
import { dialTcp } from '../dial.ts';

/** Takes a TCP connection as if it had come to the service's own port: the handshake and all checks are still ahead. */
export type AcceptConnection = (socket: Socket) => void;

export interface PortRouterOptions {
  readonly ownIp: string;
  /** Undefined until the service has started. */
  readonly service: (name: 'join' | 'control') => AcceptConnection | undefined;
  /**
   * Returns the only hosts that connections may be forwarded to. A client is not yet authenticated when it is
   * forwarded, so this list must not come from an API object.
   */
  readonly serverIps: () => Promise<readonly string[]>;
  readonly logger: Logger;
}

const connectTimeoutMs = 2000;

/** Takes the connections to the API's port that are not for this server's Kubernetes API. */
export class PortRouter {
  readonly #options: PortRouterOptions;
  readonly #forwarded = new Set<Socket>();

  constructor(options: PortRouterOptions) {
    this.#options = options;
  }

  /** Returns whether it has taken the connection. */
  divert(serverName: string, socket: Socket): boolean {
    const route = routeOfServerName(serverName);
    if (route === undefined) return false;
    const { server, service } = route;
    // The connection's local address counts as this server's too. So a forwarded connection is never forwarded again,
    // even if a server's recorded address is out of date.
    const own = [this.#options.ownIp, unmappedIp(socket.localAddress ?? '')].map(serverLabel);
    if (server !== undefined && !own.includes(server)) void this.#forward(socket, server);
    else if (service === 'api') return false;
    else {
      const accept = this.#options.service(service);
      if (accept === undefined) socket.destroy();
      else accept(socket);
    }
    return true;
  }

  stop(): void {
    for (const socket of this.#forwarded) socket.destroy();
  }

  /**
   * Forwards the raw bytes to another server. That server terminates TLS, and also closes connections that are idle or
   * that it refuses.
   */
  async #forward(socket: Socket, server: string): Promise<void> {
    const port = socket.localPort ?? 0;
    let upstream: Socket | undefined;
    this.#forwarded.add(socket);
    try {
      const host = (await this.#options.serverIps()).find((ip) => serverLabel(ip) === server);
      if (host === undefined) throw new Error('the cluster has no such server');
      upstream = await dialTcp({ host, port }, AbortSignal.timeout(connectTimeoutMs));
      await pipeline(socket.pipe(upstream), socket);
    } catch (err) {
      this.#options.logger.debug({ err, server }, 'a connection for another server failed');
    } finally {
      this.#forwarded.delete(socket);
      socket.destroy();
      upstream?.destroy();
    }
  }
}
