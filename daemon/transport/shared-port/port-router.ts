// Lets the join and control APIs share the API's port. The listener reads each connection's TLS
// server name before the handshake, and hands the socket to that service's TLS server. So the
// control API has the same certificates, authentication and limits as at its own port.
//
// A name can also ask for one particular server, to which any other server forwards the connection.
// A client then reaches each server even behind a virtual IP, where dialling again would find the
// same one. TLS ends at the named server. The forwarding server first sends the client's address,
// in a signed header. If the named server refuses that header, the forwarding server dials again
// without it, and logs the address itself. A source address alone grants nothing.
import type { Socket } from 'node:net';
import { unmappedIp } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { routeOfServerName, serverLabel } from '../../lib/tls-server-names.ts';
import { clientAddressOf, setForwardedClient } from '../client-address.ts';
import { admitConnection, unauthenticatedConnections } from '../connection-limits.ts';
import { dialTcp } from '../dial.ts';
import { clientHelloIn } from './client-hello.ts';
import {
  forwardedHeader,
  forwardedHeaderBytes,
  headerAccepted,
  startsWithForwardedHeader,
  verifiedClientIn,
} from './forwarded-header.ts';

/** Takes a TCP connection as if it had come to the service's own port: the handshake and all checks are still ahead. */
export type AcceptConnection = (socket: Socket) => void;

export interface PortRouterOptions {
  readonly ownIp: string;
  /** Undefined until the service has started. */
  readonly service: (name: 'join' | 'control') => AcceptConnection | undefined;
  /**
   * Returns the only hosts that connections may be forwarded to. A client is not yet authenticated when it is
   * forwarded, so this list must not come from an API object.
   */
  readonly serverIps: () => Promise<readonly string[]>;
  /** Returns a secret that all servers have, and nobody else. It signs the address of a forwarded client. */
  readonly secret: () => string;
  readonly logger: Logger;
}

const connectTimeoutMs = 2000;

/** Takes the connections to the API's port that are not for this server's Kubernetes API. */
export class PortRouter {
  readonly #options: PortRouterOptions;
  readonly #forwarded = new Set<Socket>();

  constructor(options: PortRouterOptions) {
    this.#options = options;
  }

  /** Returns whether it has taken the connection. */
  divert(serverName: string, socket: Socket): boolean {
    const route = routeOfServerName(serverName);
    if (route === undefined) return false;
    const { server, service } = route;
    // The connection's local address counts as this server's too. So a forwarded connection is never forwarded again,
    // even if a server's recorded address is out of date.
    const own = [this.#options.ownIp, unmappedIp(socket.localAddress ?? '')].map(serverLabel);
    if (!this.#acceptHeader(socket)) socket.destroy();
    else if (server !== undefined && !own.includes(server)) void this.#forward(socket, server);
    else if (service === 'api') return false;
    else {
      const accept = this.#options.service(service);
      if (accept === undefined) socket.destroy();
      else accept(socket);
    }
    return true;
  }

  stop(): void {
    for (const socket of this.#forwarded) socket.destroy();
  }

  /** Takes the header off a connection that another server has forwarded. Returns false if the header is forged. */
  #acceptHeader(socket: Socket): boolean {
    const received = socket.read() as Buffer;
    if (!startsWithForwardedHeader(received)) {
      socket.unshift(received);
      return true;
    }

    const header = received.subarray(0, forwardedHeaderBytes);
    const handshake = received.subarray(forwardedHeaderBytes);
    const client = verifiedClientIn(header, clientHelloIn(handshake), this.#options.secret());
    if (client === undefined) return false;

    setForwardedClient(socket, client);
    socket.unshift(handshake);
    socket.write(headerAccepted);
    return true;
  }

  /** Forwards the raw bytes to another server, which terminates TLS. */
  async #forward(socket: Socket, server: string): Promise<void> {
    this.#forwarded.add(socket);
    try {
      const host = (await this.#options.serverIps()).find((ip) => serverLabel(ip) === server);
      if (host === undefined) throw new Error('the cluster has no such server');
      await relay(socket, await this.#startHandshake(socket, host));
    } catch (err) {
      this.#options.logger.debug({ err, server }, 'a connection for another server failed');
    } finally {
      this.#forwarded.delete(socket);
      socket.destroy();
    }
  }

  /** Returns a connection to the other server, which has been sent the client's ClientHello. */
  async #startHandshake(socket: Socket, host: string): Promise<Socket> {
    const { secret, logger } = this.#options;
    const source = clientAddressOf(socket) ?? '';
    const upstream = await dialFor(socket, host);
    const handshake = socket.read() as Buffer;
    upstream.write(Buffer.concat([forwardedHeader(source, clientHelloIn(handshake), secret()), handshake]));
    if (await isHeaderAccepted(upstream)) return upstream;

    // During a CA rotation the servers' secrets differ for a moment.
    upstream.destroy();
    const withoutHeader = await dialFor(socket, host);
    logger.warn({ source, server: host }, "forwarded a client to a server that does not take the client's address");
    withoutHeader.write(handshake);
    return withoutHeader;
  }
}

/** Connects to the same port of another server. That connection ends with the client's. */
async function dialFor(client: Socket, host: string): Promise<Socket> {
  if (client.destroyed) throw new Error('the client has left');

  const upstream = await dialTcp({ host, port: client.localPort ?? 0 }, AbortSignal.timeout(connectTimeoutMs));
  if (client.destroyed) {
    upstream.destroy();
    throw new Error('the client has left');
  }
  client.once('close', () => upstream.destroy());
  return upstream;
}

function isHeaderAccepted(upstream: Socket): Promise<boolean> {
  return new Promise((resolve) => {
    upstream.once('close', () => resolve(false));
    upstream.once('data', (reply: Buffer) => {
      upstream.pause().unshift(reply.subarray(headerAccepted.length));
      resolve(reply[0] === headerAccepted[0]);
    });
  });
}

/**
 * Only the other server sees whether the client authenticates, and it closes the connection if not. A client that
 * stops reading hides that close from this server, so it counts as unauthenticated until it reads again.
 */
function relay(client: Socket, upstream: Socket): Promise<void> {
  upstream.on('pause', () => unauthenticatedConnections.admit(client, { hasDeadline: false }));
  upstream.on('resume', () => {
    if (!upstream.isPaused()) unauthenticatedConnections.release(client);
  });
  upstream.on('end', () => admitConnection(client));
  unauthenticatedConnections.release(client);
  client.pipe(upstream);
  return new Promise((resolve, reject) => {
    upstream.on('error', reject).pipe(client).on('finish', resolve).on('close', resolve);
  });
}
