import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import {
  Server,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type ServiceError,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import {
  type AuthoritiesServer,
  AuthoritiesService,
  type RotateAuthoritiesRequest,
  type RotateAuthoritiesStep,
} from '../../../proto/generated/balsa/control/v1/authorities.ts';
import {
  type ControlServer,
  ControlService,
  type LogsRequest,
  type Plugin,
} from '../../../proto/generated/balsa/control/v1/control.ts';
import { type ImagesServer, ImagesService } from '../../../proto/generated/balsa/control/v1/images.ts';
import {
  type DrainNodeRequest,
  type NodesServer,
  NodesService,
  type RemoveNodeRequest,
  type RemoveNodeStep,
} from '../../../proto/generated/balsa/control/v1/nodes.ts';
import {
  type ExchangeKeysRequest,
  type RotateSecretsKeyRequest,
  type RotateSecretsKeyStep,
  type SecretsEncryptionServer,
  SecretsEncryptionService,
} from '../../../proto/generated/balsa/control/v1/secrets.ts';
import { ApiError, apiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import type { Config } from '../../config/options.ts';
import type { ComponentStatus } from '../../lib/components/component.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hostPort } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { compactWithHistory } from '../../store/history-mark.ts';
import { StoreError } from '../../store/store.ts';
import { GrpcError } from '../../transport/grpc/status.ts';
import type { ClientTrust } from '../../transport/tls/client-trust.ts';
import { commonNameOf } from '../../transport/tls/subject.ts';
import type { RunningSchedule } from '../backup/snapshot-schedule.ts';
import { type ClusterStore, isExternal, refuseOnTestCluster, requireEmbedded } from '../cluster-store.ts';
import { createToken, deleteToken, listTokens } from '../join/bootstrap-tokens.ts';
import { caHash, formatToken } from '../join/token.ts';
import { type GrpcServerTls, serverCredentials } from '../pki/grpc-credentials.ts';
import { answerExchange, exchangeKeys } from '../secrets-encryption/key-exchange.ts';
import { rotateSecretsKey, secretsStatus } from '../secrets-encryption/key-rotation.ts';
import type { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import { rotateCas } from './ca-rotation.ts';
import { certificatesIn, daemonLogs } from './daemon.ts';
import { drain } from './drain.ts';
import { importImages, listImages, removeImage } from './images.ts';
import { demoteMember, promoteMember, removeMember, transferLeader } from './members.ts';
import { type NodeRemoval, removeNode } from './node-removal.ts';
import { applyObjects, deleteObjects, getObjects, patchObject, watchObjects } from './objects.ts';
import { exec, portForward } from './pod-streams.ts';
import { createRestCallers, type RestCaller, type RestEndpoint } from './rest-caller.ts';
import { listSnapshots, listUploadedSnapshots, saveSnapshot, scheduleSnapshots, uploadSnapshot } from './snapshots.ts';
import { clusterStatus } from './status.ts';
import { writeReply } from './write-reply.ts';

export interface ControlServerOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly tls: GrpcServerTls & { readonly clientCa: string };
  readonly api: RestEndpoint;
  readonly store: ClusterStore;
  /** Undefined on an external etcd. */
  readonly snapshots: RunningSchedule | undefined;
  readonly secretsKeys: SecretsKeys;
  readonly config: Config;
  /** Undefined until the API server has started. */
  readonly removal: () => NodeRemoval | undefined;
  readonly components: () => readonly ComponentStatus[];
  readonly plugins?: () => Plugin[];
  readonly isRevoked: ClientTrust['isRevoked'];
  /** Where nodes join, `<host>:<port>`. */
  readonly joinAddress: string;
  readonly version: string;
  readonly logger: Logger;
}

/** HTTP status of the Kubernetes API to the gRPC code that means the same. */
const grpcCodes: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  409: status.ABORTED,
  410: status.OUT_OF_RANGE,
  422: status.INVALID_ARGUMENT,
  429: status.RESOURCE_EXHAUSTED,
  503: status.UNAVAILABLE,
  504: status.DEADLINE_EXCEEDED,
};

function toServiceError(error: unknown, logger: Logger): Partial<ServiceError> {
  if (error instanceof ApiError) return { code: grpcCodes[error.code] ?? status.UNKNOWN, details: error.message };
  if (error instanceof GrpcError || error instanceof StoreError)
    return { code: status.FAILED_PRECONDITION, details: error.message.replace(/^etcdserver: /, '') };
  logger.error({ err: error }, 'a control call failed');
  return { code: status.INTERNAL, details: errorMessage(error) };
}

const changeMembers = 'change the members of the store';

function requireAdministrator({ name, groups }: Identity, what: string): void {
  if (!groups.includes('system:masters'))
    throw apiError('Forbidden', `user ${JSON.stringify(name)} cannot ${what}: that takes the group system:masters`);
}

interface AuthenticatedCall {
  getAuthContext(): {
    sslPeerCertificate?: {
      subject?: { CN?: string | string[]; O?: string | string[]; OU?: string | string[] };
      valid_from?: string;
    };
  };
}

/** The caller is the subject of its certificate, as the Kubernetes API reads it. */
function callerIdentity(call: AuthenticatedCall, isRevoked: ClientTrust['isRevoked']): Identity {
  const { subject, valid_from: validFrom = '' } = call.getAuthContext().sslPeerCertificate ?? {};
  const unauthorized = (message: string) => new ApiError({ code: 401, reason: 'Unauthorized', message, metadata: {} });
  const name = commonNameOf(subject);
  if (name === undefined) throw unauthorized('the client certificate names no user');
  const [node] = [subject?.OU ?? []].flat();
  if (isRevoked?.({ node, validFrom: Date.parse(validFrom) }) === true)
    throw unauthorized(`the node ${node} was removed from the cluster`);
  return { name, groups: [...[subject?.O ?? []].flat(), 'system:authenticated'] };
}

async function* podLogs(caller: RestCaller, request: LogsRequest, signal: AbortSignal): AsyncIterable<Buffer> {
  const path = `/api/v1/namespaces/${encodeURIComponent(request.namespace || 'default')}/pods/${encodeURIComponent(request.pod)}/log`;
  const query = {
    container: request.container || undefined,
    follow: request.follow ? 'true' : undefined,
    previous: request.previous ? 'true' : undefined,
    timestamps: request.timestamps ? 'true' : undefined,
    tailLines: request.tailLines?.toString(),
    sinceSeconds: request.sinceSeconds?.toString(),
  };
  const { body } = await caller.stream({ method: 'GET', path, query, accept: '*/*', signal });
  for await (const chunk of body) yield chunk as Buffer;
}

/** Serves `balsa.control.v1` over mTLS. Every call acts as the certificate's subject, through the Kubernetes API. */
export async function startControlServer(
  options: ControlServerOptions,
): Promise<{ port: number; stop(): Promise<void> }> {
  const { logger, store, version } = options;
  const callers = createRestCallers(options.api);
  const callerOf = (call: unknown): Identity => callerIdentity(call as AuthenticatedCall, options.isRevoked);
  const removal = (): NodeRemoval => {
    const started = options.removal();
    if (started === undefined)
      throw apiError('ServiceUnavailable', 'this server is starting, or waits for a quorum: see balsactl status');
    return started;
  };
  const snapshots = (): RunningSchedule => {
    requireEmbedded(store, 'snapshots');
    return options.snapshots!;
  };
  /** For Secrets that hold the keys of the CAs, or lead to them. */
  const requireHiddenFromEtcd = (): void => {
    const { hasProviderConfig, set } = options.secretsKeys;
    if (!isExternal(store) || hasProviderConfig || set.active !== '') return;
    throw apiError(
      'BadRequest',
      'whoever reads etcd would get the keys of the CAs, as Secrets are not encrypted: run balsactl secrets-encrypt rotate first',
    );
  };
  const hash = (): string => caHash(new X509Certificate(options.tls.clientCa));

  const unary =
    <In, Out>(handle: (caller: RestCaller, request: In) => Promise<Out>) =>
    (call: ServerUnaryCall<In, Out>, callback: sendUnaryData<Out>): void => {
      Promise.resolve()
        .then(() => handle(callers.as(callerOf(call)), call.request))
        .then(
          (reply) => callback(null, reply),
          (error: unknown) => callback(toServiceError(error, logger)),
        );
    };

  /** The store knows no users: it is the administrators' business. */
  const administrative =
    <In, Out>(what: string, handle: (request: In, caller: RestCaller) => Promise<Out>) =>
    (call: ServerUnaryCall<In, Out>, callback: sendUnaryData<Out>): void => {
      unary<In, Out>((caller, request) => {
        requireAdministrator(caller.identity, what);
        return handle(request, caller);
      })(call, callback);
    };

  const streaming =
    <In, Out>(handle: (caller: RestCaller, request: In, signal: AbortSignal) => AsyncIterable<Out>) =>
    async (call: ServerWritableStream<In, Out>): Promise<void> => {
      const ended = new AbortController();
      call.on('cancelled', () => ended.abort());
      try {
        for await (const reply of handle(callers.as(callerOf(call)), call.request, ended.signal))
          await writeReply(call, reply);
        call.end();
      } catch (error) {
        if (!ended.signal.aborted) call.emit('error', toServiceError(error, logger));
      }
    };

  /** Both sides speak; a failure is the call's. */
  const duplex =
    <In, Out>(handle: (caller: RestCaller, call: ServerDuplexStream<In, Out>) => Promise<void>) =>
    (call: ServerDuplexStream<In, Out>): void => {
      // What a client that has gone still sends, or no longer takes, is nobody's failure.
      call.on('error', () => {});
      Promise.resolve()
        .then(() => handle(callers.as(callerOf(call)), call))
        .then(
          () => call.end(),
          (error: unknown) => {
            if (!call.cancelled) call.emit('error', toServiceError(error, logger));
          },
        );
    };

  const handlers: ControlServer = {
    status: unary((caller, request) =>
      clusterStatus(caller, request, store, version, options.components, () => ({
        directory: options.config.pluginDir,
        items: options.plugins?.() ?? [],
      })),
    ),
    get: unary(getObjects),
    watch: streaming(async function* (caller, request, signal) {
      for await (const event of watchObjects(caller, request, signal)) yield { event };
    }),
    apply: streaming(applyObjects),
    patch: unary(patchObject),
    delete: unary(async (caller, request) => ({ objects: await deleteObjects(caller, request) })),
    logs: streaming(async function* (caller, request, signal) {
      for await (const chunk of podLogs(caller, request, signal)) yield { chunk };
    }),
    createToken: unary(async (caller, { role, ttlSeconds, description }) => {
      refuseOnTestCluster(store, 'join port');
      if (role === 'server') requireHiddenFromEtcd();
      const made = await createToken(caller, { role, ttlSeconds: Number(ttlSeconds), description });
      return { token: formatToken({ ...made, caHash: hash() }), address: options.joinAddress };
    }),
    listTokens: unary(async (caller) => ({
      tokens: (await listTokens(caller)).map(({ expires, ...token }) => ({
        ...token,
        expiresUnixSeconds: BigInt(Math.floor((expires?.getTime() ?? 0) / 1000)),
      })),
    })),
    deleteToken: unary(async (caller, { id }) => {
      await deleteToken(caller, id);
      return {};
    }),
    removeMember: administrative(changeMembers, ({ member }) => removeMember(removal(), member)),
    promoteMember: administrative(changeMembers, ({ member }) => promoteMember(store, member)),
    demoteMember: administrative(changeMembers, ({ member }) => demoteMember(store, member)),
    transferLeader: administrative(changeMembers, ({ member }) => transferLeader(store, member)),
    saveSnapshot: streaming((caller, request) => {
      requireAdministrator(caller.identity, 'take snapshots of the store');
      return saveSnapshot(requireEmbedded(store, 'snapshots'), options.config, request);
    }),
    listSnapshots: administrative('see snapshots of the store', () => listSnapshots(snapshots())),
    scheduleSnapshots: administrative('schedule snapshots of the store', (schedule, caller) =>
      scheduleSnapshots(caller, snapshots(), schedule),
    ),
    uploadSnapshot: administrative('take snapshots of the store', (request) => uploadSnapshot(snapshots(), request)),
    listUploadedSnapshots: administrative('see snapshots of the store', () => listUploadedSnapshots(snapshots())),
    exec: duplex(exec),
    portForward: duplex(portForward),
    raw: streaming(async function* (caller, { path }, signal) {
      if (!path.startsWith('/')) throw apiError('BadRequest', 'path: begins with /');
      const { body } = await caller.stream({ method: 'GET', path, signal });
      for await (const chunk of body) yield { chunk: chunk as Buffer };
    }),
    compact: administrative('compact the store', async ({ revision }) => {
      const wanted = revision === 0n ? BigInt((await store.store.status()).revision) : revision;
      await compactWithHistory(store.store, Number(wanted));
      return { revision: wanted };
    }),
    listCertificates: administrative("see this server's certificates", async () => {
      refuseOnTestCluster(store, 'certificate files');
      return { certificates: [...certificatesIn(join(options.config.dataDir, 'pki'))] };
    }),
    daemonLogs: streaming((caller, request, signal) => {
      requireAdministrator(caller.identity, "read this server's logs");
      return daemonLogs(request, signal);
    }),
  };

  const server = new Server();
  server.addService(ControlService, handlers);
  const nodes: NodesServer = {
    remove: (call) =>
      streaming<RemoveNodeRequest, RemoveNodeStep>((_, request) => removeNode(removal(), callerOf(call), request))(
        call,
      ),
    drain: administrative('drain nodes', async ({ node, seconds }: DrainNodeRequest) => ({
      left: [...(await drain(removal().client, node, seconds))],
    })),
  };
  server.addService(NodesService, nodes);
  const images: ImagesServer = { list: unary(listImages), import: duplex(importImages), remove: unary(removeImage) };
  server.addService(ImagesService, images);
  const cas: AuthoritiesServer = {
    rotate: (call) =>
      streaming<RotateAuthoritiesRequest, RotateAuthoritiesStep>((_, request, signal) => {
        requireAdministrator(callerOf(call), 'rotate the CAs');
        refuseOnTestCluster(store, 'CA rotation');
        requireHiddenFromEtcd();
        return rotateCas(removal().client, store, request, signal);
      })(call),
  };
  server.addService(AuthoritiesService, cas);
  const { tls, listen, secretsKeys: keys } = options;
  const exchange = exchangeKeys(keys, store.memberId, { port: listen.port, tls: options.api.tls });
  const encryption = { store: store.store, keys, exchange };
  const manageKeys = 'manage the keys of Secrets';
  const secretsEncryption: SecretsEncryptionServer = {
    status: administrative(manageKeys, () => secretsStatus(encryption)),
    rotate: streaming<RotateSecretsKeyRequest, RotateSecretsKeyStep>((caller, _, signal) => {
      requireAdministrator(caller.identity, manageKeys);
      return rotateSecretsKey(encryption, signal);
    }),
    exchangeKeys: administrative(manageKeys, async (request: ExchangeKeysRequest) =>
      answerExchange(keys, store.memberId, request),
    ),
  };
  server.addService(SecretsEncryptionService, secretsEncryption);
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync(hostPort(listen.host, listen.port), serverCredentials(tls), (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    ),
  );
  logger.info({ port }, 'control API serving');
  return {
    port,
    async stop() {
      await new Promise<void>((resolve) => {
        const force = setTimeout(() => server.forceShutdown(), 1000);
        server.tryShutdown(() => {
          clearTimeout(force);
          resolve();
        });
      });
      callers.close();
    },
  };
}
