import type { Socket } from 'node:net';
import type { Worker } from 'node:worker_threads';
import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import type { Logger } from '../../lib/logger.ts';
import { guardListeners } from '../../lib/uncaught-errors.ts';
import { startWorker } from '../../lib/worker-thread.ts';
import { duplicateOf } from '../descriptors.ts';
import type { ServerCredentials } from '../tls/api-tls-server.ts';
import {
  type Batch,
  batching,
  type Command,
  noConnection,
  type Report,
  readCostOf,
  readWindowBytes,
  type Send,
} from './messages.ts';
import { ThreadSocket } from './thread-socket.ts';

const resourceLimits = { maxYoungGenerationSizeMb: 12 };

/**
 * A worker thread for the TLS handshakes, the encryption and the system calls of HTTP/2 connections. If the thread
 * fails, its connections are closed.
 */
export class TlsThread {
  readonly #worker: Worker;
  readonly #send: Send<Command>;
  readonly #sockets = new Map<number, ThreadSocket>();
  #lastId = noConnection;
  #unreportedReadBytes = 0;
  #state: 'starting' | 'ready' | 'stopped' = 'starting';

  constructor({ context, renewals }: ServerCredentials, logger: Logger) {
    this.#worker = startWorker('tls-worker', import.meta.url, { workerData: context(), resourceLimits });
    this.#send = batching<Command>(this.#worker, afterMicrotasks);
    const unfollow = renewals?.(() => this.#send(noConnection, { type: 'renew', context: context() }));
    guardListeners(logger, this.#worker)
      .on('message', (batch: Batch<Report>) => this.#onReports(batch))
      .on('error', (err) => {
        this.#state = 'stopped';
        logger.error({ err }, "the TLS thread has failed; its clients reconnect to the API's thread");
      })
      .on('exit', () => {
        this.#state = 'stopped';
        unfollow?.();
        for (const socket of this.#sockets.values())
          socket.onReport({ type: 'closed', reason: 'the TLS thread has ended' });
        this.#sockets.clear();
      });
  }

  get connections(): number {
    return this.#sockets.size;
  }

  /**
   * Moves a TCP connection to the TLS thread, and destroys `socket`. `received` holds the bytes that were already read from it.
   * Returns undefined if the thread cannot take the connection: `socket` then stays open, and the caller has to serve it.
   */
  adopt(socket: Socket, received: Buffer): ThreadSocket | undefined {
    const fd = this.#state === 'ready' ? duplicateOf(socket) : undefined;
    if (fd === undefined) return undefined;
    const id = ++this.#lastId;
    const adopted = new ThreadSocket(id, this.#send, socket);
    this.#sockets.set(id, adopted);
    this.#send(id, { type: 'accept', fd, received: received.toString('latin1') });
    socket.destroy();
    return adopted;
  }

  async stop(): Promise<void> {
    this.#state = 'stopped';
    await this.#worker.terminate();
  }

  #onReports({ ids, messages }: Batch<Report>): void {
    for (const [index, report] of messages.entries()) {
      const id = ids[index]!;
      this.#sockets.get(id)?.onReport(report);
      if (typeof report === 'string') this.#unreportedReadBytes += readCostOf(report);
      else if (report.type === 'closed') this.#sockets.delete(id);
      else if (report.type === 'ready' && this.#state === 'starting') this.#state = 'ready';
    }
    const bytes = this.#unreportedReadBytes;
    if (bytes < readWindowBytes / 4) return;
    this.#unreportedReadBytes = 0;
    // The TLS thread is allowed to read more only after this iteration of the event loop. Node handles up to 1,000 worker
    // messages in a row, so an immediate reply would bring ever more messages, and delay all other work on this thread.
    setImmediate(() => this.#send(noConnection, { type: 'read', bytes }));
  }
}
