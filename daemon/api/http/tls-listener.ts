import {
  createServer as createHttp1Server,
  type Server as HttpServer,
  type IncomingMessage,
  ServerResponse,
} from 'node:http';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import {
  createServer as createTlsServer,
  type SecureContextOptions,
  type TLSSocket,
  type Server as TlsServer,
} from 'node:tls';
import { Counter } from 'prom-client';
import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import { backgroundWork } from '../../lib/background-work.ts';
import type { Logger } from '../../lib/logger.ts';
import { metrics } from '../../lib/metrics/metrics.ts';
import { every } from '../../lib/periodic.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guardListeners } from '../../lib/uncaught-errors.ts';
import { addAcceptors } from '../../transport/acceptors.ts';
import { admitConnection } from '../../transport/connection-limits.ts';
import { maxHttp1HeaderBytes } from '../../transport/header-limit.ts';
import { countRequest } from '../../transport/http/server-limits.ts';
import { serverKeepAliveMs } from '../../transport/http/stale-connection.ts';
import { Http2Connection } from '../../transport/http2/connection.ts';
import { peekServerName } from '../../transport/shared-port/client-hello.ts';
import { keepPeerChains } from '../../transport/tls/peer-chain.ts';
import { followRenewals, type Renewals } from '../../transport/tls/renewals.ts';
import { publicTlsOptions, type TlsVersion } from '../../transport/tls/versions.ts';
import { tunnelAlpns } from '../../transport/tunnel/tunnel.ts';
import { boundHeaders } from '../../transport/unfinished-requests.ts';
import type { Exchange } from './exchange.ts';
import { Http1Exchange } from './http1-exchange.ts';
import { Http2Exchange } from './http2-exchange.ts';

const handshakeErrors = new Counter({
  name: 'apiserver_tls_handshake_errors_total',
  help: 'Connections that ended because their TLS handshake failed.',
  registers: [metrics],
});

export interface ListenerTls {
  readonly cert: string;
  readonly key: string;
  /** PEM of the CAs whose client certificates are asked for. */
  readonly clientCa: string;
  /** When the three above have other values. */
  readonly renewals?: Renewals | undefined;
}

export interface ListenerOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: ListenerTls;
  readonly tlsMinVersion?: TlsVersion | undefined;
  readonly onExchange: (exchange: Exchange) => void;
  /** Takes the connections that agents open as tunnels. */
  readonly onTunnel?: (socket: TLSSocket) => void;
  /** Is offered each connection before its handshake. One that it takes outlives this listener. */
  readonly divert?: ((serverName: string, socket: Socket) => boolean) | undefined;
  readonly logger: Logger;
}

export interface Listener {
  readonly address: AddressInfo;
  /** Ends the connections that came to this address of the host. */
  disconnect(localAddress: string): void;
  /** Takes no more connections; resolves when all are closed, or closes them after `graceMs`. */
  close(graceMs: number): Promise<void>;
}

/** A request that waits for its turn holds up to one window of its body. */
const http2Limits = { maxStreams: 250, streamWindow: 256 * 1024, connectionWindow: 4 * 1024 * 1024 };
const idleCheckMs = 20;
/** The listen backlog, which the kernel caps at its own limit. It is large because all clients reconnect at once after a restart. */
const backlog = 0xffff;
const socketOptions = { noDelay: true, ...tcpKeepalive };

/**
 * Node's HTTP parser reads past a socket's stream until the socket has had a listener for data. Node pauses that parser while a long
 * response drains, and then fails the next request at its second TLS record. The stream holds such records back.
 */
function readThroughStream(socket: TLSSocket): void {
  const listener = (): void => {};
  socket.on('data', listener).off('data', listener);
}

/** Returns an HTTP/1.1 server that listens on no port: it is handed its connections. */
function createHttp1(options: ListenerOptions): HttpServer {
  const { logger } = options;
  const http1 = guardListeners(
    logger,
    createHttp1Server({
      keepAliveTimeout: serverKeepAliveMs,
      headersTimeout: 60_000,
      requestTimeout: 0,
      maxHeaderSize: maxHttp1HeaderBytes,
      noDelay: true,
    }),
  );
  // The HTTP/1 server is handed its connections and never listens. This event starts its tracking of idle connections
  // and header timeouts.
  http1.emit('listening');
  http1.on('request', (request, response) => options.onExchange(new Http1Exchange(request, response)));
  http1.on('request', countRequest);
  const upgrade = (request: IncomingMessage, socket: Socket, head: Buffer): void => {
    if (!socket.writable) return;
    // Node queues other requests behind an unfinished response, but not this one. A socket takes one response at a time.
    const unfinished = (socket as { _httpMessage?: ServerResponse })._httpMessage;
    if (unfinished) return void unfinished.once('close', () => upgrade(request, socket.setTimeout(0), head));
    const response = new ServerResponse(request);
    response.assignSocket(socket);
    response.on('finish', () => socket.end());
    options.onExchange(new Http1Exchange(request, response, head));
  };
  http1.on('upgrade', (request: IncomingMessage, socket: Socket, head: Buffer) => {
    socket.on('error', (error) => logger.debug({ err: error }, 'upgraded connection'));
    countRequest(request);
    upgrade(request, socket, head);
  });
  http1.on('clientError', (error: NodeJS.ErrnoException, socket) => {
    // The error itself holds the request's bytes, with its token.
    logger.debug({ code: error.code, reason: error.message }, 'malformed request');
    if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') socket.destroy();
    if (!socket.writable) return;
    const tooLarge = error.code === 'HPE_HEADER_OVERFLOW';
    socket.end(
      `HTTP/1.1 ${tooLarge ? '431 Request Header Fields Too Large' : '400 Bad Request'}\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n${tooLarge ? '431 Request Header Fields Too Large' : '400 Bad Request'}`,
    );
  });
  return http1;
}

