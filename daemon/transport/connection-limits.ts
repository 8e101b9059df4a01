// Bounds the number, the lifetime and the memory of connections whose client has not authenticated.
import type { Socket } from 'node:net';
import { getHeapStatistics } from 'node:v8';
import { type Clock, systemClock } from '../lib/clock.ts';
import { clientAddressOf, tcpSocketOf } from './client-address.ts';

export interface ConnectionLimits {
  /** For the handshake and the headers of the first request. */
  readonly firstRequestMs: number;
  /** From one request to the next. A health check may keep its connection. */
  readonly nextRequestMs: number;
  /** How many connections may stay for longer than `burstMs`. */
  readonly maxLasting: number;
  /** After a failover all clients connect at once, and each needs a while to show its credentials. */
  readonly burstMs: number;
  readonly maxInBurst: number;
  /** For the requests and unread responses of all connections together. */
  readonly maxBufferedBytes: number;
}

const mebibyte = 2 ** 20;
const heapMebibytes = Math.floor(getHeapStatistics().heap_size_limit / mebibyte);

export const connectionLimits: ConnectionLimits = {
  firstRequestMs: 60_000,
  nextRequestMs: 120_000,
  maxLasting: 512,
  burstMs: 45_000,
  maxInBurst: Math.min(4096, Math.max(1024, 2 * heapMebibytes)),
  maxBufferedBytes: 32 * mebibyte,
};

interface Connection {
  readonly socket: Socket;
  group: string;
  isLasting: boolean;
  cancelBurst: () => void;
  cancelDeadline?: () => void;
  bufferedBytes: number;
  measure?: () => number;
}

/**
 * Connections are shed from the largest group. A load balancer gives all clients one address, so those that the server
 * has answered form a group of their own: a flood of silent connections does not cut off a handshake.
 */
function groupOf({ socket, isLasting }: Pick<Connection, 'socket' | 'isLasting'>): string {
  return [clientAddressOf(socket), socket.localPort, socket.bytesWritten > 0, isLasting].join(' ');
}

/** A new connection is never refused, because it may be an administrator's. An older one is closed to make room. */
export class UnauthenticatedConnections {
  readonly #limits: ConnectionLimits;
  readonly #clock: Clock;
  readonly #connections = new Map<Socket, Connection>();
  /** Each group has its oldest connection first. */
  readonly #groups = new Map<string, Set<Connection>>();
  readonly #onClose: (this: Socket) => void;
  #lasting = 0;
  #bufferedBytes = 0;

