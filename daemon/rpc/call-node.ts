// How a server asks another node, with the administrator's certificate. The same method and messages reach both roles:
//
// - A member of the store gets a gRPC call to its control API, at the API's port.
// - A Node gets a POST to its kubelet port, directly or through its tunnel. administrator-route.ts is the other end.
//
// The node sees only the administrator, so check the user's rights first. What a user of `nodes/proxy` may ask goes
// through the API instead, at `kubeletProxyPath` of rest-caller.ts.
import type { Agent } from 'node:https';
import { checkServerIdentity, type TLSSocket } from 'node:tls';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import { apiError, isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { kubeletAddressOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import { errorMessage } from '../lib/errors.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import { serverNameFor } from '../lib/tls-server-names.ts';
import type { Member, Store } from '../store/store.ts';
import { dialTls } from '../transport/dial.ts';
import { controlServerName } from '../transport/grpc/channel-options.ts';
import { GrpcSession } from '../transport/grpc/client.ts';
import { GrpcError, grpcStatus } from '../transport/grpc/status.ts';
import { sendRequest } from '../transport/http/client.ts';
import { type Dialer, DialingAgent } from '../transport/http/dialer.ts';
import type { TcpAddress } from '../transport/tunnel/tunnel.ts';
import { bodyOf, maxMessageBytes } from './administrator-route.ts';
import type { RestCaller } from './rest-caller.ts';

/** Connects directly or through the node's tunnel. Returns undefined while the API server is down. */
export type KubeletDialer = (node: string, address: TcpAddress) => Dialer | undefined;

export interface NodeAccess {
  /** With the administrator's certificate. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string };
  /** All servers have the same ports. */
  readonly config: { readonly apiPort: number; readonly controlPort: number };
  /** Without it, only servers can be called. */
  readonly kubeletDialer?: KubeletDialer | undefined;
}

/** A method of a generated service, or one that only kubelets serve. */
export interface NodeMethod<In, Out> {
  readonly path: string;
  readonly requestSerialize: (request: In) => Buffer;
  readonly responseDeserialize: (reply: Buffer) => Out;
}

interface CallOptions {
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  readonly maxReplyBytes?: number;
  /**
   * Keeps the connection to a kubelet for the next call, and presents the administrator's certificate. Only for a
   * request that may arrive twice: it is sent again if a kept connection turns out closed.
   */
  readonly agent?: Agent;
  /** The request is sent only to a kubelet that proves that it runs on a server. */
  readonly isForServer?: boolean | undefined;
}

interface Call extends CallOptions {
  readonly signal: AbortSignal;
  readonly maxReplyBytes: number;
  readonly path: string;
  readonly body: Buffer;
}

type Server = Pick<Member, 'peerUrls'>;

/** Where the kubelet port serves methods of the control API. */
const kubeletPaths: Readonly<Record<string, string>> = {
  '/balsa.control.v1.Control/KeptLogs': '/kept-logs',
  '/balsa.control.v1.Support/Collect': '/support-report',
  '/balsa.control.v1.Upgrades/Step': '/upgrade',
};

/** An empty entry of a list takes two bytes on the wire, and a whole object once it is decoded. */
const maxReplyFields = 10_000;

export const isServer = (node: Server | Node): node is Server => 'peerUrls' in node;

/** Undefined for a server that runs no pods. */
export async function findNode(caller: RestCaller, name: string): Promise<Node | undefined> {
  const path = `/api/v1/nodes/${encodeURIComponent(name)}`;
  return (await unlessNotFound(caller.json<Node>({ method: 'GET', path })))?.value;
}

/** Returns the server of this name, or else the agent. Only an agent takes a quorum to find. */
export async function locateNode(store: Store, caller: RestCaller, name: string): Promise<Server | Node> {
  const node = (await store.members()).find((member) => member.name === name) ?? (await findNode(caller, name));
  if (node === undefined) throw apiError('NotFound', `the cluster has no node ${name}`);
  return node;
}

function dialControlApi({ tls, config }: NodeAccess, host: string, { timeoutMs, signal }: Call): Promise<TLSSocket> {
  const dial = (port: number): Promise<TLSSocket> =>
    dialTls(
      {
        host,
        port,
        ca: tls.ca,
        cert: tls.cert,
        key: tls.key,
        servername: serverNameFor('control'),
        ALPNProtocols: ['h2'],
        checkServerIdentity: (_, certificate) => checkServerIdentity(controlServerName, certificate),
      },
      timeoutMs,
      signal,
    );
  return dial(config.apiPort).catch((error: NodeJS.ErrnoException) => {
    // compat(0.6.0): Such a server opens the API's port only once it has a quorum. A reset must still learn of its data.
    if (error.code !== 'ECONNREFUSED' && error.code !== 'ECONNRESET') throw error;
    return dial(config.controlPort).catch(() => Promise.reject(error));
  });
}

async function callServer(access: NodeAccess, { peerUrls }: Server, call: Call): Promise<Buffer> {
  const host = hostOf(peerUrls[0] ?? '');
  const socket = await dialControlApi(access, host, call);
  const url = httpsUrl(host, access.config.apiPort);
  const session = new GrpcSession({ url, socket, isThirdParty: true, maxResponseBytes: call.maxReplyBytes });
  try {
    return await session.call(call.path, call.body, 0, call.signal);
  } catch (error) {
    if (!(error instanceof GrpcError) || call.signal.aborted) throw error;
    if (error.status === grpcStatus.invalidArgument) throw apiError('BadRequest', error.message);
    // No other status is passed on. It is about this server's call, and the user would take it for their own.
    const reason = error.status === grpcStatus.unavailable ? 'ServiceUnavailable' : 'InternalError';
    throw apiError(reason, error.message, undefined, 503);
  } finally {
    session.close();
    socket.destroy();
  }
}

function refuseManyFields(reply: Buffer): void {
  const reader = new BinaryReader(reply);
  for (let fields = 1; reader.pos < reader.len; fields++) {
    if (fields > maxReplyFields)
      throw apiError('BadRequest', `the node's reply is refused, because it has more than ${maxReplyFields} entries`);
    const [field, wireType] = reader.tag();
    reader.skip(wireType, field);
  }
}

/**
 * Makes a dialer accept only the kubelet of a server. The node's name is no proof: an agent may have had that name
 * earlier, and kept its certificates. So the certificate must also be valid for localhost, which is true only of those
 * that a server issues to itself.
 */
const toServer = (dialer: Dialer): Dialer => ({
  key: `${dialer.key} as a server`,
  dial: (signal) => dialer.dial(signal),
  tls: {
    checkServerIdentity: (host, certificate) =>
      (dialer.tls?.checkServerIdentity ?? checkServerIdentity)(host, certificate) ??
      (checkServerIdentity('localhost', certificate) && new Error("an agent answers under this server's name")),
  },
});

async function callKubelet({ tls, kubeletDialer }: NodeAccess, node: Node, call: Call): Promise<Buffer> {
  const address = kubeletAddressOf(node);
  if (address === undefined) throw apiError('ServiceUnavailable', 'it has reported no address');
  const dialer = kubeletDialer?.(node.metadata.name ?? '', address);
  if (dialer === undefined) throw apiError('ServiceUnavailable', 'the server that was asked is starting');

  const { body, signal } = call;
  const path = kubeletPaths[call.path] ?? call.path;
  const isKept = call.agent !== undefined;
  const agent = call.agent ?? new DialingAgent({ ca: tls.ca, cert: tls.cert, key: tls.key });
  try {
    const route = { ...address, agent, dialer: call.isForServer ? toServer(dialer) : dialer };
    const request = { ...route, method: 'POST', path, body, signal, isIdempotent: isKept };
    const response = await sendRequest({ ...request, timeoutMs: 'none' });
    const reply = await bodyOf(response, call.maxReplyBytes);
    if (response.statusCode !== 200)
      throw apiError(response.statusCode === 404 ? 'NotFound' : 'BadRequest', reply.toString('utf8', 0, 1000).trim());
    if (call.path in kubeletPaths) refuseManyFields(reply);
    return reply;
  } finally {
    if (!isKept) agent.destroy();
  }
}

/**
 * Makes one call, by default on a connection of its own. Rejects with an ApiError whose message speaks of the node
 * as "it":
 *
 * - `ServiceUnavailable`: the node was not reached, has not replied in time, or cannot answer now.
 * - `BadRequest`: it has refused. `NotFound`: its kubelet does not serve the method.
 * - `InternalError`, with the code 503: the method has failed on a server, and may be tried again.
 */
export async function callNode<In extends object, Out>(
  access: NodeAccess,
  node: Server | Node,
  { path, requestSerialize, responseDeserialize }: NodeMethod<In, Out>,
  request: NoInfer<In>,
  { timeoutMs, signal = new AbortController().signal, maxReplyBytes = maxMessageBytes, ...options }: CallOptions,
): Promise<Out> {
  // A server passes some requests on to the node that they name, unless they have been passed on already.
  const body = requestSerialize(isServer(node) && 'forwarded' in request ? { ...request, forwarded: true } : request);
  const call = { ...options, path, body, timeoutMs, maxReplyBytes, signal: withTimeout(signal, timeoutMs) };
  try {
    return responseDeserialize(
      await (isServer(node) ? callServer(access, node, call) : callKubelet(access, node, call)),
    );
  } catch (error) {
    if (isApiError(error)) throw error;
    const cause = errorMessage(call.signal.aborted ? call.signal.reason : error);
    throw apiError('ServiceUnavailable', `it does not answer: ${cause}`);
  }
}
