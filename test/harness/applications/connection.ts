import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

export interface Address {
  readonly host: string;
  readonly port: number;
  readonly tls?: { readonly servername: string; readonly ca: string };
}

/** A TCP connection that is read piece by piece. A read throws once the connection has ended. */
export class Connection {
  readonly #socket: Socket;
  readonly #chunks: AsyncIterator<Buffer>;
  #unread = Buffer.alloc(0);

  constructor({ host, port, tls }: Address) {
    this.#socket = tls ? connectTls({ host, port, ...tls }) : connect({ host, port, noDelay: true });
    // The next read throws the error.
    this.#socket.on('error', () => {});
    this.#chunks = this.#socket[Symbol.asyncIterator]();
  }

  send(...parts: (Buffer | string)[]): void {
    this.#socket.write(Buffer.concat(parts.map((part) => Buffer.from(part))));
  }

  async read(length: number): Promise<Buffer> {
    while (this.#unread.length < length) await this.#receive();
    const bytes = this.#unread.subarray(0, length);
    this.#unread = this.#unread.subarray(length);
    return bytes;
  }

  async readLine(): Promise<string> {
    while (!this.#unread.includes('\n')) await this.#receive();
    return (await this.read(this.#unread.indexOf('\n') + 1)).toString().trimEnd();
  }

  /** Reads until the server closes the connection. */
  async readToEnd(): Promise<string> {
    const chunks: Buffer[] = [this.#unread];
    for (let next = await this.#chunks.next(); !next.done; next = await this.#chunks.next()) chunks.push(next.value);
    return Buffer.concat(chunks).toString();
  }

  async #receive(): Promise<void> {
    const { done, value } = await this.#chunks.next();
    if (done) throw new Error('closed by the server');
    this.#unread = Buffer.concat([this.#unread, value]);
  }

  /** Closes the connection if `work` takes longer than `limitMs`. */
  async within<T>(limitMs: number, work: () => Promise<T>): Promise<T> {
    const timer = setTimeout(() => this.#socket.destroy(new Error('no answer')), limitMs);
    try {
      return await work();
    } finally {
      clearTimeout(timer);
    }
  }

  close(): void {
    this.#socket.destroy();
  }
}
