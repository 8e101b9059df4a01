import { X509Certificate } from 'node:crypto';
import { Server, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js';
import {
  type BelongRequest,
  type CheckReplacedRequest,
  type ConfirmStepRequest,
  type JoinAgentRequest,
  type JoinServer as JoinHandlers,
  type JoinServerRequest,
  JoinService,
  type ProveSecretRequest,
  type ProveSecretResponse,
  type RenewAgentRequest,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import { unbracketHost } from '../../lib/host-port.ts';
import { StoreError } from '../../store/store.ts';
import { listenForGrpcJs } from '../../transport/grpc/grpc-js-listener.ts';
import { live } from '../../transport/tls/live.ts';
import { type GrpcServerTls, serverCredentials } from '../pki/grpc-credentials.ts';
import { confirmRotationStep, joinAgent, renewAgent } from './add-agent.ts';
import { joinServer } from './add-server.ts';
import { checkMembership } from './authenticate-node.ts';
import { proofKeys } from './bootstrap-tokens.ts';
import type { JoinContext, JoinServerOptions } from './join-context.ts';
import { canonicalAddress, NodeAddresses } from './node-addresses.ts';
import { Refusal } from './refusal.ts';
import { checkReplaced } from './replaced-store.ts';
import { channelBindingOfCall, isNodeProof, serverProof } from './secret-proof.ts';
import { caHash } from './token.ts';
import { tokenFileFlags } from './token-file.ts';

async function proveSecret(
  context: JoinContext,
  call: ServerUnaryCall<ProveSecretRequest, ProveSecretResponse>,
): Promise<ProveSecretResponse> {
  const { client, pki, logger } = context;
  const binding = channelBindingOfCall(call);
  const role = call.request.role === 'server' ? 'server' : 'agent';
  const key = (await proofKeys(client, role)).find((each) => isNodeProof(each, binding, call.request.proof));
  if (key === undefined) {
    logger.warn({ source: call.getPeer(), role }, 'refused a join with an unknown secret');
    throw new Refusal(
      status.UNAUTHENTICATED,
      `the secret is not this cluster's for ${role}s, or was revoked: copy the servers' ${tokenFileFlags[role]}, or restart one of them with a new secret in that file`,
    );
  }
  const hash = caHash(new X509Certificate(pki.cas.ca.cert));
  return { caHash: hash, proof: serverProof(key, binding, hash) };
}

/** Serves `balsa.join.v1`: TLS, with the CA in the chain, and no client certificate: a token admits the caller. */
export async function startJoinServer(options: JoinServerOptions): Promise<{ port: number; stop(): Promise<void> }> {
  const { listen, pki, logger } = options;
  const context: JoinContext = { ...options, addresses: new NodeAddresses(options.client, options.natAddressOf) };
  const unary =
    <In, Out>(handle: (request: In, source: string | undefined) => Promise<Out>) =>
    (call: ServerUnaryCall<In, Out>, callback: sendUnaryData<Out>): void => {
      const source = canonicalAddress(unbracketHost(call.getPeer().replace(/:\d+$/, '')));
      handle(call.request, source).then(
        (reply) => callback(null, reply),
        (error: unknown) => {
          if (error instanceof Refusal) return callback({ code: error.code, details: error.message });
          logger.error({ err: error }, 'a join failed');
          const details = errorMessage(error);
          callback({
            code: isApiError(error) || error instanceof StoreError ? status.UNAVAILABLE : status.INTERNAL,
            details,
          });
        },
      );
    };
  const handlers: JoinHandlers = {
    proveSecret: (call, callback) => unary(() => proveSecret(context, call))(call, callback),
    joinAgent: unary((request: JoinAgentRequest, source) => joinAgent(context, request, source)),
    joinServer: unary((request: JoinServerRequest) => joinServer(context, request)),
    renewAgent: unary((request: RenewAgentRequest, source) => renewAgent(context, request, source)),
    belong: unary((request: BelongRequest) => checkMembership(context, request)),
    checkReplaced: unary(({ clusterId }: CheckReplacedRequest) => checkReplaced(context, clusterId)),
    confirmStep: unary((request: ConfirmStepRequest) => confirmRotationStep(context, request)),
  };
  // Agents keep their connections, and a host that is gone does not close its own.
  const server = new Server({ 'grpc.max_receive_message_length': 256 * 1024, 'grpc.max_connection_idle_ms': 60_000 });
  server.addService(JoinService, handlers);
  const credentials = serverCredentials(
    live<GrpcServerTls>({
      cert: () => `${pki.leaves.control.cert}${pki.cas.ca.cert}`,
      key: () => pki.leaves.control.key,
      renewals: () => pki.renewals,
    }),
  );
  const { port, close } = await listenForGrpcJs(server, credentials, listen, logger);
  logger.info({ port }, 'join server listening');
  return {
    port,
    async stop() {
      close();
      server.forceShutdown();
    },
  };
}
