import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { DetailedPeerCertificate } from 'node:tls';
import { deserialize } from 'node:v8';
import type { ClientSocket } from '../tls/client-socket.ts';
import { type Command, type Peer, type Report, type Send, writeWindowBytes } from './messages.ts';

/**
 * The decrypted stream of a connection whose TLS runs in the TLS thread. It emits `secure` after the handshake, or else
 * `handshakeError`. It applies no backpressure to reads, so its reader must not pause it. HTTP/2's flow control limits
 * the client instead.
 */
export class ThreadSocket extends Duplex implements ClientSocket {
  readonly remoteAddress: string | undefined;
  readonly localAddress: string | undefined;
  readonly #id: number;
  readonly #send: Send<Command>;
  #peer: Peer | undefined;
  #unwrittenBytes = 0;
  #isClosedInThread = false;
  #onWritten: (() => void) | undefined;
  #onFinished: (() => void) | undefined;
  #onClosed: (() => void) | undefined;

  constructor(id: number, send: Send<Command>, { remoteAddress, localAddress }: Socket) {
    super();
    this.#id = id;
    this.#send = send;
    this.remoteAddress = remoteAddress;
    this.localAddress = localAddress;
  }

  get authorized(): boolean {
    return this.#peer?.authorized ?? false;
  }

  getPeerCertificate(): DetailedPeerCertificate | null {
    return this.#peer === undefined ? null : deserialize(Buffer.from(this.#peer.chain, 'latin1'));
  }

  getPeerX509Certificate(): X509Certificate | undefined {
    const raw = this.getPeerCertificate()?.raw;
    return raw && new X509Certificate(raw);
  }

  onReport(report: Report): void {
    if (typeof report !== 'string' && report.type === 'closed') this.#close(report.reason);
    if (this.destroyed) return;
    if (typeof report === 'string') {
      // The chunk gets its own memory, because a slice of Node's buffer pool would keep the whole pool alive while the request waits.
      const chunk = Buffer.allocUnsafeSlow(report.length);
      chunk.write(report, 'latin1');
      this.push(chunk);
    } else if (report.type === 'secure') {
      this.#peer = report.peer;
      this.emit('secure');
    } else if (report.type === 'written') {
      this.#unwrittenBytes -= report.bytes;
      this.#continueWriting();
    } else if (report.type === 'ended') this.push(null);
    else if (report.type === 'finished') this.#onFinished?.();
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    this.#send(this.#id, chunk.toString('latin1'));
    this.#unwrittenBytes += chunk.length;
    this.#onWritten = done;
    this.#continueWriting();
  }

  override _final(done: () => void): void {
    this.#onFinished = done;
    this.#send(this.#id, { type: 'end' });
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#onClosed = () => done(error);
    if (this.#isClosedInThread) done(error);
    else this.#send(this.#id, { type: 'destroy' });
  }

  #continueWriting(): void {
    if (this.#unwrittenBytes > writeWindowBytes) return;
    const done = this.#onWritten;
    this.#onWritten = undefined;
    done?.();
  }

  #close(reason: string | undefined): void {
    this.#isClosedInThread = true;
    if (this.#peer === undefined) this.emit('handshakeError');
    if (this.destroyed) this.#onClosed?.();
    else this.destroy(reason === undefined ? undefined : new Error(reason));
  }
}
