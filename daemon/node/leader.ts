// The start functions of the components that run only on the leader, such as the scheduler and the
// controllers. leader-components.ts has their rows. The leader is the server that leads Raft, so
// there is no second election. On an external etcd, the servers compete for a Lease instead.
//
// A server may lose the lead without knowing it, for example while it is paused. So the components
// of two leaders can run at the same time, and only the store can keep them apart. Take a
// component's client from `Leader.clientFor`: its writes carry the fence of api/registry/fence.ts,
// and fail once another server has raised its own.
//
// The controllers are not spread over the servers. In a rollout, the leader's API thread is about
// as busy as that of each of two followers, which serve the agents. Controllers on a follower would
// make that follower the busiest server.
import { dirname, join } from 'node:path';
import { AcmeController } from '../acme/acme-controller.ts';
import { raiseFence } from '../api/registry/fence.ts';
import { parseMaxStoredBytes } from '../api/registry/storage-limit.ts';
import { ingressNodeChoice } from '../apimachinery/balsa/ingress-nodes.ts';
import type { Identity } from '../apimachinery/identity.ts';
import { readTextFile } from '../apimachinery/text-file.ts';
import { leases, nodes, pods } from '../apimachinery/types/resources.ts';
import { AbortableRequests, abortableClient } from '../client/abortable-client.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { isDisabled } from '../config/parts.ts';
import { type Controllers, startControllers } from '../controllers/controllers.ts';
import { discoveryOf } from '../controllers/served-resources.ts';
import { startCustomConfigCheck } from '../dns/custom-config.ts';
import { keepDnsService } from '../dns/dns-service.ts';
import { publishMetricsTargets } from '../dns/metrics-targets.ts';
import { isExternal } from '../external-etcd/cluster-store.ts';
import { startGatewayStatus } from '../gateway/gateway-status.ts';
import type { RouteStatusWriter } from '../haproxy/serving-nodes.ts';
import { fromInformers, keptPartOf } from '../health/monitor.ts';
import { HelmController } from '../helm/helm-controller.ts';
import { helmOnHost } from '../helm/helm-process.ts';
import { startIngressStatus } from '../ingress/ingress-status.ts';
import { reportUnservedIngresses } from '../ingress/unserved-ingresses.ts';
import { showLeader } from '../leader-election/leader-lease.ts';
import { LeaderWatchdog } from '../leader-election/leader-watchdog.ts';
import { backgroundWork } from '../lib/background-work.ts';
import { systemClock } from '../lib/clock.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { httpsUrl } from '../lib/host-port.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { startLoadBalancerController } from '../loadbalancer/load-balancer-controller.ts';
import { startNodeBalancerController } from '../loadbalancer/node-balancer-controller.ts';
import { labelServers } from '../membership/control-plane-label.ts';
import { deleteForeignMirrorPods } from '../membership/foreign-mirror-pods.ts';
import { migrateObjects } from '../migrations/objects.ts';
import { startScheduler } from '../scheduler/scheduler.ts';
import { holdsCluster, readImportRecord } from '../store/import-record.ts';
import { TraefikSwitch } from '../traefik/traefik-switch.ts';
import { administrator, serviceAccount, systemUser } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { gatewayPool, serversHaveIngressPort } from './routes.ts';
import { ownApi } from './server-control.ts';

/** How long the requests of a leader that stops may go on. */
const drainTimeoutMs = 1000;

export interface Leader {
  /** Returns a client whose writes fail once another server leads. */
  clientFor(identity: Identity): ApiClient;
  /** Aborts the requests of all those clients shortly, so that no stop waits for a webhook or an aggregated API. */
  readonly drainRequests: () => void;
}

/** On an external etcd there is no Raft leader to follow: the servers compete for a Lease. */
export function startLeaderElection({ store: { running }, api }: NodeNeeds<'store' | 'api'>): Stoppable | undefined {
  return isExternal(running) ? running.election.run(api.clientFor(administrator)) : undefined;
}

