import { X509Certificate } from 'node:crypto';
import type { TLSSocket } from 'node:tls';
import {
  JoinService,
  type ProveSecretRequest,
  type ProveSecretResponse,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import type { CallHead, RecordCall } from '../../apimachinery/balsa/call-filters.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { errorMessage } from '../../lib/errors.ts';
import { StoreError } from '../../store/store.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import { httpCodeOf } from '../../transport/grpc/http-status.ts';
import { type Caller, type GrpcMethod, startGrpcServer } from '../../transport/grpc/server.ts';
import { type CallStatus, GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import type { AcceptConnection } from '../../transport/shared-port/port-router.ts';
import { live } from '../../transport/tls/live.ts';
import { UnfinishedRequests } from '../../transport/unfinished-requests.ts';
import { confirmRotationStep, joinAgent, renewAgent } from './add-agent.ts';
import { joinServer } from './add-server.ts';
import { textOf } from './agent-certificates.ts';
import { checkMembership, memberThatSigned } from './authenticate-node.ts';
import { admittedRole, proofKeys } from './bootstrap-tokens.ts';
import type { JoinContext, JoinServerOptions } from './join-context.ts';
import { NodeAddresses } from './node-addresses.ts';
import { Refusal } from './refusal.ts';
import { checkReplaced } from './replaced-store.ts';
import { channelBinding, isNodeProof, serverProof } from './secret-proof.ts';
import { caHash } from './token.ts';
import { tokenFileFlags } from './token-file.ts';

const sourceOf = ({ socket }: Caller): string | undefined => socket && clientAddressOf(socket);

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

function decode<In>(method: JoinMethod<In, never>, bytes: Buffer): In {
  try {
    return method.requestDeserialize(bytes);
  } catch (error) {
    throw new Refusal(grpcStatus.invalidArgument, `the request cannot be read: ${errorMessage(error)}`);
  }
}

function methodsOf(context: JoinContext, recordCall: RecordCall | undefined): Map<string, GrpcMethod> {
  /** A join's credential is in its request. `userOf` reads it for the audit log, and `handle` decides what it allows. */
  function unary<In extends object, Out>(
    method: JoinMethod<In, Out>,
    handle: (request: In, caller: Caller) => Promise<Out>,
    userOf?: (request: In) => Promise<Identity | undefined> | Identity | undefined,
  ): [string, GrpcMethod] {
    async function serve(bytes: Buffer, caller: Caller): Promise<Buffer> {
      const headers = caller.headers as CallHead['headers'];
      const record = recordCall?.({ method: 'POST', url: method.path, headers, socket: caller.socket as TLSSocket });
      try {
        const request = decode(method, bytes);
        record?.noteTarget(request);
        const user = await userOf?.(request);
        if (user !== undefined) record?.authenticated(user);

        const reply = method.responseSerialize(await handle(request, caller));
        record?.end(200);
        return reply;
      } catch (error) {
        record?.end(error instanceof Refusal ? httpCodeOf(error.code) : 500);
        throw error;
      }
    }
    return [method.path, { unary: serve }];
  }

  async function tokenUser({ token }: { token: string }): Promise<Identity | undefined> {
    const found = await admittedRole(context.client, token);
    return found && { name: `system:bootstrap:${found.id}`, groups: ['system:bootstrappers', 'system:authenticated'] };
  }

  function nodeUser({ certificate, signature }: { certificate: string; signature: Buffer }, signedText: string) {
    const node = memberThatSigned(context, certificate, signedText, signature);
    return node === undefined
      ? undefined
      : { name: `system:node:${node}`, groups: ['system:nodes', 'system:authenticated'] };
  }

  return new Map([
    unary(JoinService.proveSecret, (request, caller) => proveSecret(context, request, caller)),
    unary(JoinService.joinAgent, (request, caller) => joinAgent(context, request, sourceOf(caller)), tokenUser),
    unary(JoinService.joinServer, (request, caller) => joinServer(context, request, sourceOf(caller)), tokenUser),
    unary(
      JoinService.renewAgent,
      (request, caller) => renewAgent(context, request, sourceOf(caller)),
      (request) => nodeUser(request, textOf(request.requests)),
    ),
    unary(
      JoinService.belong,
      (request) => checkMembership(context, request),
      (request) => nodeUser(request, request.certificate),
    ),
    unary(JoinService.checkReplaced, ({ clusterId }) => checkReplaced(context, clusterId)),
    unary(
      JoinService.confirmStep,
      (request) => confirmRotationStep(context, request),
      (request) => nodeUser(request, request.authorityStep),
    ),
  ]);
}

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
  options: JoinServerOptions & { readonly recordCall?: RecordCall },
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
    methods: methodsOf(context, options.recordCall),
    methodsAuthenticate: true,
    // Anybody may connect, so a connection may hold little memory, and not for long.
    maxMessageBytes: 256 * 1024,
    maxStreams: 16,
    idleTimeoutMs: 60_000,
    unfinished: new UnfinishedRequests(),
    statusOf: (error) => statusOfFailure(context, error),
    logger,
  });
  return { port: address.port, accept, stop };
}
