import { type Duplex, PassThrough, type Readable, Writable } from 'node:stream';
import type { Status } from '../../../apimachinery/types/meta-v1.ts';

/** The outputs that a client has asked for. */
export interface Outputs {
  readonly stdout: boolean;
  readonly stderr: boolean;
}

export const outputNames = ['stdout', 'stderr'] as const;
export type OutputName = (typeof outputNames)[number];

export const successStatus: Status = { metadata: {}, status: 'Success' };

/** What SPDY and WebSocket do differently. */
export interface ClientProtocol {
  send(output: OutputName, data: Buffer): void;
  /** Sends the status, and ends the connection after it. */
  finish(status: Status): void;
  pause(): void;
  resume(): void;
}

/** The client of an `exec` or an `attach`. Each direction goes at the pace of its reader. */
export class CommandClient {
  readonly outputs: Outputs;
  readonly #socket: Duplex;
  readonly #protocol: ClientProtocol;
  readonly #input = new PassThrough();
  /** Resolves when the connection has closed. */
  readonly gone: Promise<void>;

  constructor(socket: Duplex, outputs: Outputs, protocol: ClientProtocol) {
    this.outputs = outputs;
    this.#socket = socket;
    this.#protocol = protocol;
    this.#input.on('drain', () => protocol.resume());
    this.gone = new Promise((resolve) => (socket.closed ? resolve() : socket.once('close', () => resolve())));
  }

  /** It also ends when the client leaves, after all that has arrived. */
  get stdin(): Readable {
    return this.#input;
  }

  receive(data: Buffer): void {
    if (this.#input.writable && !this.#input.write(data)) this.#protocol.pause();
  }

  endInput(): void {
    this.#input.end();
    // An ended stream emits no `drain`, and only a connection that is read shows its pings and its close.
    this.#protocol.resume();
  }

  /** Returns a stream to the client. It discards an output that the client has not asked for, and stalls once the client has left. */
  output(name: OutputName): Writable {
    return new Writable({
      write: (data: Buffer, _, done) => {
        if (!this.outputs[name]) return done();
        if (!this.#socket.writable) return;
        this.#protocol.send(name, data);
        if (this.#socket.writableNeedDrain) this.#socket.once('drain', done);
        else done();
      },
    });
  }

  /** The client closes last: a closed socket would answer late input with a reset, which discards unread output. */
  finish(status: Status): void {
    this.#input.destroy();
    this.#protocol.resume();
    this.#protocol.finish(status);
  }
}