/** Serves HTTP/2 on `socket`. The connection is in `open` until it closes. */
function serveHttp2(socket: TLSSocket, open: Set<Http2Connection>, options: ListenerOptions): Http2Connection {
  const connection = new Http2Connection(socket, {
    side: 'server',
    ...http2Limits,
    // The answers of one request batch do not wait for the next to be served.
    defer: afterMicrotasks,
    // curl 7 drops an answer that comes together with that.
    dismissAfterMs: 250,
    onStream(stream, headers) {
      options.onExchange(new Http2Exchange(stream, headers, socket));
      return stream.handler;
    },
    onClose(error) {
      open.delete(connection);
      if (error !== undefined) options.logger.debug({ err: error }, 'HTTP/2 connection');
    },
  });
  open.add(connection);
  return connection;
}

/** Requests client certificates but rejects none: the API's authentication checks them later. */
function createTls(options: ListenerOptions): TlsServer {
  const { logger } = options;
  const context = (): SecureContextOptions => ({
    cert: options.tls.cert,
    key: options.tls.key,
    ca: options.tls.clientCa,
    ...publicTlsOptions(options.tlsMinVersion),
  });
  const protocols = [...(options.onTunnel ? tunnelAlpns : []), 'h2', 'http/1.1'];
  const tls = guardListeners(
    logger,
    createTlsServer({
      ...context(),
      requestCert: true,
      rejectUnauthorized: false,
      // Node copies `ALPNProtocols` for each connection into its buffer pool, and each copy can keep 64 KiB of the pool alive.
      ALPNCallback: ({ protocols: offered }) => protocols.find((protocol) => offered.includes(protocol)),
    }),
  );
  keepPeerChains(tls);
  followRenewals(tls, options.tls.renewals, context);
  tls.on('tlsClientError', (error) => {
    handshakeErrors.inc();
    logger.debug({ err: error }, 'TLS handshake failed');
  });
  return tls;
}

/** One TLS port for HTTP/1.1, HTTP/2 and the agents' tunnels, which ALPN tells apart. */
export async function listen(options: ListenerOptions): Promise<Listener> {
  const { logger } = options;
  const http1 = createHttp1(options);
  const countHeaders = boundHeaders(http1);
  const http2 = new Set<Http2Connection>();
  const tls = createTls(options);
  /** All connections, including those still in the TLS handshake, whose host may have vanished. */
  const connections = new Set<Socket>();
  const diverted = new Set<Socket>();
  const port = guardListeners(logger, createServer(socketOptions));
  port.on('connection', (socket) => {
    // Only a few connections are accepted in each turn of the event loop, and thousands may be waiting.
    backgroundWork.skipSlice();
    admitConnection(socket);
    connections.add(socket);
    socket.on('close', () => connections.delete(socket) || diverted.delete(socket));
    socket.on('error', (error) => logger.debug({ err: error }, 'connection'));
    peekServerName(socket, (name) => {
      if (name === undefined) handshakeErrors.inc();
      else if (port.listening && options.divert?.(name, socket)) {
        connections.delete(socket);
        diverted.add(socket);
      } else tls.emit('connection', socket);
    });
  });
  const tunnels = new Set<Socket>();
  tls.on('secureConnection', (socket) => {
    guardListeners(logger, socket);
    socket.on('error', (error) => logger.debug({ err: error }, 'connection'));
    if (socket.alpnProtocol === 'h2') {
      const connection = serveHttp2(socket, http2, options);
      if (!port.listening) connection.drain();
    } else if (tunnelAlpns.includes(socket.alpnProtocol || '')) {
      tunnels.add(socket.once('close', () => tunnels.delete(socket)));
      options.onTunnel?.(socket);
    } else {
      http1.emit('connection', socket);
      readThroughStream(socket);
      countHeaders(socket);
    }
  });

  await new Promise<void>((resolve, reject) => {
    port.once('error', reject);
    port.listen({ port: options.port, host: options.host, backlog }, () => {
      port.off('error', reject);
      resolve();
    });
  });
  const servers = [port, ...addAcceptors(port, socketOptions, backlog)];

  return {
    address: port.address() as AddressInfo,
    disconnect(localAddress) {
      for (const socket of [...connections, ...diverted])
        if (socket.localAddress?.replace(/^::ffff:/, '') === localAddress) socket.destroy();
    },
    async close(graceMs) {
      for (const server of servers) server.close();
      const closed = Promise.all([...connections].map((socket) => new Promise((done) => socket.once('close', done))));
      for (const connection of http2) connection.drain();
      // A client that asked a moment ago keeps its connection for the next question.
      const idle = every(idleCheckMs, { logger }, () => {
        http1.closeIdleConnections();
        // Last, because a request in flight may need a webhook behind one.
        if (connections.size <= tunnels.size) for (const socket of tunnels) socket.destroy();
      });
      const timer = setTimeout(() => {
        for (const connection of http2) connection.close();
        for (const socket of connections) socket.destroy();
      }, graceMs);
      await closed;
      clearTimeout(timer);
      void idle.stop();
      http1.close();
      tls.close();
    },
  };
}
