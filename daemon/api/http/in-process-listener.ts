import { createServer, type IncomingMessage, type Server, ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { guardListeners } from '../../lib/uncaught-errors.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import { maxHttp1HeaderBytes } from '../../transport/header-limit.ts';
import { MemorySocket } from '../../transport/memory-socket.ts';
import type { Exchange, InProcessCaller } from './exchange.ts';
import { Http1Exchange } from './http1-exchange.ts';

/**
 * Serves the API's wire form to this process, without a port, TLS or a credential: tables, logs, proxies and
 * WebSockets exist in no other form. Each connection belongs to one user, who is already authenticated.
 */
export class InProcessListener {
  readonly #server: Server;
  readonly #logger: Logger;
  readonly #callers = new Map<Duplex, InProcessCaller>();

  constructor(onExchange: (exchange: Exchange) => void, logger: Logger) {
    const serve = (request: IncomingMessage, response: ServerResponse, head?: Buffer): void => {
      const caller = this.#callers.get(request.socket);
      if (caller !== undefined) onExchange(Object.assign(new Http1Exchange(request, response, head), { caller }));
    };
    this.#logger = logger;
    this.#server = guardListeners(logger, createServer({ maxHeaderSize: maxHttp1HeaderBytes }, serve));
    this.#server.on('upgrade', (request, socket, head) => {
      const response = new ServerResponse(request);
      response.assignSocket(request.socket);
      response.on('finish', () => socket.end());
      serve(request, response, head);
    });
  }

  connect(caller: InProcessCaller): Duplex {
    const [client, server] = MemorySocket.pair();
    const origin = caller.credentials?.socket;
    server.remoteAddress = origin === undefined ? '127.0.0.1' : clientAddressOf(origin);
    this.#callers.set(server, caller);
    guardListeners(this.#logger, server)
      .on('error', (err) => this.#logger.debug({ err }, 'in-process connection'))
      .on('close', () => this.#callers.delete(server));
    // A handler that has paused its request would not notice the end of the data.
    client.on('close', () => server.destroy());
    this.#server.emit('connection', server);
    return client;
  }

  /** Waits up to `graceMs` for the requests in flight, and ends the rest. */
  async close(graceMs: number): Promise<void> {
    const sockets = [...this.#callers.keys()];
    await within(graceMs, Promise.all(sockets.map((socket) => new Promise((done) => socket.once('close', done)))));
    for (const socket of sockets) socket.destroy();
  }
}
