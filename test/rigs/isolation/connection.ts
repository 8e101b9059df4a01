// One HTTP/2 connection to an endpoint, for requests and gRPC calls whose source, route and bytes the rig chooses.
import { once } from 'node:events';
import { type ClientHttp2Session, connect, type OutgoingHttpHeaders } from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { within } from '../../../daemon/lib/bounded-wait.ts';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { type Method, methods, methodsIn } from '../../integration/trust/methods.ts';
import type { Json } from './caller.ts';
import type { Endpoint } from './listeners.ts';

export interface Client {
  readonly pair?: KeyPair;
  readonly localAddress?: string;
}

export const allMethods = new Map([...methods, ...(await methodsIn({ etcd: 2379, raft: 2380 }))]);

/** The services share the API's port, so there the service decides. The Kubernetes API has no gRPC methods. */
export const methodsAt = ({ port, service }: Endpoint): [string, Method][] =>
  [...allMethods].filter(([, method]) =>
    service === undefined ? method.port === port : method.path.startsWith(`/balsa.${service}.`),
  );

export const grpcHeaders = { ':method': 'POST', 'content-type': 'application/grpc', te: 'trailers' };
const grpcPrefixBytes = 5;
const timeoutMs = 30_000;

/** A node may end any of these connections at any time, which the callers see by their closing. */
export const ignore = (): void => {};

export const openTcp = ({ host, port }: Endpoint, { localAddress }: Client): Socket =>
  connectTcp({ host, port, localAddress, noDelay: true }).on('error', ignore);

export function openTls(endpoint: Endpoint, client: Client, ALPNProtocols = ['h2', 'http/1.1']): TLSSocket {
  // It talks to the rig's own hosts alone, and to ports whose CAs differ.
  const options = { ...client.pair, servername: endpoint.servername, ALPNProtocols, rejectUnauthorized: false };
  return connectTls({ ...options, socket: openTcp(endpoint, client) }).on('error', ignore);
}

/** Resolves when the socket has had the event, has closed, or has taken too long. */
export const reached = (socket: Socket, event: string): Promise<unknown> =>
  within(timeoutMs, new Promise((resolve) => socket.once(event, resolve).once('close', resolve)));

/** Returns undefined if the endpoint refuses the handshake, or has no HTTP/2. */
export async function withSession<T>(
  endpoint: Endpoint,
  client: Client,
  use: (session: ClientHttp2Session) => Promise<T>,
): Promise<T | undefined> {
  const socket = openTls(endpoint, client);
  await reached(socket, 'secureConnect');
  if (socket.destroyed || socket.alpnProtocol !== 'h2') return void socket.destroy();

  const options = { createConnection: () => socket, maxSessionMemory: 1000 };
  const session = connect(`https://${endpoint.host}:${endpoint.port}`, options).on('error', ignore);
  return use(session).finally(() => session.destroy());
}

export const isOpen = (session: ClientHttp2Session): boolean => !session.closed && !session.destroyed;

/** Never throws. The headers include the trailers, and are empty if there was no response. */
export async function request(session: ClientHttp2Session, sent: OutgoingHttpHeaders, body?: Buffer | string) {
  const headers: Json = {};
  const chunks: Buffer[] = [];
  if (isOpen(session)) {
    const stream = session.request(sent, { signal: AbortSignal.timeout(timeoutMs) });
    for (const event of ['response', 'trailers']) stream.on(event, (got) => Object.assign(headers, got));
    stream.on('data', (chunk: Buffer) => chunks.push(chunk)).end(body);
    await once(stream, 'close').catch(ignore);
  }
  return { headers, body: Buffer.concat(chunks) };
}

export function grpcFrame(message: Buffer): Buffer {
  const frame = Buffer.concat([Buffer.alloc(grpcPrefixBytes), message]);
  frame.writeUInt32BE(message.length, 1);
  return frame;
}

/** Returns the call's first reply, if it has one. */
export async function call(
  session: ClientHttp2Session,
  name: string,
  fields: object = {},
): Promise<{ reply?: Json; error: string }> {
  const { path, complete, requestSerialize, responseDeserialize } = allMethods.get(name)!;
  const message = grpcFrame(requestSerialize(complete(fields)));
  const { headers, body } = await request(session, { ...grpcHeaders, ':path': path }, message);
  const error = decodeURIComponent(headers['grpc-message'] ?? '');
  if (!headers['content-type']?.includes('grpc') || body.length < grpcPrefixBytes) return { error };

  return { error, reply: responseDeserialize(body.subarray(grpcPrefixBytes, grpcPrefixBytes + body.readUInt32BE(1))) };
}

/** As `call`, on a connection of its own. */
export const callAt = async (endpoint: Endpoint, client: Client, name: string, fields?: object) =>
  (await withSession(endpoint, client, (session) => call(session, name, fields))) ?? { error: 'no connection' };
