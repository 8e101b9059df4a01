import { Socket } from 'node:net';

/**
 * A runtime closes the connection when the command ends, whatever input is on its way. At the failed write Node would destroy the
 * socket, with the last output and the exit code unread. Here only reading ends it.
 */
export class RuntimeSocket extends Socket {
  override _write(chunk: Buffer, encoding: BufferEncoding, done: () => void): void {
    super._write(chunk, encoding, () => done());
  }

  override _writev(chunks: { chunk: Buffer; encoding: BufferEncoding }[], done: () => void): void {
    super._writev!(chunks, () => done());
  }
}
