import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import {
  AuthoritiesService,
  type RotateAuthoritiesRequest,
  type RotateAuthoritiesStep,
  type TakeStepRequest,
} from '../../proto/generated/balsa/control/v1/authorities.ts';
import { BackupsService } from '../../proto/generated/balsa/control/v1/backups.ts';
import {
  ControlService,
  type LogsRequest,
  type StatusRequest,
  type StatusResponse,
} from '../../proto/generated/balsa/control/v1/control.ts';
import { ImagesService } from '../../proto/generated/balsa/control/v1/images.ts';
import { ImportsService } from '../../proto/generated/balsa/control/v1/imports.ts';
import {
  Departure,
  type DrainNodeRequest,
  type NodeObstaclesRequest,
  NodesService,
  type NodeVolumesRequest,
  type RemoveNodeRequest,
  type RemoveNodeStep,
} from '../../proto/generated/balsa/control/v1/nodes.ts';
import {
  type ExchangeKeysRequest,
  type RotateSecretsKeyRequest,
  type RotateSecretsKeyStep,
  SecretsEncryptionService,
} from '../../proto/generated/balsa/control/v1/secrets.ts';
import {
  type ChangeSettingsRequest,
  type EndSilenceRequest,
  type ReceiverAnswer,
  type RemovePluginRequest,
  SettingsService,
  type SilenceRequest,
  type TestNotificationsResponse,
} from '../../proto/generated/balsa/control/v1/settings.ts';
import { type NodeReportRequest, SupportService } from '../../proto/generated/balsa/control/v1/support.ts';
import { type UpgradeStep, UpgradesService } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { VolumesService } from '../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { CallFilters } from '../apimachinery/balsa/call-filters.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Config } from '../config/options.ts';
import { type ClusterStore, isExternal, refuseOnTestCluster, requireEmbedded } from '../external-etcd/cluster-store.ts';
import { addSilence, endSilence } from '../health/stored-silences.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { drain } from '../membership/drain/drain.ts';
import { obstaclesToLeaving } from '../membership/drain/node-obstacles.ts';
import { createToken, deleteToken, listTokens } from '../membership/join/bootstrap-tokens.ts';
import { caHash, formatToken } from '../membership/join/token.ts';
import { demoteMember, promoteMember, removeMember, transferLeader } from '../membership/members.ts';
import { type NodeRemoval, removeNode } from '../membership/removal/node-removal.ts';
import { rotateCas } from '../pki/ca-rotation/rotate.ts';
import { answerStep, type OwnServer, stepSender } from '../pki/ca-rotation/servers.ts';
import type { ServerRotation } from '../pki/rotation.ts';
import {
  administrative,
  duplex,
  type Handlers,
  isNode,
  requireAdministrator,
  streaming,
  unary,
} from '../rpc/call-adapters.ts';
import type { NodeAccess } from '../rpc/call-node.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import { answerExchange, exchangeKeys } from '../secrets-encryption/key-exchange.ts';
import { rotateSecretsKey, secretsStatus } from '../secrets-encryption/key-rotation.ts';
import type { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import type { ServerSettings, SettingsTrial } from '../settings/server-settings.ts';
import type { RunningSchedule } from '../snapshots/snapshot-schedule.ts';
import { compactWithHistory } from '../store/history-mark.ts';
import { startGrpcServer } from '../transport/grpc/server.ts';
import type { AcceptConnection } from '../transport/shared-port/port-router.ts';
import { live } from '../transport/tls/live.ts';
import type { Renewals } from '../transport/tls/renewals.ts';
import { NodeUpgrader } from '../upgrade/node-upgrader.ts';
import { volumesOn } from '../volumes/entries/control-api/index.ts';
import type { NodeTrash } from '../volumes/trash/rules/trash.ts';
import { backupHandlers } from './backup-handlers.ts';
import { certificatesIn, daemonLogs } from './daemon.ts';
import { dryRun } from './dry-run.ts';
import type { RunVolumeJob } from './fill-volume.ts';
import { importImages, listImages, removeImage } from './images.ts';
import { importHandlers } from './imports.ts';
import { collectKeptLogs } from './kept-logs.ts';
import { applyObjects, deleteObjects, getObjects, patchObject, watchObjects, writeObject } from './objects.ts';
import { exec, portForward } from './pod-streams.ts';
import { serveService } from './serve-call.ts';
import { changeSettings, listSettings } from './settings.ts';
import { listSnapshots, listUploadedSnapshots, saveSnapshot, scheduleSnapshots, uploadSnapshot } from './snapshots.ts';
import { type ReportRouting, routeReportRequest } from './support.ts';
import { routeUpgradeStep } from './upgrades.ts';
import { volumeHandlers } from './volume-handlers.ts';

export interface ControlServerOptions {
  readonly listen: { readonly host: string; readonly port: number };
  readonly tls: { readonly cert: string; readonly key: string; readonly clientCa: string; readonly renewals: Renewals };
  readonly filters: CallFilters;
  readonly access: NodeAccess;
  readonly store: ClusterStore;
  /** Undefined on an external etcd. */
  readonly snapshots: RunningSchedule | undefined;
  readonly secretsKeys: SecretsKeys;
  readonly rotation: ServerRotation;
  readonly config: Config;
  /** Undefined until the API server has started. */
  readonly removal: () => NodeRemoval | undefined;
  readonly components: () => readonly ComponentStatus[];
  readonly status: (caller: RestCaller, request: StatusRequest) => Promise<StatusResponse>;
  /** Undefined until the store has a quorum. */
  readonly settings?: () => ServerSettings | undefined;
  readonly sharedPlugins?: () => { remove(name: string): Promise<void> } | undefined;
  readonly ownReport: ReportRouting['ownReport'];
  readonly runVolumeJob: RunVolumeJob;
  readonly trashOfNodes: (client: ApiClient) => NodeTrash;
  /** Tries the services that the `changed` options name. Throws ConfigError if one does not work. */
  readonly trySettings: (...args: Parameters<SettingsTrial>) => Promise<ReceiverAnswer[]>;
  readonly testNotifications: (settings: ServerSettings) => Promise<TestNotificationsResponse>;
  /** Where nodes join, `<host>:<port>`. */
  readonly joinAddress: string;
  readonly externalJoinAddress?: string | undefined;
  readonly version: string;
  readonly logger: Logger;
}

const changeMembers = 'change the members of the store';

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

function removalOf(options: ControlServerOptions): NodeRemoval {
  const started = options.removal();
  if (started === undefined)
    throw apiError('ServiceUnavailable', 'this server is starting, or waits for a quorum: see balsactl status');
  return started;
}

/** For Secrets that lead to the keys of the CAs. */
function requireHiddenFromEtcd({ store, secretsKeys }: ControlServerOptions): void {
  const { hasProviderConfig, set } = secretsKeys;
  if (!isExternal(store) || hasProviderConfig || set.active !== '') return;
  throw apiError(
    'BadRequest',
    'anyone who can read etcd would get the keys of the CAs, as Secrets are not encrypted: run balsactl secrets-encrypt rotate first',
  );
}

function controlHandlers(options: ControlServerOptions): Handlers<ControlService> {
  const { store } = options;
  const snapshots = (): RunningSchedule => {
    requireEmbedded(store, 'snapshots');
    return options.snapshots!;
  };
  const hash = (): string => caHash(new X509Certificate(options.tls.clientCa));

  return {
    status: unary(options.status),
    get: unary(getObjects),
    watch: streaming(async function* (caller, request, signal) {
      for await (const event of watchObjects(caller, request, signal)) yield { event };
    }),
    apply: streaming(applyObjects),
    patch: unary(patchObject),
    write: unary(writeObject),
    dryRun: unary(dryRun),
    delete: unary(async (caller, request) => ({ objects: await deleteObjects(caller, request) })),
    logs: streaming(async function* (caller, request, signal) {
      for await (const chunk of podLogs(caller, request, signal)) yield { chunk };
    }),
    keptLogs: unary((caller, request) =>
      collectKeptLogs(caller, request, { client: removalOf(options).client, access: options.access }),
    ),
    createToken: unary(async (caller, { role, ttlSeconds, description }) => {
      refuseOnTestCluster(store, 'join API');
      if (role === 'server') requireHiddenFromEtcd(options);
      const made = await createToken(caller, { role, ttlSeconds: Number(ttlSeconds), description });
      // Servers reach each other at their own addresses only.
      const externalAddress = role === 'server' ? undefined : options.externalJoinAddress;
      return { token: formatToken({ ...made, caHash: hash() }), address: options.joinAddress, externalAddress };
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
    removeMember: administrative(changeMembers, ({ member }) => removeMember(removalOf(options), member)),
    promoteMember: administrative(changeMembers, ({ member }) => promoteMember(store, member)),
    demoteMember: administrative(changeMembers, ({ member }) => demoteMember(store, member)),
    transferLeader: administrative(changeMembers, ({ member }) => transferLeader(store, member)),
    saveSnapshot: streaming(
      (_, request) => saveSnapshot(requireEmbedded(store, 'snapshots'), options.config, request),
      { onlyAdministrators: 'take snapshots of the store' },
    ),
    listSnapshots: administrative('see snapshots of the store', () => listSnapshots(snapshots())),
    scheduleSnapshots: administrative('schedule snapshots of the store', (schedule, caller) =>
      scheduleSnapshots(caller, snapshots(), options.config, schedule),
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
    daemonLogs: streaming((_, request, signal) => daemonLogs(request, signal), {
      onlyAdministrators: "read this server's logs",
    }),
  };
}

function caHandlers(options: ControlServerOptions): Handlers<AuthoritiesService> {
  const { store, rotation } = options;
  const ownServer = (): OwnServer => {
    refuseOnTestCluster(store, 'CA rotation');
    return { memberId: store.memberId, client: removalOf(options).client, rotation };
  };
  return {
    rotate: streaming<RotateAuthoritiesRequest, RotateAuthoritiesStep>(
      (_, { force }, signal) => {
        const own = ownServer();
        const send = stepSender(own, options.access);
        return rotateCas({ client: own.client, access: options.access, store, send, force, signal });
      },
      { onlyAdministrators: 'rotate the CAs', outlivesCredential: true },
    ),
    takeStep: administrative('rotate the CAs', (request: TakeStepRequest) => answerStep(ownServer(), request)),
  };
}

function nodeHandlers(options: ControlServerOptions): Handlers<NodesService> {
  return {
    remove: streaming<RemoveNodeRequest, RemoveNodeStep>(
      ({ identity }, request, signal) => removeNode(removalOf(options), identity, request, signal),
      { outlivesCredential: true },
    ),
    drain: administrative('drain nodes', (request: DrainNodeRequest) => drain(removalOf(options), request)),
    listObstacles: unary(async ({ identity }, { node, departure }: NodeObstaclesRequest) => {
      const isOwnReboot = departure === Departure.REBOOT && isNode(identity, node);
      if (!isOwnReboot) requireAdministrator(identity, "list a node's obstacles");
      return { obstacles: await obstaclesToLeaving(removalOf(options), node, departure) };
    }),
    listVolumes: administrative("list a node's volumes", async ({ node }: NodeVolumesRequest) => ({
      volumes: await volumesOn(removalOf(options).client, node),
    })),
  };
}

const imageHandlers: Handlers<ImagesService> = {
  list: unary(listImages),
  import: duplex(importImages),
  remove: unary(removeImage),
};

function secretsEncryptionHandlers(options: ControlServerOptions): Handlers<SecretsEncryptionService> {
  const { store, secretsKeys: keys } = options;
  const exchange = exchangeKeys(keys, store.memberId, options.access);
  const encryption = { store: store.store, keys, exchange };
  const manageKeys = 'manage the keys of Secrets';
  return {
    status: administrative(manageKeys, () => secretsStatus(encryption)),
    rotate: streaming<RotateSecretsKeyRequest, RotateSecretsKeyStep>(
      (_caller, _, signal) => rotateSecretsKey(encryption, signal),
      { onlyAdministrators: manageKeys },
    ),
    exchangeKeys: administrative(manageKeys, async (request: ExchangeKeysRequest) =>
      answerExchange(keys, store.memberId, request),
    ),
  };
}

function settingsHandlers(options: ControlServerOptions): Handlers<SettingsService> {
  const started = <T>(part: T | undefined): T => {
    refuseOnTestCluster(options.store, 'stored settings');
    if (part === undefined)
      throw apiError('ServiceUnavailable', 'this server is starting, or waits for a quorum: see balsactl status');
    return part;
  };
  return {
    list: administrative("see the cluster's settings", async () =>
      listSettings(started(options.settings?.()), options.config),
    ),
    change: administrative(
      "change the cluster's settings",
      async ({ changes, force }: ChangeSettingsRequest, { identity }) => {
        const answers: ReceiverAnswer[] = [];
        const tryOut: SettingsTrial = async (...args) => void answers.push(...(await options.trySettings(...args)));
        await changeSettings(started(options.settings?.()), changes, identity.name, force ? undefined : tryOut);
        options.logger.info({ user: identity.name, options: changes.map(({ name }) => name) }, 'settings were changed');
        return { answers };
      },
    ),
    silence: administrative('silence problems', async (request: SilenceRequest, { identity }) => {
      const until = await addSilence(options.store.store, request, identity.name, Date.now());
      options.logger.info({ user: identity.name, problem: request.id }, 'a problem was silenced');
      return { untilUnixSeconds: BigInt(until) };
    }),
    endSilence: administrative('end silences', async ({ id }: EndSilenceRequest) => {
      await endSilence(options.store.store, id, Date.now());
      return {};
    }),
    testNotifications: administrative('test notifications', async () =>
      options.testNotifications(started(options.settings?.())),
    ),
    removePlugin: administrative('remove plugins', async ({ name }: RemovePluginRequest) => {
      await started(options.sharedPlugins?.()).remove(name);
      return {};
    }),
  };
}

/** How a request gets from this server to the node that it names. */
const routingOf = (options: ControlServerOptions): Omit<ReportRouting, 'ownReport'> => ({
  ownName: options.config.nodeName,
  store: options.store.store,
  access: options.access,
});

const supportHandlers = (options: ControlServerOptions): Handlers<SupportService> => ({
  collect: administrative("collect nodes' logs and settings", (request: NodeReportRequest, caller) => {
    refuseOnTestCluster(options.store, 'logs or hosts of nodes');
    return routeReportRequest({ ...routingOf(options), ownReport: options.ownReport }, caller, request);
  }),
});

function upgradeHandlers(options: ControlServerOptions): Handlers<UpgradesService> {
  const routing = { ...routingOf(options), upgrader: new NodeUpgrader(options) };
  return {
    step: administrative('upgrade nodes', (step: UpgradeStep, caller) => routeUpgradeStep(routing, caller, step)),
  };
}

/** Serves `balsa.control.v1` to every user of the Kubernetes API, with that user's rights. */
export async function startControlServer(
  options: ControlServerOptions,
): Promise<{ port: number; accept: AcceptConnection; stop(): Promise<void> }> {
  const { logger, listen, tls } = options;
  const client = () => removalOf(options).client;
  const backupServer = () => ({
    client: client(),
    config: options.config,
    store: options.store,
    trash: options.trashOfNodes(client()),
  });
  const methods = new Map([
    ...serveService(ControlService, controlHandlers(options), options),
    ...serveService(SettingsService, settingsHandlers(options), options),
    ...serveService(NodesService, nodeHandlers(options), options),
    ...serveService(ImagesService, imageHandlers, options),
    ...serveService(AuthoritiesService, caHandlers(options), options),
    ...serveService(SecretsEncryptionService, secretsEncryptionHandlers(options), options),
    ...serveService(VolumesService, volumeHandlers(client, options.runVolumeJob), options),
    ...serveService(BackupsService, backupHandlers(backupServer), options),
    ...serveService(ImportsService, importHandlers(options.store.store, logger), options),
    ...serveService(UpgradesService, upgradeHandlers(options), options),
    ...serveService(SupportService, supportHandlers(options), options),
  ]);

  const { address, accept, stop } = await startGrpcServer({
    ...listen,
    tls: live({ cert: () => tls.cert, key: () => tls.key, ca: () => tls.clientCa, renewals: () => tls.renewals }),
    methods,
    methodsAuthenticate: true,
    maxMessageBytes: 4 * 1024 * 1024,
    maxStreams: 1000,
    logger,
  });
  logger.info({ port: address.port }, 'control API serving');
  return { port: address.port, accept, stop };
}
