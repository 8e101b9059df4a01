import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { collectDefaultMetrics } from 'prom-client';
import { type ApiServer, type ApiServerOptions, startApiServer } from '../api/api-server.ts';
import { startStep } from '../api/bootstrap/start-step.ts';
import { raiseFence } from '../api/registry/fence.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { writeKubeconfig } from '../client/kubeconfig.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { holdApiAddress } from '../cluster/api-address.ts';
import { revokeFormerServers } from '../cluster/backup/former-servers.ts';
import { startSnapshotSchedule } from '../cluster/backup/snapshot-schedule.ts';
import type { ControlServerOptions } from '../cluster/control/control-server.ts';
import { openControlEarly } from '../cluster/control/early-control.ts';
import type { NodeRemoval } from '../cluster/control/node-removal.ts';
import { labelServers } from '../cluster/control-plane-label.ts';
import { claimDataFormat } from '../cluster/data-format.ts';
import { learnSecondFamily } from '../cluster/join/dual-stack.ts';
import { parseJoinAddress } from '../cluster/join/join-call.ts';
import { joinedCluster, ownClusterError } from '../cluster/join/join-client.ts';
import { startJoinServer } from '../cluster/join/join-server.ts';
import { startLocalApi } from '../cluster/join/local-api.ts';
import { startMembershipCheck } from '../cluster/join/membership-check.ts';
import { changeMembership, type Membership, withMembership } from '../cluster/join/membership-file.ts';
import { becomeVoter } from '../cluster/join/promotion.ts';
import { followServers } from '../cluster/join/server-list.ts';
import { showLeader } from '../cluster/leader-lease.ts';
import { endRemoved, refuseRemoved } from '../cluster/left-cluster.ts';
import { applyNewClusterDefaults, markIfNew } from '../cluster/new-cluster.ts';
import { certifiedAddress } from '../cluster/pki/certified-address.ts';
import { type LivePki, openPki } from '../cluster/pki/live-pki.ts';
import { type Pki, writeSecretFile } from '../cluster/pki/pki.ts';
import { RemovedNodes, removedNodesFile } from '../cluster/pki/removed-nodes.ts';
import { RotationFollower } from '../cluster/pki/rotation.ts';
import { waitForQuorum } from '../cluster/quorum.ts';
import { SecretsKeys } from '../cluster/secrets-encryption/secrets-keys.ts';
import type { Startup } from '../cluster/startup.ts';
import type { Config } from '../config/config.ts';
import { startControllers } from '../controllers/controllers.ts';
import { builtInResources } from '../controllers/served-resources.ts';
import { servesIngress } from '../ingress/ingress.ts';
import { startIngressStatus } from '../ingress/ingress-status.ts';
import { startContainerd } from '../kubelet/containerd.ts';
import { pauseImage } from '../kubelet/images/local-images.ts';
import { httpsUrl } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { version } from '../lib/version.ts';
import { startLoadBalancerController } from '../loadbalancer/load-balancer-controller.ts';
import { startScheduler } from '../scheduler/scheduler.ts';
import { type RunningStore, type StoreTls, startEmbeddedStore } from '../store/embedded/embedded.ts';
import { encryptedStore } from '../store/encryption/encrypted-store.ts';
import type { Store } from '../store/store.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import { startAgent } from './agent.ts';
import { clientTls, localAccess, type Role, remoteAccess, type Started, servingWith } from './agent-access.ts';
import { accessOf } from './api-access.ts';
import { supervise } from './supervisor.ts';

const administrator: Identity = { name: 'system:apiserver', groups: ['system:masters', 'system:authenticated'] };
const component = (name: string): Identity => ({ name: `system:${name}`, groups: ['system:authenticated'] });
const serviceAccount = (name: string): Identity => ({
  name: `system:serviceaccount:kube-system:${name}`,
  groups: ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
});
const retryMs = 500;
/** The code of the leader's components, which are restarted together. */
const leaderSources = [
  'scheduler/',
  'controllers/',
  'ingress/ingress-status.ts',
  'loadbalancer/load-balancer-controller.ts',
];
/** How long a start waits to hear from the other servers that this one was removed. */
const membershipCheckTimeoutMs = 1500;

