// Bounds the memory that clients hold with requests that they have begun, and that cannot be authenticated yet.
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';

/** An unfinished request, or its connection. */
export interface Unfinished {
  destroy(): void;
}

/** Counts the bytes of a listener's unfinished requests. Beyond the limit the oldest goes, because an honest client finishes at once. */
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

/** Bounds the unfinished headers of an HTTP/1.1 server. Returns the function to call for each connection, after the server has got it. */
export function boundHeaders(server: Server, unfinished = new UnfinishedRequests()): (socket: Socket) => void {
  const latest = new WeakMap<Socket, IncomingMessage | 'upgraded'>();
  server.prependListener('request', (request: IncomingMessage) => latest.set(request.socket, request));
  server.prependListener('upgrade', (request: IncomingMessage) => latest.set(request.socket, 'upgraded'));
  return (socket) => {
    let previous: IncomingMessage | undefined;
    let awaitsHeaders = true;
    // This listener runs after the server's parser has had the chunk.
    const count = (chunk: Buffer): void => {
      const request = latest.get(socket);
      if (awaitsHeaders && request === previous) return void unfinished.add(socket, chunk.length);
      unfinished.release(socket);
      if (request === 'upgraded') return void socket.off('data', count);
      previous = request;
      awaitsHeaders = request?.complete ?? true;
    };
    socket.on('data', count).once('close', () => unfinished.release(socket));
  };
}
