// Holds the API's port while the API server does not, as before there is a quorum, so that the control API is reached
// there. Every connection that the router does not take is reset before its handshake. So `/readyz` fails, and a client
// of the Kubernetes API goes on to another server, as it does at a closed port.
import { createServer, type Server } from 'node:net';
import type { Logger } from '../../lib/logger.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guarded, guardListeners } from '../../lib/uncaught-errors.ts';
import { admitConnection } from '../connection-limits.ts';
import { peekServerName } from './client-hello.ts';
import type { PortRouter } from './port-router.ts';

/** A start that takes longer is probably waiting for a quorum. During a quick one the ports stay closed, so that clients go on to another server. */
export const slowStartMs = 2000;

export class StandbyPort {
  readonly #server: Server;
  readonly #address: { readonly host: string; readonly port: number };
  readonly #logger: Logger;
  #timer: NodeJS.Timeout | undefined;

  constructor(address: { readonly host: string; readonly port: number }, router: PortRouter, logger: Logger) {
    this.#address = address;
    this.#logger = logger;
    this.#server = guardListeners(logger, createServer({ noDelay: true, ...tcpKeepalive }))
      .on('error', (err) => logger.warn({ err }, "cannot serve the control API at the API's port"))
      .on('connection', (socket) => {
        admitConnection(socket);
        socket.on('error', (err) => logger.debug({ err }, 'connection'));
        peekServerName(socket, (name) => {
          if (name !== undefined && !(this.#server.listening && router.divert(name, socket))) socket.resetAndDestroy();
        });
      });
  }

  /** Opens the port, unless it is released soon. */
  hold(): void {
    this.release();
    const listen = guarded(this.#logger, () => void this.#server.listen(this.#address));
    this.#timer = setTimeout(listen, slowStartMs).unref();
  }

  /** Frees the port at once. The connections that the router has taken stay. */
  release(): void {
    clearTimeout(this.#timer);
    this.#server.close();
  }
}