/** Switches the leader's components on and off as this server gains and loses the lead, and gives it up if they do not run. */
export function followLeadership(
  { store: { running } }: NodeNeeds<'store'>,
  { node, state, logger, reconcile, onStop }: NodeContext<never, 'isLeader' | 'leaderWatchdog'>,
  runsOnLeader: (name: string) => boolean,
): LeaderWatchdog {
  const watchdog = new LeaderWatchdog({
    // The filter drops the children of those rows.
    components: () => node.components(runsOnLeader).filter(({ name }) => runsOnLeader(name)),
    store: running.store,
    memberId: running.memberId,
    moveLeader: (member) => running.moveLeader(member),
    restart() {
      for (state.isLeader of [false, running.store.isLeader()]) reconcile();
    },
    clock: systemClock,
    logger,
  });
  state.leaderWatchdog = watchdog;
  const follow = (isLeader: boolean): void => {
    if (state.isLeader && !isLeader) logger.info('no longer leading: stopping the scheduler and the controllers');
    state.isLeader = isLeader;
    if (isLeader) watchdog.start();
    else watchdog.stop();
    reconcile();
  };
  onStop(running.store.onLeadership(follow));
  // The cluster need not wait until this server has closed its clients' connections.
  if (!isExternal(running))
    onStop(() => running.handOver().catch((err: unknown) => logger.warn({ err }, 'cannot transfer the leadership')));
  follow(running.store.isLeader());
  return watchdog;
}

/**
 * Starts the component `leader`, which the other components of the leader need.
 *
 * 1. Raise the fence, which ends the writes of the previous leader.
 * 2. Give up if an import has paused the controllers.
 * 3. Wait until this server's caches have the previous leader's last writes. Otherwise a controller
 *    could repeat work that is done, such as creating a pod.
 */
export async function becomeLeader(
  { store, api }: NodeNeeds<'store' | 'api'>,
  { logger, onStop }: NodeContext,
): Promise<Leader> {
  // All of the leader's components need this one, so it stops last.
  if (isExternal(store.running)) onStop(store.running.election.hold());
  logger.info('leading: starting the scheduler and the controllers');
  // From here on, the previous leader can write nothing.
  const fence = await raiseFence(store.running.store);
  // An import that began before this fence has not invalidated it, and this server's watch may not have shown the import yet.
  if (holdsCluster((await readImportRecord(store.running.store)).record)) throw new Error('an import has begun');
  // Informers start from this server's watch caches. A consistent list waits until they have the previous leader's last writes.
  await api
    .clientFor(administrator)
    .list(leases, { namespace: 'kube-system', skipUnreadable: true, metadataOnly: true });
  const requests = new AbortableRequests();
  const abort = (): void => requests.abort('this server has stopped, or lost the lead');
  onStop(abort);
  return {
    clientFor: (identity) => abortableClient(api.clientFor(identity, fence), requests),
    drainRequests: () => void setTimeout(abort, drainTimeoutMs).unref(),
  };
}

export function startMigrations(
  { certificates: { pki }, store, leader }: NodeNeeds<'certificates' | 'store' | 'leader'>,
  { logger }: NodeContext,
): Stoppable {
  const context = { client: leader.clientFor(administrator), store: store.running.store, pki };
  const retries = { minInterval: 200, maxInterval: 86_400_000, failure: 'a migration has failed, and is repeated' };
  const loop = new SyncLoop({ sync: () => migrateObjects(context, logger), ...retries, logger });
  loop.request();
  return loop;
}

export function startLeaderLeases(
  { store, leader }: NodeNeeds<'store' | 'leader'>,
  { config, logger }: NodeContext,
): Stoppable {
  // The program that replaces a disabled part needs its Lease. On an external etcd, the election writes that of the controllers.
  const names = [
    ...(isDisabled(config, 'controllers') || isExternal(store.running) ? [] : (['kube-controller-manager'] as const)),
    ...(isDisabled(config, 'scheduler') ? [] : (['kube-scheduler'] as const)),
  ];
  return showLeader(leader.clientFor(administrator), config.nodeName, logger, names);
}

export function startLeaderScheduler(
  { plugins, leader }: NodeNeeds<'plugins' | 'leader'>,
  { logger, signal, onStop }: NodeContext,
): Promise<Stoppable> {
  const client = leader.clientFor(systemUser('kube-scheduler'));
  const informers = createSharedInformers(client, logger, { signal });
  onStop(() => informers.stop());
  return startScheduler({ client, informers, loadedPlugins: plugins, logger });
}

