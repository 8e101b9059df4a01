// The program of the TLS thread. It knows nothing of HTTP, and authenticates nobody.
import { Socket } from 'node:net';
import type { SecureContextOptions, TLSSocket } from 'node:tls';
import { serialize } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';
import { acceptsPerTurn } from '../acceptors.ts';
import { createApiTlsServer } from '../tls/api-tls-server.ts';
import { peerChainOf } from '../tls/peer-chain.ts';
import type { Renewals } from '../tls/renewals.ts';
import {
  type Batch,
  batching,
  type Command,
  noConnection,
  type Report,
  readCostOf,
  readWindowBytes,
  writeWindowBytes,
} from './messages.ts';

interface Connection {
  readonly id: number;
  /** The TCP socket, and after the handshake the TLS socket. */
  socket: Socket;
  /** Bytes that the socket has not been given yet. */
  pending: string;
  /** Written bytes that the API's thread has not been told of. */
  unreportedBytes: number;
  failure: string | undefined;
}

/**
 * A batch with more messages than this is typically one update that is sent to every node. Its writes are spread out, to this
 * many connections in each iteration of the event loop, so that responses to other requests need not wait behind all of them.
 */
const writesPerTurn = 64;
/** A paused socket keeps reading until it has buffered this many bytes. */
const highWaterMark = 1024;
const socketOptions = { readable: true, writable: true, highWaterMark };

const report = batching<Report>(parentPort!, setImmediate);
const connections = new Map<number, Connection>();
/**
 * The connections whose handshake is in progress, keyed by `addressesOf`. The addresses are the only way to match a TLS
 * socket to its TCP socket.
 */
const handshakes = new Map<string, Connection>();
const paused = new Set<Socket>();
let unreadBytes = 0;
let context: SecureContextOptions = workerData;
let onRenewal: (() => void) | undefined;

const renewals: Renewals = (listener) => {
  onRenewal = listener;
  return () => {};
};
const server = createApiTlsServer({ context: () => context, renewals }, ['h2'], highWaterMark);

const addressesOf = (socket: Socket): string => `${socket.remoteAddress} ${socket.remotePort} ${socket.localAddress}`;

/** Returns a function that queues a connection for `task`, which runs for `perTurn` of them in each turn of the event loop. */
function paced(perTurn: number, task: (connection: Connection) => void): (connection: Connection) => void {
  const waiting = new Set<Connection>();
  const run = (): void => {
    let count = 0;
    for (const connection of waiting) {
      if (count++ === perTurn) break;
      waiting.delete(connection);
      task(connection);
    }
    if (waiting.size > 0) setImmediate(run);
  };
  return (connection) => {
    if (waiting.size === 0) setImmediate(run);
    waiting.add(connection);
  };
}

const flushSoon = paced(writesPerTurn, flush);
const shakeHandsSoon = paced(acceptsPerTurn, ({ socket }) => socket.destroyed || server.emit('connection', socket));

function accept(id: number, fd: number, received: string): void {
  const socket = new Socket({ fd, ...socketOptions });
  const connection: Connection = { id, socket, pending: '', unreportedBytes: 0, failure: undefined };
  const addresses = addressesOf(socket);
  connections.set(id, connection);
  socket.on('error', (error) => (connection.failure = error.message));
  socket.on('close', () => {
    connections.delete(id);
    if (handshakes.get(addresses) === connection) handshakes.delete(addresses);
    report(id, { type: 'closed', reason: connection.failure });
  });
  if (socket.remoteAddress === undefined) return void socket.destroy();
  handshakes.get(addresses)?.socket.destroy();
  handshakes.set(addresses, connection);
  socket.pause().unshift(Buffer.from(received, 'latin1'));
  shakeHandsSoon(connection);
}

function onSecure(socket: TLSSocket): void {
  const connection = handshakes.get(addressesOf(socket));
  if (connection === undefined || socket.alpnProtocol !== 'h2') return void socket.destroy();
  handshakes.delete(addressesOf(socket));
  const { id } = connection;
  connection.socket = socket;
  const chain = serialize(peerChainOf(socket) ?? null).toString('latin1');
  report(id, { type: 'secure', peer: { authorized: socket.authorized, chain } });
  socket.on('error', (error) => {
    connection.failure = error.message;
    socket.destroy();
  });
  socket.on('end', () => report(id, { type: 'ended' }));
  socket.on('data', (chunk: Buffer) => {
    const bytes = chunk.toString('latin1');
    report(id, bytes);
    unreadBytes += readCostOf(bytes);
    if (unreadBytes > readWindowBytes) paused.add(socket.pause());
  });
}

function flush(connection: Connection): void {
  const { socket, pending } = connection;
  const { length } = pending;
  connection.pending = '';
  if (length === 0 || !socket.writable) return;
  socket.write(pending, 'latin1', () => {
    connection.unreportedBytes += length;
    if (connection.unreportedBytes < writeWindowBytes / 2) return;
    report(connection.id, { type: 'written', bytes: connection.unreportedBytes });
    connection.unreportedBytes = 0;
  });
}

function onRead(bytes: number): void {
  unreadBytes -= bytes;
  if (unreadBytes > readWindowBytes) return;
  for (const socket of paused) socket.resume();
  paused.clear();
}

function onCommand(id: number, command: Command, write: (connection: Connection) => void): void {
  const connection = connections.get(id);
  if (typeof command === 'string') {
    if (connection === undefined) return;
    connection.pending += command;
    write(connection);
  } else if (command.type === 'accept') accept(id, command.fd, command.received);
  else if (command.type === 'read') onRead(command.bytes);
  else if (command.type === 'renew') {
    context = command.context;
    onRenewal?.();
  } else if (connection !== undefined) {
    flush(connection);
    if (command.type === 'end') connection.socket.end(() => report(id, { type: 'finished' }));
    else connection.socket.destroy();
  }
}

server.on('secureConnection', onSecure);
server.on('tlsClientError', (error, socket) => {
  const connection = handshakes.get(addressesOf(socket));
  if (connection !== undefined) connection.failure = error.message;
  socket.destroy();
});
parentPort!.on('message', ({ ids, messages }: Batch<Command>) => {
  const write = ids.length > writesPerTurn ? flushSoon : flush;
  for (const [index, command] of messages.entries()) onCommand(ids[index]!, command, write);
});
report(noConnection, { type: 'ready' });
