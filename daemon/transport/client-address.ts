import type { Socket } from 'node:net';
import { unmappedIp } from '../lib/ip.ts';

const forwardedFor = new WeakMap<Socket, string>();

/**
 * Returns the TCP socket beneath a TLS socket, and any other socket as it is. Node has no public API for that.
 * connection-limits.test.ts fails if the private field changes.
 */
export const tcpSocketOf = (socket: Socket): Socket => (socket as { _parent?: Socket | null })._parent ?? socket;

/** Records the client of a connection that another server has forwarded. That server must have proved who it is. */
export function setForwardedClient(socket: Socket, address: string): void {
  forwardedFor.set(socket, address);
}

/**
 * Returns the IP address from which a client has reached the cluster, also if another server has forwarded it.
 * The address is for logs and audit records, and must grant nothing: NATs, load balancers and every node's
 * node ports lend their address to anybody.
 */
export function clientAddressOf(socket: Socket): string | undefined {
  const tcpSocket = tcpSocketOf(socket);
  const address = forwardedFor.get(tcpSocket) ?? tcpSocket.remoteAddress;
  return address === undefined ? undefined : unmappedIp(address);
}