/** Shared by the controllers. A start that waits for them, as for an unreadable object, is given up when they stop. */
export function createControllerInformers(
  { leader }: NodeNeeds<'leader'>,
  { state, logger, signal, onStop }: NodeContext<never, 'leaderObjects'>,
): SharedInformers {
  const client = leader.clientFor(systemUser('kube-controller-manager'));
  const informers = createSharedInformers(client, logger, { signal });
  const kept = createSharedInformers(client, logger, { signal, transform: keptPartOf });
  state.leaderObjects = fromInformers({ whole: informers, kept }, client);
  onStop(() => {
    state.leaderObjects = undefined;
    return kept.stop();
  });
  return informers;
}

/** Runs a component that leaves the start of the shared informers to the controllers, which may be disabled. */
export async function withInformers(
  running: Stoppable,
  informers: SharedInformers,
  { config, onStop }: NodeContext,
): Promise<void> {
  onStop(() => running.stop());
  if (isDisabled(config, 'controllers')) await informers.start();
}

export function startServerLabels(
  { store, leader, informers }: NodeNeeds<'store' | 'leader' | 'informers'>,
  context: NodeContext,
): Promise<void> {
  const labeller = labelServers({
    client: leader.clientFor(administrator),
    nodes: informers.informer(nodes),
    serverNames: () => serverNamesOf(store),
    k3sNames: context.config.k3sNames,
    logger: context.logger,
  });
  return withInformers(labeller, informers, context);
}

export function startMirrorPodCleaner(
  { leader, informers }: NodeNeeds<'leader' | 'informers'>,
  context: NodeContext,
): Promise<void> {
  const cleaner = deleteForeignMirrorPods(leader.clientFor(administrator), informers.informer(pods), context.logger);
  return withInformers(cleaner, informers, context);
}

export function startLeaderControllers(
  { certificates: { pki }, api, leader, informers }: NodeNeeds<'certificates' | 'api' | 'leader' | 'informers'>,
  { config, logger, restart, onStop }: NodeContext,
): Promise<Controllers> {
  // The controllers publish and sign with the CA as it is now.
  const rootCa = pki.cas.ca.cert;
  onStop(
    pki.renewals(() => {
      if (pki.cas.ca.cert !== rootCa) restart();
    }),
  );
  return startControllers({
    clientFor: (controller) => leader.clientFor(serviceAccount(controller)),
    informers,
    background: backgroundWork,
    rootCa,
    signingCa: pki.cas.ca,
    signToken: api.signToken,
    localPathDirectory: join(config.dataDir, 'local-path'),
    k3sNames: config.k3sNames,
    withoutLocalPath: isDisabled(config, 'local-path'),
    ...discoveryOf(api),
    clusterPodCidr: config.podCidr,
    nodeCidrMaskSize: config.nodeCidrMaskSize,
    nodeMonitorGraceMs: config.nodeMonitorGracePeriod,
    nodeMonitorPeriodMs: config.nodeMonitorPeriod,
    nodeStartupGraceMs: config.nodeStartupGracePeriod,
    fastFailover: config.fastFailover,
    evictionLimits: config,
    terminatedPodThreshold: config.terminatedPodGcThreshold,
    maxStoredBytes: parseMaxStoredBytes(config.maxStoredBytes),
    logger,
  });
}

export function startLeaderIngressStatus(
  { leader }: NodeNeeds<'leader'>,
  { config, logger, signal }: NodeContext,
): Promise<RouteStatusWriter> {
  return startIngressStatus({
    signal,
    client: leader.clientFor(serviceAccount('balsa-ingress-status')),
    servesNginxClass: config.ingressNginxClass,
    ...ingressNodeChoice(config),
    exclusiveHosts: config.ingressExclusiveHosts,
    settings: {
      traefikClass: config.ingressTraefikClass,
      redirectHttps: config.ingressRedirectHttps,
      strictNamespaces: config.strictNamespaces,
      defaultCertificate: config.ingressDefaultCertificate,
    },
    logger,
  });
}

export function startUnservedIngresses({ leader }: NodeNeeds<'leader'>, { logger }: NodeContext): Stoppable {
  return reportUnservedIngresses({ client: leader.clientFor(serviceAccount('balsa-ingress-status')), logger });
}

