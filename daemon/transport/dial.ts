import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as connectTls, type TLSSocket } from 'node:tls';
import { runningTimeout } from '../lib/running-timeout.ts';
import { connectTimeoutFor } from '../lib/slow-links.ts';

async function established<T extends Socket>(socket: T, event: string, signal: AbortSignal | undefined): Promise<T> {
  // The socket can fail before the caller adds its error listener.
  socket.on('error', () => {});
  try {
    await once(socket, event, { signal });
    return socket.setNoDelay();
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** `signal` ends the wait, but not the connection that it has led to. */
export async function dialTcp({ host, port }: { host: string; port: number }, signal: AbortSignal): Promise<Socket> {
  return established(connect({ host, port, keepAlive: true, keepAliveInitialDelay: 30_000 }), 'connect', signal);
}

export type DialTcp = typeof dialTcp;

/** As `dialTcp`, with a handshake. */
export async function dialTls(options: ConnectionOptions, timeoutMs: number, signal?: AbortSignal): Promise<TLSSocket> {
  const socket = connectTls(options);
  const cancel = runningTimeout(connectTimeoutFor(options.host ?? '', timeoutMs), () =>
    socket.destroy(new Error('no connection in time')),
  );
  return established(socket, 'secureConnect', signal).finally(cancel);
}
