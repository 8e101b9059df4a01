// Reads the server name (SNI) from a connection's ClientHello, before the connection is handed
// to a TLS server (RFC 8446, 4.1.2; RFC 6066, 3).
import type { Socket } from 'node:net';
import { forwardedHeaderBytes, startsWithForwardedHeader } from './forwarded-header.ts';

const handshakeRecord = 22;
const recordHeaderBytes = 5;
const maxRecordBytes = 16_384;
/** The session ID comes after the headers of the record and the message, the version and the random. */
const sessionIdOffset = 43;
const serverNameExtension = 0;

/**
 * Returns the server name in the first TLS record. The result is empty if the record has no name or is not a
 * ClientHello, and undefined while the record is incomplete.
 */
export function serverNameIn(bytes: Buffer): string | undefined {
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
    if (bytes.readUInt16BE(at) !== serverNameExtension) continue;
    // The name follows the extension's type and length, the list's length and the name's type.
    const name = at + 7;
    return bytes.toString('latin1', name + 2, afterVector(name, 2));
  }
  return '';
}

/** Returns the first TLS record of bytes in which `serverNameIn` has found a name. */
export const clientHelloIn = (bytes: Buffer): Buffer => bytes.subarray(0, recordHeaderBytes + bytes.readUInt16BE(3));

/** Looks past the header of a forwarded connection. `PortRouter` checks and removes that header. */
function serverNameAfterHeader(bytes: Buffer): string | undefined {
  if (!startsWithForwardedHeader(bytes)) return serverNameIn(bytes);
  return bytes.length > forwardedHeaderBytes ? serverNameIn(bytes.subarray(forwardedHeaderBytes)) : undefined;
}

/**
 * Reads a connection's ClientHello, and calls `done` once with its server name. The socket is then paused, and the
 * bytes that were read are put back. The name is undefined if the socket has closed first. At most one TLS record is
 * buffered, as in a TLS server. The deadline is that of `admitConnection`.
 */
export function peekServerName(socket: Socket, done: (name: string | undefined) => void): void {
  let received: Buffer | undefined;
  const finish = (name: string | undefined): void => {
    socket.off('data', onData).off('close', onClose);
    done(name);
  };
  const onClose = (): void => finish(undefined);
  const onData = (chunk: Buffer): void => {
    received = received === undefined ? chunk : Buffer.concat([received, chunk]);
    const name = serverNameAfterHeader(received);
    if (name === undefined) return;
    socket.pause().unshift(received);
    finish(name);
  };
  socket.on('data', onData).on('close', onClose);
}
