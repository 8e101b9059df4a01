// Reads the server name (SNI) and the ALPN protocols from a connection's ClientHello, before the connection is handed
// to a TLS server (RFC 8446, 4.1.2; RFC 6066, 3; RFC 7301, 3.1).
import type { Socket } from 'node:net';

const handshakeRecord = 22;
const recordHeaderBytes = 5;
const maxRecordBytes = 16_384;
/** The session ID comes after the headers of the record and the message, the version and the random. */
const sessionIdOffset = 43;
const serverNameExtension = 0;
const alpnExtension = 16;
/** As Node's timeout for a handshake. */
const helloTimeoutMs = 120_000;

/**
 * Returns the server name in the first TLS record. The result is empty if the record has no name or is not a
 * ClientHello, and undefined while the record is incomplete.
 */
export const serverNameIn = (bytes: Buffer): string | undefined =>
  // The name follows the list's length and the name's type.
  vectorIn(bytes, serverNameExtension, 3);

/** Whether the client offers HTTP/2 and no other protocol, as an agent does. */
export const offersOnlyHttp2 = (bytes: Buffer): boolean => vectorIn(bytes, alpnExtension, 0) === '\x02h2';

/** Returns the vector at `offset` in an extension's data: empty if there is none, undefined while the record is incomplete. */
function vectorIn(bytes: Buffer, extension: number, offset: number): string | undefined {
  if (bytes[0] !== handshakeRecord) return '';
  if (bytes.length < recordHeaderBytes) return undefined;
  const length = bytes.readUInt16BE(3);
  if (length > maxRecordBytes) return '';
  const end = recordHeaderBytes + length;
  if (bytes.length < end) return undefined;
  const afterVector = (at: number, lengthBytes: number): number =>
    at + lengthBytes > end ? end : Math.min(end, at + lengthBytes + bytes.readUIntBE(at, lengthBytes));
  const cipherSuites = afterVector(sessionIdOffset, 1);
  const compressionMethods = afterVector(cipherSuites, 2);
  const extensions = afterVector(compressionMethods, 1);
  for (let at = extensions + 2; at + 2 <= end; at = afterVector(at + 2, 2)) {
    if (bytes.readUInt16BE(at) !== extension) continue;
    // The extension's data begins after the extension's type and length.
    const vector = at + 4 + offset;
    return bytes.toString('latin1', vector + 2, afterVector(vector, 2));
  }
  return '';
}

/**
 * Reads a connection's ClientHello, and calls `done` once with its server name. The socket is then paused, and the
 * bytes that were read are put back. The name is undefined if the socket has closed first. At most one TLS record is
 * buffered, as in a TLS server.
 */
export function peekServerName(socket: Socket, done: (name: string | undefined, received: Buffer) => void): void {
  let received: Buffer = Buffer.alloc(0);
  const timer = setTimeout(() => socket.destroy(), helloTimeoutMs).unref();
  const finish = (name: string | undefined): void => {
    clearTimeout(timer);
    socket.off('data', onData).off('close', onClose);
    done(name, received);
  };
  const onClose = (): void => finish(undefined);
  const onData = (chunk: Buffer): void => {
    received = received.length === 0 ? chunk : Buffer.concat([received, chunk]);
    const name = serverNameIn(received);
    if (name === undefined) return;
    socket.pause().unshift(received);
    finish(name);
  };
  socket.on('data', onData).on('close', onClose);
}
