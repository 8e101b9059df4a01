import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { UpgradeStep, UpgradeStep_Action, UpgradesService } from '../../proto/generated/balsa/control/v1/upgrades.ts';
import { type ApiServer, type ApiServerOptions, type OwnRoute, startApiServer } from '../api/api-server.ts';
import { startStep } from '../api/bootstrap/start-step.ts';
import { type ApiAddressHolder, holdApiAddress } from '../api-address/api-address.ts';
import { imageRelayPath } from '../apimachinery/balsa/image-sharing.ts';
import { addressesInUse, fallbackNodeIp } from '../apimachinery/node-addresses.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Config } from '../config/config.ts';
import { nodeExternalIpsOf } from '../config/node-options.ts';
import { changeMembership } from '../data-directory/membership-file.ts';
import { measureNodeProblems, measureProblems } from '../health/metrics.ts';
import { writeK3sKubeconfig } from '../k3s/k3s-files.ts';
import { applyK3sObjects } from '../k3s/k3s-objects.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import { canonicalIp } from '../lib/ip.ts';
import { isDiskFull, writeSecretFile } from '../lib/replace-file.ts';
import { quorumCheckOfEvictions } from '../membership/drain/eviction-quorum.ts';
import { followServers } from '../membership/join/server-list.ts';
import { applyNewClusterDefaults } from '../membership/new-cluster.ts';
import { oldAgentCheck } from '../membership/old-agents.ts';
import type { LivePki } from '../pki/live-pki.ts';
import { callNode } from '../rpc/call-node.ts';
import { olderServers } from '../settings/older-servers.ts';
import { revokeFormerServers } from '../snapshots/former-servers.ts';
import { encryptedStore } from '../store/encryption/encrypted-store.ts';
import { bypassProxyFor } from '../transport/http/proxy-environment.ts';
import { PortRouter } from '../transport/shared-port/port-router.ts';
import { StandbyPort } from '../transport/shared-port/standby-port.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import { eitherOf } from '../transport/tls/renewals.ts';
import { tunnelAlpn } from '../transport/tunnel/tunnel.ts';
import type { BackupGateway } from '../volumes/backups/restic/gateway.ts';
import { gatewayPath } from '../volumes/backups/restic/job-messages.ts';
import { apiOptionsOf } from './api-options.ts';
import { administrator } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

export const clientTlsOf = (pki: LivePki, pair: KeyPair): { cert: string; key: string; ca: string } =>
  live({ cert: () => pair.cert, key: () => pair.key, ca: () => pki.cas.ca.cert });

/** Signs the tokens of the backup gateway. All servers have this key. */
export const gatewaySecretOf = (pki: LivePki): string => pki.serviceAccount.privateKey;

export const adminKubeconfigPath = (config: Config): string => join(config.dataDir, 'admin.kubeconfig');

const imageRelayRoute = (state: NodeContext<'removal', 'servingApi'>['state']): OwnRoute => ({
  path: imageRelayPath,
  async handle(exchange, record) {
    const { relayImage } = await import('./server-image-relay.ts');
    const { servingApi, removal } = state;
    if (servingApi === undefined || removal === undefined) return exchange.respond(503, {}, 'this server is starting');
    await relayImage(servingApi, removal.client, exchange, record);
  },
});

export interface SharedPort {
  readonly router: PortRouter;
  readonly standby: StandbyPort;
}

export function sharePort(
  { certificates: { pki }, store: { running } }: NodeNeeds<'certificates' | 'store'>,
  { config, state, logger, onStop }: NodeContext<'acceptJoin' | 'acceptControl'>,
): SharedPort {
  const router = new PortRouter({
    ownIp: config.nodeIp,
    service: (name) => (name === 'join' ? state.acceptJoin : state.acceptControl),
    serverIps: async () => (await running.store.members()).flatMap(({ peerUrls }) => peerUrls.map(hostOf)),
    secret: () => pki.cas.ca.key,
    logger,
  });
  onStop(() => router.stop());

  const standby = new StandbyPort({ host: config.bindAddress, port: config.apiPort }, router, logger);
  standby.hold();
  onStop(() => standby.release());
  return { router, standby };
}