  constructor(limits: ConnectionLimits = connectionLimits, clock: Clock = systemClock) {
    this.#limits = limits;
    this.#clock = clock;
    const release = (socket: Socket): void => this.release(socket);
    this.#onClose = function () {
      release(this);
    };
  }

  get size(): number {
    return this.#connections.size;
  }

  has(socket: Socket): boolean {
    return this.#connections.has(tcpSocketOf(socket));
  }

  admit(socket: Socket, { hasDeadline = true } = {}): void {
    if (socket.destroyed || this.has(socket)) return;
    if (this.size >= this.#limits.maxInBurst) this.#shedOne(() => true);

    const cancelBurst = this.#clock.after(this.#limits.burstMs, () => this.#endBurst(connection));
    const connection: Connection = { socket, group: '', isLasting: false, cancelBurst, bufferedBytes: 0 };
    this.#connections.set(socket, connection);
    this.#regroup(connection);
    if (hasDeadline) this.#setDeadline(connection, this.#limits.firstRequestMs);
    socket.on('close', this.#onClose);
  }

  release(socket: Socket): void {
    const connection = this.#connections.get(tcpSocketOf(socket));
    if (connection === undefined) return;

    this.#connections.delete(connection.socket);
    this.#leaveGroup(connection);
    this.#bufferedBytes -= connection.bufferedBytes;
    if (connection.isLasting) this.#lasting--;
    connection.cancelBurst();
    connection.cancelDeadline?.();
    connection.socket.off('close', this.#onClose);
  }

  /** Renews the deadline. Pings and trickled bytes do not. */
  onRequest(socket: Socket): void {
    const connection = this.#connections.get(tcpSocketOf(socket));
    if (connection !== undefined) this.#setDeadline(connection, this.#limits.nextRequestMs);
  }

  /** To be called when a connection's buffers may have grown. `measure` returns their bytes, now and later. */
  onBuffered(socket: Socket, measure: () => number): void {
    const connection = this.#connections.get(tcpSocketOf(socket));
    if (connection === undefined) return;

    connection.measure = measure;
    this.#measure(connection);
    if (this.#bufferedBytes > this.#limits.maxBufferedBytes) this.#shedLargestBuffers();
  }

  #measure(connection: Connection): void {
    const bytes = connection.measure?.() ?? 0;
    this.#bufferedBytes += bytes - connection.bufferedBytes;
    connection.bufferedBytes = bytes;
  }

  /** Frees a quarter of the limit, so that not every further request costs a pass over all connections. */
  #shedLargestBuffers(): void {
    const connections = [...this.#connections.values()];
    for (const connection of connections) this.#measure(connection);

    for (const connection of connections.sort((a, b) => b.bufferedBytes - a.bufferedBytes)) {
      if (this.#bufferedBytes <= 0.75 * this.#limits.maxBufferedBytes) return;
      this.#close(connection);
    }
  }

  #setDeadline(connection: Connection, ms: number): void {
    connection.cancelDeadline?.();
    connection.cancelDeadline = this.#clock.after(ms, () => this.#close(connection));
  }

  #endBurst(connection: Connection): void {
    connection.isLasting = true;
    this.#lasting++;
    this.#regroup(connection);
    if (this.#lasting > this.#limits.maxLasting) this.#shedOne(({ isLasting }) => isLasting);
  }

  #shedOne(isCandidate: (connection: Connection) => boolean): void {
    let victim = this.#oldestOfLargestGroup(isCandidate);
    // No event says that a connection was answered, so its group is corrected when its turn comes.
    while (victim !== undefined && victim.group !== groupOf(victim)) {
      this.#regroup(victim);
      victim = this.#oldestOfLargestGroup(isCandidate);
    }
    if (victim !== undefined) this.#close(victim);
  }

  #oldestOfLargestGroup(isCandidate: (connection: Connection) => boolean): Connection | undefined {
    let found: Connection | undefined;
    let largestSize = 0;
    for (const group of this.#groups.values()) {
      if (group.size <= largestSize) continue;
      const [oldest] = group;
      if (oldest !== undefined && isCandidate(oldest)) [found, largestSize] = [oldest, group.size];
    }
    return found;
  }

  #regroup(connection: Connection): void {
    this.#leaveGroup(connection);
    connection.group = groupOf(connection);
    const group = this.#groups.getOrInsertComputed(connection.group, () => new Set());
    group.add(connection);
  }

  #leaveGroup(connection: Connection): void {
    const group = this.#groups.get(connection.group);
    group?.delete(connection);
    if (group?.size === 0) this.#groups.delete(connection.group);
  }

  #close({ socket }: Connection): void {
    this.release(socket);
    socket.destroy();
  }
}

/** All ports of a thread share the limits, as they share its memory. */
export const unauthenticatedConnections: UnauthenticatedConnections = new UnauthenticatedConnections();

/** Puts a TCP connection that was just accepted under the limits. A second call does nothing. */
export const admitConnection = (socket: Socket): void => unauthenticatedConnections.admit(socket);

/**
 * Frees a connection of the limits, once its client has shown valid credentials: not for `system:anonymous`, and not
 * for a revoked certificate. Takes the TLS or the TCP socket, and is cheap enough for every request.
 */
export const markAuthenticated = (socket: Socket): void => unauthenticatedConnections.release(socket);

/** Estimates the memory of a request without its body, from the names and values of its headers. */
export function requestBytes(headerTexts: readonly string[]): number {
  const [objectBytes, bytesPerText] = [8192, 32];
  return headerTexts.reduce((sum, text) => sum + bytesPerText + text.length, objectBytes);
}