/** Roles that run where the store's leader is: started when this member begins to lead, stopped when it no longer does. */
function whileLeading(
  running: RunningStore,
  start: (signal: AbortSignal) => Promise<Role>,
  logger: Logger,
): Role & { restart(): void } {
  const { store } = running;
  let wanted = false;
  let roles: Role | undefined;
  // A start waits for its informers, which may wait for days on an unreadable object.
  let starting = new AbortController();
  // Changes are handled one after the other: a stop never overtakes the start before it.
  let last: Promise<void> = Promise.resolve();
  const settle = async (): Promise<void> => {
    if (wanted && roles === undefined) {
      logger.info('leading: starting the scheduler and the controllers');
      starting = new AbortController();
      roles = await start(starting.signal);
    } else if (!wanted && roles !== undefined) {
      logger.info('no longer leading: stopping the scheduler and the controllers');
      const role = roles;
      roles = undefined;
      await role.stop();
    }
  };
  let retry: NodeJS.Timeout | undefined;
  const follow = (leading: boolean): Promise<void> => {
    wanted = leading;
    if (!leading) starting.abort();
    clearTimeout(retry);
    last = last.then(settle).catch((error: unknown) => {
      logger.warn({ err: error }, 'the scheduler and the controllers could not be started or stopped yet');
      if (wanted) retry = setTimeout(() => void follow(wanted), retryMs).unref();
    });
    return last;
  };
  const unsubscribe = store.onLeadership((leading) => void follow(leading));
  void follow(store.isLeader());
  return {
    restart() {
      void follow(false).then(() => follow(store.isLeader()));
    },
    async stop() {
      // The cluster need not wait until this server has taken leave of its clients.
      await running.handOver().catch((error: unknown) => logger.warn({ err: error }, 'cannot hand the lead on'));
      unsubscribe();
      await follow(false);
    },
  };
}

async function startLeaderRoles(
  config: Config,
  pki: Pki,
  store: Store,
  api: ApiServer,
  logger: Logger,
  signal: AbortSignal,
): Promise<Role> {
  // From here on nothing is written any more by who led before.
  const fence = await raiseFence(store);
  const clientFor = (identity: Identity): ApiClient => api.clientFor(identity, fence);
  const shown = showLeader(clientFor(administrator), config.nodeName, logger.child({ component: 'leader' }));
  const schedulerClient = clientFor(component('kube-scheduler'));
  const schedulerInformers = createSharedInformers(schedulerClient, logger, { signal });
  const managerInformers = createSharedInformers(clientFor(component('kube-controller-manager')), logger, { signal });
  const labelled = labelServers({
    client: clientFor(administrator),
    nodes: managerInformers.informer(nodes),
    serverNames: async () => (await store.members()).map(({ name }) => name),
    logger: logger.child({ component: 'leader' }),
  });
  const outcomes = await Promise.allSettled([
    startScheduler({
      client: schedulerClient,
      informers: schedulerInformers,
      logger: logger.child({ component: 'scheduler' }),
    }),
    startControllers({
      clientFor: (controller) => clientFor(serviceAccount(controller)),
      informers: managerInformers,
      rootCa: pki.authorities.ca.cert,
      signingCa: pki.authorities.ca,
      signToken: api.signToken,
      localPathDirectory: join(config.dataDir, 'local-path'),
      resources: () => [...builtInResources, ...api.customResources()],
      clusterPodCidr: config.podCidr,
      nodeCidrMaskSize: config.nodeCidrMaskSize,
      nodeMonitorGraceMs: config.nodeMonitorGracePeriod,
      nodeMonitorPeriodMs: config.nodeMonitorPeriod,
      nodeStartupGraceMs: config.nodeStartupGracePeriod,
      evictionLimits: config,
      terminatedPodThreshold: config.terminatedPodGcThreshold,
      logger: logger.child({ component: 'controllers' }),
    }),
    servesIngress(config)
      ? startIngressStatus({
          client: clientFor(serviceAccount('balsa-ingress')),
          logger: logger.child({ component: 'ingress-status' }),
        })
      : undefined,
    config.loadBalancerPool.length > 0
      ? startLoadBalancerController({
          client: clientFor(serviceAccount('service-controller')),
          informers: managerInformers,
          pool: config.loadBalancerPool,
          logger: logger.child({ component: 'load-balancer' }),
        })
      : undefined,
  ]);
  const running = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? (outcome.value ?? []) : []));
  const stop = async (): Promise<void> => {
    await Promise.all([shown, labelled, ...running].map((role) => role.stop()));
    await Promise.all([schedulerInformers.stop(), managerInformers.stop()]);
  };
  const failed = outcomes.find((outcome) => outcome.status === 'rejected');
  if (failed === undefined) return { stop };
  await stop();
  throw failed.reason;
}

