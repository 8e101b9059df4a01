// Bounds the memory that clients can occupy with requests that are not complete enough to be authenticated.
import type { Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** An unfinished request, or its connection. */
export interface Unfinished {
  destroy(): void;
}

/**
 * Counts the bytes of a listener's unfinished requests. Above the limit, the oldest request is destroyed, because an
 * honest client finishes its request at once.
 */
export class UnfinishedRequests {
  readonly #maxBytes: number;
  readonly #held = new Map<Unfinished, number>();
  #bytes = 0;

  constructor(maxBytes = 32 * 1024 * 1024) {
    this.#maxBytes = maxBytes;
  }

  add(request: Unfinished, bytes: number): void {
    this.#held.set(request, (this.#held.get(request) ?? 0) + bytes);
    this.#bytes += bytes;
    for (const oldest of this.#held.keys()) {
      if (this.#bytes <= this.#maxBytes) return;
      this.release(oldest);
      oldest.destroy();
    }
  }

  release(request: Unfinished): void {
    this.#bytes -= this.#held.get(request) ?? 0;
    this.#held.delete(request);
  }
}

/**
 * Bounds the unfinished requests of an HTTP/1.1 server: their headers, and what still arrives after a refusal. Returns the function
 * to call for each connection, after the server has got it.
 */
export function boundHeaders(server: Server, unfinished = new UnfinishedRequests()): (socket: Socket) => void {
  /** The response to the request whose end has not been seen yet. */
  const arriving = new WeakMap<Socket, ServerResponse | 'upgraded'>();
  server.prependListener('request', (request, response) => arriving.set(request.socket, response));
  server.prependListener('upgrade', (request) => arriving.set(request.socket, 'upgraded'));
  return (socket) => {
    // This listener runs after the server's parser has had the chunk.
    const count = (chunk: Buffer): void => {
      const response = arriving.get(socket);
      if (response === 'upgraded') socket.off('data', count);
      if (response === 'upgraded' || response?.req.complete) {
        arriving.delete(socket);
        unfinished.release(socket);
      } else if (response?.writableEnded ?? true) unfinished.add(socket, chunk.length);
    };
    socket.on('data', count).once('close', () => unfinished.release(socket));
  };
}
