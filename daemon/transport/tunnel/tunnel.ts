// A tunnel is HTTP/2 in reverse: the agent dials, and the server sends a request for each TCP connection that it wants.
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../lib/clock.ts';
import { errorMessage } from '../../lib/errors.ts';
import { natKeepaliveMs } from '../../lib/tcp-keepalive.ts';
import { Http2Connection } from '../http2/connection.ts';
import { errorCode } from '../http2/frames.ts';
import { encodeHeaders } from '../http2/hpack.ts';
import { type Http2Stream, ignoring } from '../http2/stream.ts';
import { type ServerStatus, statusPath, statusReceiver } from './server-status.ts';
import { StreamSocket } from './stream-socket.ts';

/** The tunnel protocol's name in ALPN, on the API's port. */
export const tunnelAlpn = 'balsa-tunnel/3';
/** compat(0.6.0): Agents of 0.3.0 to 0.6.0 speak the same protocol under the second name, and must be asked for their version. */
export const tunnelAlpns: readonly string[] = [tunnelAlpn, 'balsa-tunnel/2'];

export interface TcpAddress {
  readonly host: string;
  readonly port: number;
}

const limits = { maxStreams: 4096, streamWindow: 1 << 20, connectionWindow: 8 << 20 };

/** The server's end. */
export const acceptTunnel = (socket: Socket, onClose: () => void): Http2Connection =>
  new Http2Connection(socket, { side: 'client', finishesStreams: true, ...limits, onClose });

/** Has the agent connect to an address. Rejects with the agent's error and its `code`. `signal` ends only the wait. */
export function dialThrough(tunnel: Http2Connection, { host, port }: TcpAddress, signal: AbortSignal): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const cancel = (): void => stream.reset(errorCode.cancel);
    const request = { ':method': 'POST', ':scheme': 'https', ':authority': 'agent', ':path': '/dial' };
    const stream = tunnel.request(encodeHeaders({ ...request, 'dial-host': encodeURI(host), 'dial-port': `${port}` }), {
      ...ignoring,
      onHeaders(headers) {
        if (headers[':status'] !== '200') {
          reject(Object.assign(new Error(headers['dial-error']), { code: headers['dial-code'] }));
          // The stream is cancelled, because nothing would read what the agent sends on it.
          return cancel();
        }
        signal.removeEventListener('abort', cancel);
        resolve(new StreamSocket(stream, false));
      },
      onClose: (error) => reject(new Error(`the node's tunnel has closed: ${errorMessage(error)}`)),
    });
    signal.addEventListener('abort', cancel, { once: true });
  });
}

/** Connects on behalf of a server, or rejects. */
export type FarEnd = (address: TcpAddress, signal: AbortSignal) => Promise<Socket>;

function relay(stream: Http2Stream, address: TcpAddress, connect: FarEnd): StreamSocket {
  const near = new StreamSocket(stream, true);
  const closed = new AbortController();
  near.once('close', () => closed.abort());
  connect(address, closed.signal).then(
    (far) => {
      far.on('error', () => near.destroy());
      if (near.destroyed) return void far.destroy();
      near.once('close', () => far.destroy());
      // A server that has said all and then resets the stream will read no more either.
      stream.handler = { ...near.handler, onClose: () => near.destroy() };
      stream.headers(encodeHeaders({ ':status': '200' }));
      near.pipe(far).pipe(near);
    },
    (error: NodeJS.ErrnoException) => {
      const message = errorMessage(error).replace(/[^ -~]/g, '?');
      stream.end(encodeHeaders({ ':status': '502', 'dial-error': message, 'dial-code': String(error.code ?? '') }));
    },
  );
  return near;
}

/** The agent's end. */
export function serveTunnel(
  socket: Socket,
  handlers: { connect: FarEnd; onStatus(status: ServerStatus): void; onClose(error?: Error): void },
): Http2Connection {
  const { connect, onStatus, onClose } = handlers;
  const receiveStatus = statusReceiver(onStatus);
  return new Http2Connection(socket, {
    side: 'server',
    ...limits,
    onStream: (stream, headers) =>
      headers[':path'] === statusPath
        ? receiveStatus(stream)
        : relay(stream, { host: headers['dial-host'] ?? '', port: Number(headers['dial-port']) }, connect).handler,
    onClose,
  });
}

/**
 * Closes a tunnel whose peer is gone. While it is idle, the kernel's probes keep a NAT's mapping and notice its loss, and wake
 * no process. They pause while data is in flight, so a write that gets no answer within an interval is followed by a ping.
 * After `idleIntervals` one is sent anyway, for proxies that end idle connections. A ping has two intervals for its answer.
 */
export function keepAlive(tunnel: Http2Connection, intervalMs: number, idleIntervals: number, clock: Clock): void {
  const { socket } = tunnel;
  socket.setKeepAlive(true, natKeepaliveMs);
  let { bytesRead, bytesWritten } = socket;
  let silentIntervals = 0;
  let pingedAt: number | undefined;
  const check = (): void => {
    if (socket.bytesRead !== bytesRead) {
      ({ bytesRead, bytesWritten } = socket);
      [silentIntervals, pingedAt] = [0, undefined];
    } else silentIntervals++;
    if (pingedAt === undefined && (socket.bytesWritten !== bytesWritten || silentIntervals >= idleIntervals)) {
      pingedAt = silentIntervals;
      tunnel.ping(() => {});
    }
    if (pingedAt !== undefined && silentIntervals === pingedAt + 2) socket.destroy(new Error('no answer to a ping'));
    else cancel = clock.after(intervalMs, check);
  };
  let cancel = clock.after(intervalMs, check);
  socket.once('close', () => cancel());
}