/** Starts every role of this node, in the order in which they need each other; `stop` takes them down in reverse. */
export async function startNode(configured: Config, logger: Logger, startup: Startup = {}): Promise<Role> {
  const startedAt = process.hrtime.bigint();
  // `process_cpu_seconds_total` and its like: what every dashboard begins with.
  if (metrics.getSingleMetric('process_cpu_seconds_total') === undefined) collectDefaultMetrics({ register: metrics });
  mkdirSync(configured.dataDir, { recursive: true, mode: 0o700 });
  refuseRemoved(configured.dataDir);
  claimDataFormat(configured.dataDir);
  const membership = await joinedCluster(configured, logger.child({ component: 'join' }));
  const config = withMembership(configured, membership);
  const roles: { name: string; role: Role }[] = [];
  const started: Started = (name, role) => {
    roles.push({ name, role });
    return role;
  };
  const stopping = new AbortController();
  const stop = async (): Promise<void> => {
    stopping.abort(new Error('the node is stopping'));
    for (const { name, role } of roles.splice(0).reverse()) {
      logger.debug({ role: name }, 'stopping');
      await role
        .stop()
        .catch((error: unknown) => logger.error({ err: error, role: name }, 'role did not stop cleanly'));
    }
  };
  try {
    await startRoles(config, membership, logger, started, { ...startup, stopping: stopping.signal });
  } catch (error) {
    await stop();
    throw error;
  }
  const seconds = Number(process.hrtime.bigint() - startedAt) / 1e9;
  logger.info({ node: config.nodeName, seconds }, 'node is Ready');
  const tour = config.role.includes('server')
    ? `  export KUBECONFIG=${adminKubeconfig(config)}\n  kubectl get nodes\n\n`
    : '';
  process.stdout.write(
    `\nBalsa ${version}: node ${config.nodeName} is Ready after ${seconds.toFixed(1)} s\n\n${tour}Ctrl-C stops the daemon; pods go on running.\n`,
  );
  return { stop };
}

const adminKubeconfig = (config: Config): string => join(config.dataDir, 'admin.kubeconfig');