export async function startApi(
  needs: NodeNeeds<'shared-port' | 'plugins' | 'certificates' | 'store' | 'secrets-encryption'>,
  {
    config,
    settings,
    node,
    state,
    logger,
    log,
    signal,
    onStop,
  }: NodeContext<'isLeader' | 'removal' | 'leaderWatchdog', 'servingApi'>,
  dial?: ApiServerOptions['dial'],
): Promise<ApiServer> {
  const { pki, removedNodes, lastAddress } = needs.certificates;
  const { running, isOnlyServer } = needs.store;
  const { renewals } = pki;
  const { ca } = pki.cas;
  // The default stays valid, so that running pods keep their access when an issuer is set.
  const [issuer, ...otherIssuers] = new Set([
    ...config.serviceAccountIssuer,
    `https://kubernetes.default.svc.${config.clusterDomain}`,
  ]);
  onStop(bypassProxyFor(() => ['.svc', config.clusterDomain, config.podCidr, config.serviceCidr, config.nodeIp]).stop);
  let gateway: Promise<BackupGateway> | undefined;
  onStop(async () => (await gateway)?.stop());
  // The port is closed while the API server loads, so that a load balancer which only connects sends no client yet.
  const { router, standby } = needs['shared-port'];
  standby.release();
  onStop(() => standby.hold());
  const api = await startApiServer({
    ...apiOptionsOf(config),
    divert: (serverName, socket) => router.divert(serverName, socket),
    onServing(serving) {
      state.servingApi = serving;
    },
    store: encryptedStore(running.store, needs['secrets-encryption'], log('secrets-encryption')),
    externalAddresses: nodeExternalIpsOf(config),
    withoutPodNetwork: !config.role.includes('agent'),
    network: config,
    dial,
    tls: live<ApiServerOptions['tls']>({
      cert: () => pki.leaves.apiserver.cert + pki.crossSigned,
      key: () => pki.leaves.apiserver.key,
      clientCa: () => ca.cert,
      requestHeaderCa: () => pki.cas['front-proxy-ca'].cert,
      renewals: () => eitherOf(renewals, removedNodes.changes),
      isRevoked: () => removedNodes.isRevoked,
    }),
    serviceAccount: live<ApiServerOptions['serviceAccount']>({
      signingKey: () => pki.serviceAccount.privateKey,
      verificationKeys: () => [pki.serviceAccount.publicKey],
      issuer: () => issuer!,
      otherIssuers: () => otherIssuers,
    }),
    kubeletClient: clientTlsOf(pki, pki.leaves['apiserver-kubelet-client']),
    proxyClient: pki.leaves['front-proxy-client'],
    history: {
      directory: join(config.dataDir, 'history'),
      get retentionMs() {
        return config.historyRetention;
      },
      maxBytes: config.historyMaxBytes,
      encrypted: { store: running.store, keys: needs['secrets-encryption'] },
    },
    plugins: needs.plugins,
    olderServers: () => olderServers(running.store),
    whyQuorumNeeds: quorumCheckOfEvictions(running),
    statusForAgents: () => ({
      isLeader: state.isLeader,
      settings: {
        podCidr: config.podCidr,
        serviceCidr: config.serviceCidr,
        storedSettings: JSON.stringify(settings.remembered.values),
      },
    }),
    ownRoutes: [
      imageRelayRoute(state),
      {
        path: gatewayPath,
        async handle(exchange, record) {
          const client = state.removal?.client;
          if (client === undefined) return exchange.respond(503, {}, 'this server is starting');
          gateway ??= import('./server-backup-gateway.ts').then(({ createBackupGateway }) =>
            createBackupGateway({ client, config, secret: () => gatewaySecretOf(pki), logger: log('backup-gateway') }),
          );
          await (await gateway).handle(exchange, (name) =>
            record.authenticated({ name: `system:node:${name}`, groups: ['system:nodes', 'system:authenticated'] }),
          );
        },
      },
    ],
    storeProblem: () => running.problem(),
    failedComponents: node.failedServerComponents,
    leaderProblem: () => state.leaderWatchdog?.essentialProblem(),
    signal,
    logger,
  });
  // Among several servers the old address may be another's by now: there its lease is left to expire.
  if (isOnlyServer && lastAddress !== undefined && lastAddress !== config.nodeIp)
    await api
      .forgetServer(lastAddress)
      .catch((err: unknown) => logger.warn({ err }, 'the old address stays an endpoint until its lease expires'));
  return api;
}

