import { Duplex } from 'node:stream';

/** One end of a connection within this process, with as much of `net.Socket` as HTTP and WebSockets need. */
export class MemorySocket extends Duplex {
  remoteAddress: string | undefined;
  #peer!: MemorySocket;
  /** Completes the peer's write that has filled this end's buffer. */
  #resumePeer: (() => void) | undefined;

  static pair(): [MemorySocket, MemorySocket] {
    const options = { allowHalfOpen: false, highWaterMark: 64 * 1024 };
    const [first, second] = [new MemorySocket(options), new MemorySocket(options)];
    first.#peer = second;
    second.#peer = first;
    return [first, second];
  }

  override _read(): void {
    const resume = this.#resumePeer;
    this.#resumePeer = undefined;
    resume?.();
  }

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    // A copy, because a writer may reuse its buffer once the write is complete.
    const bytes = Buffer.concat(chunks.map(({ chunk }) => chunk));
    const peer = this.#peer;
    // In a later turn, so that a long transfer does not hold up the event loop.
    setImmediate(() => {
      if (peer.destroyed || bytes.length === 0) return done();
      peer.#resumePeer = done;
      if (peer.push(bytes)) peer._read();
    });
  }

  override _final(done: () => void): void {
    this.#peer.push(null);
    done();
  }

  /** As with TCP, the peer can still read what was sent before. */
  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    setImmediate(() => {
      this.#peer.push(null);
      this._read();
    });
    done(error);
  }

  setTimeout(): this {
    return this;
  }

  setNoDelay(): this {
    return this;
  }
}