async function startRoles(
  config: Config,
  membership: Membership | undefined,
  logger: Logger,
  started: Started,
  startup: Startup,
): Promise<void> {
  const log = (name: string): Logger => logger.child({ component: name });

  // containerd needs a second to come up: it does so beside the store and the API.
  const runsPods = config.role.includes('agent');
  const ownRuntime = runsPods && config.containerRuntimeEndpoint === '';
  const containerd = ownRuntime
    ? startContainerd({
        dataDir: config.dataDir,
        runDir: config.runDir,
        cniConfDir: join(config.dataDir, 'cni/net.d'),
        cniBinDir: config.cniBinDir,
        pauseImage,
        logger: log('containerd'),
      })
    : undefined;
  containerd?.catch(() => {}); // Awaited below; until then its failure must not count as unhandled.
  // Until `startAgent` has it, nobody else would stop containerd.
  const stopContainerd = async (error: unknown): Promise<never> => {
    await containerd?.then(
      (runtime) => runtime.stop(),
      (err: unknown) => logger.warn({ err }, 'containerd did not start either'),
    );
    throw error;
  };

  if (!config.role.includes('server')) {
    if (membership === undefined) throw new Error('an agent needs a cluster: balsad join <server> --token <token>');
    const access = await remoteAccess(config, membership, log('client'), started, startup).catch(stopContainerd);
    await startAgent(config, access, containerd, log, started);
    return;
  }
  const { pki, clientFor, servers } = await startServer(config, membership, logger, started, startup).catch(
    stopContainerd,
  );
  if (runsPods) {
    const serving = servingWith(config, pki.leaves.kubelet, () => pki.authorities.ca.cert, pki.renewals);
    const access = localAccess(config, clientFor, serving);
    const tls = clientTls(serving);
    const { renewals } = pki;
    started('local API', await startLocalApi({ config, servers, tls, renewals, logger: log('client') }));
    await startAgent(config, access, containerd, log, started);
  }
}

interface RunningServer {
  readonly pki: LivePki;
  /** Addresses of the cluster's API servers, kept up to date. */
  readonly servers: readonly string[];
  /** A client in this process. */
  clientFor(identity: Identity): ApiClient;
}