export function startLeaderGatewayStatus(
  { leader }: NodeNeeds<'leader'>,
  { config, logger }: NodeContext,
): RouteStatusWriter {
  const client = leader.clientFor(serviceAccount('balsa-ingress-status'));
  return startGatewayStatus({ client, pool: gatewayPool(config), ...ingressNodeChoice(config), logger });
}

export function startAcmeController({ leader }: NodeNeeds<'leader'>, { config, logger }: NodeContext): AcmeController {
  return new AcmeController({
    client: leader.clientFor(serviceAccount('balsa-acme')),
    email: config.acmeEmail,
    server: config.acmeServer,
    ca: config.acmeCaFile === '' ? undefined : readTextFile(config.acmeCaFile),
    ...ingressNodeChoice(config),
    batchMs: 2000,
    clock: systemClock,
    logger,
  });
}

export function startLoadBalancer(
  { api, leader, informers }: NodeNeeds<'api' | 'leader' | 'informers'>,
  { config, logger }: NodeContext,
): Promise<Stoppable> {
  const client = leader.clientFor(serviceAccount('service-controller'));
  const customGroups = (): string[] => api.customResources().map(({ group }) => group);
  return startLoadBalancerController({ client, informers, pool: config.loadBalancerPool, customGroups, logger });
}

export function startNodeLoadBalancer(
  { api, leader, informers }: NodeNeeds<'api' | 'leader' | 'informers'>,
  { config, logger }: NodeContext,
): Promise<Stoppable> {
  const client = leader.clientFor(serviceAccount('service-controller'));
  const customGroups = (): string[] => api.customResources().map(({ group }) => group);
  return startNodeBalancerController({
    client,
    informers,
    customGroups,
    isInCloud: config.serversAreInCloud ?? config.cloudProvider === 'external',
    lacksProxy: isDisabled(config, 'proxy'),
    hasNodePools: config.k3sNames,
    logger,
  });
}

export function startDnsService({ leader }: NodeNeeds<'leader'>, { config, logger }: NodeContext): Stoppable {
  return keepDnsService(leader.clientFor(administrator), config.clusterDns, logger);
}

export function startDnsConfigCheck({ leader }: NodeNeeds<'leader'>, { config, logger }: NodeContext): Stoppable {
  const client = leader.clientFor(administrator);
  return startCustomConfigCheck({ client, domain: config.clusterDomain, address: config.clusterDns, logger });
}

export function startDnsMetricsTargets(
  { leader, informers }: NodeNeeds<'leader' | 'informers'>,
  context: NodeContext,
): Promise<void> {
  const publisher = publishMetricsTargets(leader.clientFor(administrator), informers, context.logger);
  return withInformers(publisher, informers, context);
}

export function startTraefikSwitch({ leader }: NodeNeeds<'leader'>, { config, logger }: NodeContext): TraefikSwitch {
  return new TraefikSwitch({
    client: leader.clientFor({ ...administrator, name: 'system:balsa-traefik' }),
    isChosen: config.ingressController === 'traefik',
    hasBuiltIn: serversHaveIngressPort(config) && !isDisabled(config, 'ingress'),
    sharesNodePorts: config.loadBalancerPool.length === 0 && !isDisabled(config, 'gateway'),
    servesTraefikClass: config.ingressTraefikClass,
    hasAcme: config.acmeEmail !== '',
    logger,
  });
}

export function startHelmController(
  { certificates: { pki }, leader }: NodeNeeds<'certificates' | 'leader'>,
  { config, logger }: NodeContext,
): HelmController {
  const { host, port } = ownApi(config, pki);
  return new HelmController({
    client: leader.clientFor({ ...administrator, name: 'system:balsa-helm' }),
    withHelm: helmOnHost({
      program: 'helm',
      directory: join(config.runDir, 'helm-runs'),
      api: () => ({ server: httpsUrl(host, port), ca: pki.cas.ca.cert }),
    }),
    // k3s has the directory beside that of its manifests.
    staticDirectories: [config.dataDir, ...(config.manifestsDir ? [dirname(config.manifestsDir)] : [])].map((parent) =>
      join(parent, 'static'),
    ),
    clock: systemClock,
    logger,
  });
}

export const serverNamesOf = async ({ running }: Pick<NodeNeeds<'store'>['store'], 'running'>): Promise<string[]> =>
  (await running.store.members()).map(({ name }) => name);
