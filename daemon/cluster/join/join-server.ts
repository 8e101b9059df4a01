import { X509Certificate } from 'node:crypto';
import {
  JoinService,
  type ProveSecretRequest,
  type ProveSecretResponse,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import { StoreError } from '../../store/store.ts';
import { type Caller, type GrpcMethod, startGrpcServer } from '../../transport/grpc/server.ts';
import { type CallStatus, GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import type { AcceptConnection } from '../../transport/shared-port/port-router.ts';
import { live } from '../../transport/tls/live.ts';
import { UnfinishedRequests } from '../../transport/unfinished-requests.ts';
import { confirmRotationStep, joinAgent, renewAgent } from './add-agent.ts';
import { joinServer } from './add-server.ts';
import { checkMembership } from './authenticate-node.ts';
import { proofKeys } from './bootstrap-tokens.ts';
import type { JoinContext, JoinServerOptions } from './join-context.ts';
import { canonicalAddress, NodeAddresses } from './node-addresses.ts';
import { Refusal } from './refusal.ts';
import { checkReplaced } from './replaced-store.ts';
import { channelBinding, isNodeProof, serverProof } from './secret-proof.ts';
import { caHash } from './token.ts';
import { tokenFileFlags } from './token-file.ts';

const sourceOf = ({ socket }: Caller): string | undefined => canonicalAddress(socket?.remoteAddress ?? '');

async function proveSecret(
  context: JoinContext,
  request: ProveSecretRequest,
  caller: Caller,
): Promise<ProveSecretResponse> {
  const { client, pki, logger } = context;
  const binding = channelBinding(caller.socket);
  const role = request.role === 'server' ? 'server' : 'agent';
  const key = (await proofKeys(client, role)).find((each) => isNodeProof(each, binding, request.proof));
  if (key === undefined) {
    logger.warn({ source: sourceOf(caller), role }, 'refused a join with an unknown secret');
    throw new Refusal(
      grpcStatus.unauthenticated,
      `the secret is not this cluster's for ${role}s, or was revoked: copy the servers' ${tokenFileFlags[role]}, or restart one of them with a new secret in that file`,
    );
  }
  const hash = caHash(new X509Certificate(pki.cas.ca.cert));
  return { caHash: hash, proof: serverProof(key, binding, hash) };
}

/** A method of `JoinService`. */
interface JoinMethod<In, Out> {
  readonly path: string;
  readonly requestDeserialize: (bytes: Buffer) => In;
  readonly responseSerialize: (response: Out) => Buffer;
}

function unary<In, Out>(
  { path, requestDeserialize, responseSerialize }: JoinMethod<In, Out>,
  handle: (request: In, caller: Caller) => Promise<Out>,
): [string, GrpcMethod] {
  const decode = (bytes: Buffer): In => {
    try {
      return requestDeserialize(bytes);
    } catch (error) {
      throw new Refusal(grpcStatus.invalidArgument, `the request cannot be read: ${errorMessage(error)}`);
    }
  };
  return [path, { unary: async (bytes, caller) => responseSerialize(await handle(decode(bytes), caller)) }];
}

const methodsOf = (context: JoinContext): Map<string, GrpcMethod> =>
  new Map([
    unary(JoinService.proveSecret, (request, caller) => proveSecret(context, request, caller)),
    unary(JoinService.joinAgent, (request, caller) => joinAgent(context, request, sourceOf(caller))),
    unary(JoinService.joinServer, (request) => joinServer(context, request)),
    unary(JoinService.renewAgent, (request, caller) => renewAgent(context, request, sourceOf(caller))),
    unary(JoinService.belong, (request) => checkMembership(context, request)),
    unary(JoinService.checkReplaced, ({ clusterId }) => checkReplaced(context, clusterId)),
    unary(JoinService.confirmStep, (request) => confirmRotationStep(context, request)),
  ]);

function statusOfFailure({ logger }: JoinContext, error: unknown): CallStatus {
  const message = errorMessage(error);
  if (error instanceof Refusal) return { status: error.code, message };
  if (error instanceof GrpcError) return { status: error.status, message };
  // The gRPC server logs internal errors.
  if (!(isApiError(error) || error instanceof StoreError)) return { status: grpcStatus.internal, message };
  logger.error({ err: error }, 'a join failed');
  return { status: grpcStatus.unavailable, message };
}

/** Serves `balsa.join.v1`: TLS, with the CA in the chain, and no client certificate: a token admits the caller. */
export async function startJoinServer(
  options: JoinServerOptions,
): Promise<{ port: number; accept: AcceptConnection; stop(): Promise<void> }> {
  const { listen, pki, logger } = options;
  const context: JoinContext = { ...options, addresses: new NodeAddresses(options.client, options.natAddressOf) };
  const { address, accept, stop } = await startGrpcServer({
    ...listen,
    tls: live({
      cert: () => `${pki.leaves.control.cert}${pki.cas.ca.cert}`,
      key: () => pki.leaves.control.key,
      ca: () => null,
      renewals: () => pki.renewals,
    }),
    methods: methodsOf(context),
    // Anybody may connect, so a connection may hold little memory, and not for long.
    maxMessageBytes: 256 * 1024,
    maxStreams: 16,
    idleTimeoutMs: 60_000,
    unfinished: new UnfinishedRequests(),
    statusOf: (error) => statusOfFailure(context, error),
    logger,
  });
  logger.info({ port: address.port }, 'join server listening');
  return { port: address.port, accept, stop };
}