/** The roles of a node that takes part in the store and answers the API. */
async function startServer(
  config: Config,
  membership: Membership | undefined,
  logger: Logger,
  started: Started,
  startup: Startup,
): Promise<RunningServer> {
  const log = (name: string): Logger => logger.child({ component: name });
  const removedNodes = new RemovedNodes(removedNodesFile(config.dataDir), log('certificates'));
  const issuingTime = (now: Date): Date => removedNodes.issuingTime(config.nodeName, now);
  const lastAddress = certifiedAddress(config.dataDir);
  // Where to look for other servers: where the user says, and at this one's old address, in case they have swapped.
  const peerSeedHosts = [config.join === '' ? [] : parseJoinAddress(config.join).host, lastAddress ?? []].flat();
  const pki = started('certificates', await openPki(config, log('certificates'), issuingTime));
  const { renewals } = pki;
  const { ca } = pki.authorities;
  const secretsKeys = new SecretsKeys(config);
  const storeTls = (pair: KeyPair) =>
    live<StoreTls>({
      cert: () => pair.cert,
      key: () => pair.key,
      ca: () => pki.authorities['etcd/ca'].cert,
      revocations: () => removedNodes.revocations,
      renewals: () => (listener) => {
        const unfollow = [renewals(listener), removedNodes.changes(listener)];
        return () => {
          for (const stop of unfollow) stop();
        };
      },
    });
  const clientWith = (pair: KeyPair) => live({ cert: () => pair.cert, key: () => pair.key, ca: () => ca.cert });
  const running = started(
    'store',
    await startEmbeddedStore({
      dataDir: join(config.dataDir, 'store'),
      nodeName: config.nodeName,
      clientListen: {
        host: config.bindAddress,
        port: config.storeClientPort,
        tls: storeTls(pki.leaves['etcd/server']),
      },
      peerListen: { host: config.bindAddress, port: config.storePeerPort, tls: storeTls(pki.leaves['etcd/peer']) },
      clientUrls: [httpsUrl(config.nodeIp, config.storeClientPort)],
      peerUrls: [httpsUrl(config.nodeIp, config.storePeerPort)],
      peerSeeds: peerSeedHosts.map((host) => httpsUrl(host, config.storePeerPort)),
      ...(membership?.store === undefined
        ? {}
        : { join: { ...membership.store, clusterId: BigInt(membership.store.clusterId) } }),
      // The API server compacts what it no longer needs.
      autoCompaction: 0,
      // Nothing can be acknowledged any more: better no daemon than one that lies. systemd starts it again.
      onFatal(error) {
        logger.fatal({ err: error }, 'the store has failed');
        process.stderr.write(`balsad: the store has failed: ${error.message}\n`);
        process.exit(1);
      },
      onRemoved: () => endRemoved(config.dataDir),
      logger: log('store'),
    }),
  );
  const { store } = running;
  const isOnlyServer = (await store.members()).length === 1;
  // At a new address the other servers do not reach this one, and each component would wait for a timeout as it stops.
  startup.stopping?.addEventListener('abort', () => {
    if (startup.signal?.aborted === true) running.refuseRequests();
  });
  if (isOnlyServer && membership === undefined && config.join !== '') throw ownClusterError(config);
  /** Set once the API server has started. */
  let removal: NodeRemoval | undefined;
  const snapshots = started(
    'snapshots',
    startSnapshotSchedule({ client: () => removal?.client, store: running, config, logger: log('snapshots') }),
  );
  const control = started(
    'control',
    openControlEarly({
      config,
      snapshots,
      listen: { host: config.bindAddress, port: config.controlPort },
      tls: live<ControlServerOptions['tls']>({
        cert: () => pki.leaves.control.cert,
        key: () => pki.leaves.control.key,
        clientCa: () => ca.cert,
        renewals: () => renewals,
      }),
      api: { host: '127.0.0.1', port: config.apiPort, tls: clientWith(pki.leaves.admin) },
      store: running,
      isRevoked: removedNodes.isRevoked,
      removal: () => removal,
      secretsKeys,
      joinAddress: `${config.nodeIp}:${config.joinPort}`,
      version,
      logger: log('control'),
    }),
  );
  const belonging = started(
    'belonging',
    startMembershipCheck({
      pair: pki.leaves.kubelet,
      ca: () => ca.cert,
      servers: async () =>
        (await store.members())
          .filter(({ id }) => id !== running.memberId)
          .flatMap(({ peerUrls }) => peerUrls.slice(0, 1)),
      joinPort: config.joinPort,
      clusterId: running.clusterId,
      onRemoved: (why) => endRemoved(config.dataDir, why),
      onRanges: (ranges) => learnSecondFamily(config.dataDir, ranges, log('join')),
      logger: log('join'),
    }),
  );
  const checked = Promise.race([belonging.checked, delay(membershipCheckTimeoutMs)]);
  // Once: who does not vote later was demoted.
  if (membership?.store !== undefined && membership.store.hasVoted !== true) {
    await becomeVoter(running, log('store'), startup.signal);
    changeMembership(config.dataDir, { store: { ...membership.store, hasVoted: true } });
  }
  await waitForQuorum(store, log('store'), startup);
  // Servers that a reset has left behind may have a quorum among themselves: they must not serve the API or take its address.
  await checked;
  refuseRemoved(config.dataDir);
  if (await markIfNew(store)) secretsKeys.createFirst();
  const issuer = `https://kubernetes.default.svc.${config.clusterDomain}`;
  const api = started(
    'api',
    await startApiServer({
      store: encryptedStore(store, secretsKeys, log('secrets-encryption')),
      listen: { host: config.bindAddress, port: config.apiPort },
      advertiseAddress: config.nodeIp,
      tls: live<ApiServerOptions['tls']>({
        cert: () => pki.leaves.apiserver.cert,
        key: () => pki.leaves.apiserver.key,
        clientCa: () => ca.cert,
        requestHeaderCa: () => pki.authorities['front-proxy-ca'].cert,
        renewals: () => renewals,
        isRevoked: () => removedNodes.isRevoked,
      }),
      tlsMinVersion: config.tlsMinVersion,
      serviceAccount: {
        signingKey: pki.serviceAccount.privateKey,
        verificationKeys: [pki.serviceAccount.publicKey],
        issuer,
      },
      kubeletClient: clientWith(pki.leaves['apiserver-kubelet-client']),
      proxyClient: pki.leaves['front-proxy-client'],
      serviceCidr: config.serviceCidr,
      nodePortRange: config.nodePortRange,
      clusterDomain: config.clusterDomain,
      access: accessOf(config),
      maxRequestsInflight: config.maxRequestsInflight + config.maxMutatingRequestsInflight,
      maxStoredBytes: config.maxStoredBytes,
      enableAdmissionPlugins: config.enableAdmissionPlugins,
      requestTimeoutMs: config.requestTimeout,
      shutdownDelayMs: config.shutdownDelayDuration,
      ...(config.encryptionProviderConfig === '' ? {} : { encryptionConfig: config.encryptionProviderConfig }),
      ...(config.auditPolicyFile === ''
        ? {}
        : {
            audit: {
              policyFile: config.auditPolicyFile,
              logPath: config.auditLogPath || join(config.dataDir, 'audit.log'),
            },
          }),
      logger: log('api'),
    }),
  );
  const { apiAddress: address, nodeIp } = config;
  // Among several servers the old address may be another's by now: there its lease is left to expire.
  if (isOnlyServer && lastAddress !== undefined && lastAddress !== nodeIp) await api.forgetServer(lastAddress);
  if (address !== undefined)
    started(
      'address of the API',
      holdApiAddress({
        address,
        nodeIps: [nodeIp],
        store,
        disconnect: (from) => api.disconnect(from),
        logger: log('api'),
      }),
    );
  const clientFor = (identity: Identity): ApiClient => api.clientFor(identity);
  const server = httpsUrl(nodeIp, config.apiPort);
  const shared = address === undefined ? undefined : httpsUrl(address, config.apiPort);
  const servers = [server];
  const writeAdminKubeconfig = (): void => {
    const each = [...new Set([server, ...servers])];
    const all = each.length > 1 || shared !== undefined ? { servers: each } : {};
    const context = { server: shared ?? server, ...all, ca: ca.cert, ...pki.leaves.admin };
    writeSecretFile(adminKubeconfig(config), writeKubeconfig('balsa', 'kubernetes-admin', context));
  };
  writeAdminKubeconfig();
  renewals(writeAdminKubeconfig);
  const following = {
    client: clientFor(administrator),
    servers,
    onChange(apiServers: readonly string[]) {
      writeAdminKubeconfig();
      changeMembership(config.dataDir, { apiServers });
    },
    logger: log('client'),
  };
  started('server list', followServers(following));
  const ownInformers = started('informers', createSharedInformers(clientFor(administrator), log('informers')));
  removedNodes.follow(ownInformers);
  const rotation = new RotationFollower();
  const { nodeName, dataDir } = config;
  rotation.follow({
    informers: ownInformers,
    client: clientFor(administrator),
    nodeName,
    dataDir,
    pki,
    logger: log('certificates'),
  });
  await ownInformers.start();
  await startStep(() => applyNewClusterDefaults(store, clientFor(administrator)), log('api'));
  await startStep(() => revokeFormerServers(store, clientFor(administrator)), log('api'));

  const leaderRoles = started(
    'leader roles',
    whileLeading(
      running,
      (signal) =>
        supervise(leaderSources, log('leader'), () => startLeaderRoles(config, pki, store, api, logger, signal)),
      logger,
    ),
  );
  // What they publish and sign with is the authority as it was when they started.
  let authority = ca.cert;
  renewals(() => {
    if (ca.cert !== authority) leaderRoles.restart();
    authority = ca.cert;
  });
  removal = {
    client: clientFor(administrator),
    store: running,
    forgetServer: (address) => api.forgetServer(address),
    ownName: config.nodeName,
  };
  // Listed again, so that both stop before the API server, which they use from here on.
  started('snapshots', snapshots).look();
  await started('control', control).open();
  started(
    'join',
    await startJoinServer({
      listen: { host: config.bindAddress, port: config.joinPort },
      config,
      pki,
      removedNodes,
      rotation,
      secretsKeys,
      client: clientFor(administrator),
      store: running,
      logger: log('join'),
    }),
  );
  return { pki, clientFor, servers };
}