/** Holds `--api-address` while this server leads. */
export async function startApiAddress(
  { store, api }: NodeNeeds<'store' | 'api'>,
  { config, logger, signal, onStop }: NodeContext,
): Promise<ApiAddressHolder> {
  const address = config.apiAddress!;
  const informers = createSharedInformers(api.clientFor(administrator), logger, { signal });
  onStop(() => informers.stop());
  const nodeInformer = informers.informer(nodes);
  nodeInformer.addIndex('address', (node) => [...addressesInUse([node])]);
  await informers.start();
  return holdApiAddress({
    address,
    owningNode: () => nodeInformer.lister.byIndex('address', canonicalIp(address))[0]?.metadata.name,
    nodeName: config.nodeName,
    nodeIps: [config.nodeIp],
    store: store.running.store,
    disconnect: (from) => api.disconnect(from),
    logger,
  });
}

export function refuseOldAgents(
  { certificates: { pki }, api }: NodeNeeds<'certificates' | 'api'>,
  { config, logger, signal, onStop }: NodeContext,
): void {
  const access = { tls: clientTlsOf(pki, pki.leaves.admin), config, kubeletDialer: api.kubeletDialer };
  const check = oldAgentCheck({
    client: api.clientFor(administrator),
    async askVersion(node) {
      const step = UpgradeStep.create({ node: node.metadata.name ?? '', action: UpgradeStep_Action.DESCRIBE });
      return (await callNode(access, node, UpgradesService.step, step, { timeoutMs: 10_000, signal })).version;
    },
    signal,
    logger,
  });
  onStop(api.followTunnels((node, protocol) => void check(node, protocol === tunnelAlpn)));
}

export function startNodeMetrics(
  { api, health }: NodeNeeds<'api' | 'health'>,
  { state, logger, onStop }: NodeContext<'isLeader'>,
): Stoppable {
  onStop(measureProblems(health, () => state.isLeader).stop);
  return measureNodeProblems(api.clientFor(administrator), logger);
}

/** Follows the cluster's list of API servers, and keeps `admin.kubeconfig` true to it. */
export function followServerList(
  { certificates: { pki }, api }: NodeNeeds<'certificates' | 'api'>,
  { config, servers, logger, onStop }: NodeContext,
): Stoppable {
  const server = httpsUrl(config.nodeIp, config.apiPort);
  const shared = config.apiAddress === undefined ? undefined : httpsUrl(config.apiAddress, config.apiPort);
  // A copy of the file outlives the fallback address.
  const own = config.nodeIp === fallbackNodeIp ? httpsUrl('127.0.0.1', config.apiPort) : server;
  const writeAdminKubeconfig = (): void => {
    const each = [...new Set([server, ...servers])];
    const all = each.length > 1 || shared !== undefined ? { servers: each } : {};
    const context = { server: shared ?? own, ...all, ca: pki.cas.ca.cert, ...pki.leaves.admin };
    writeK3sKubeconfig(config, { ca: context.ca, ...pki.leaves.admin }, logger);
    try {
      writeSecretFile(adminKubeconfigPath(config), writeKubeconfig('balsa', 'kubernetes-admin', context));
    } catch (err) {
      // The node must start, to evict the pod that has filled the disk.
      if (!isDiskFull(err) || !existsSync(adminKubeconfigPath(config))) throw err;
      logger.warn({ err }, 'the disk is full: admin.kubeconfig is out of date until balsad restarts');
    }
  };
  writeAdminKubeconfig();
  onStop(pki.renewals(writeAdminKubeconfig));
  return followServers({
    client: api.clientFor(administrator),
    servers,
    onChange(apiServers) {
      writeAdminKubeconfig();
      changeMembership(config.dataDir, { apiServers });
    },
    logger,
  });
}

/** Follows which nodes were removed, whose certificates are then refused. */
export async function followCertificateChanges(
  { certificates: { removedNodes }, api }: NodeNeeds<'certificates' | 'api'>,
  { logger, signal, onStop }: NodeContext,
): Promise<void> {
  const informers = createSharedInformers(api.clientFor(administrator), logger, { signal });
  onStop(() => informers.stop());
  removedNodes.follow(informers);
  await informers.start();
}

/** Applies the defaults that are due once after a cluster was created, restored or reset. */
export async function applyClusterDefaults(
  { store: { running }, api }: NodeNeeds<'store' | 'api'>,
  { config: { k3s }, logger }: NodeContext,
): Promise<void> {
  for (const step of [applyNewClusterDefaults, revokeFormerServers])
    await startStep(() => step(running.store, api.clientFor(administrator)), logger);
  if (k3s === undefined) return;
  await applyK3sObjects(api.clientFor(administrator), k3s).catch((err: unknown) =>
    logger.warn({ err }, "cannot apply k3s's etcd-snapshot-* or default-local-storage-path: restart balsad"),
  );
}
