import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';

/**
 * Runs `startTls`, whose result must go to an HTTP request in this turn of the event loop. The handshake begins in the next turn.
 *
 * Since the fix of CVE-2026-105481, a request fails with "socket hang up" if its socket has unread bytes. Over a connection that is
 * open already, a quick server's part of the handshake can be such bytes. Node.js skips that check, and holds back the handshake,
 * while a socket is still connecting.
 */
export function startTlsOver<T>(connection: Duplex, startTls: () => T): T {
  if (connection instanceof Socket && !connection.connecting) {
    Object.assign(connection, { connecting: true });
    setImmediate(() => {
      Object.assign(connection, { connecting: false });
      if (!connection.destroyed) connection.emit('connect');
    });
  }
  return startTls();
}
