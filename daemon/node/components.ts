import type { ApiServer } from '../api/api-server.ts';
import { isApiError } from '../apimachinery/api-error.ts';
import type { ComponentReport } from '../apimachinery/component-report.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { ApiAddressHolder } from '../cluster/api-address.ts';
import type { RunningSchedule } from '../cluster/backup/snapshot-schedule.ts';
import type { CheckpointWriter } from '../cluster/checkpoint/writer.ts';
import type { NodeRemoval } from '../cluster/control/node-removal.ts';
import type { MembershipCheck } from '../cluster/join/membership-check.ts';
import type { Membership } from '../cluster/join/membership-file.ts';
import type { RotationSecretFollower } from '../cluster/pki/rotation-secret.ts';
import { SecretsKeys } from '../cluster/secrets-encryption/secrets-keys.ts';
import type { NodeSettings } from '../cluster/settings/node-settings.ts';
import type { ServerSettings } from '../cluster/settings/server-settings.ts';
import type { Startup } from '../cluster/startup.ts';
import type { Config } from '../config/config.ts';
import { isDisabled, type Part } from '../config/parts.ts';
import { usesOwnContainerd } from '../config/runtime-options.ts';
import { stopHaproxy } from '../haproxy/haproxy.ts';
import type { Router } from '../haproxy/router.ts';
import type { Containerd } from '../kubelet/containerd.ts';
import { kubeletLinkOf, linkKubeletDirectory } from '../kubelet/customary-link.ts';
import type { CriDockerd } from '../kubelet/docker/cri-dockerd.ts';
import type { Kubelet } from '../kubelet/kubelet.ts';
import { startMarkerProcess } from '../kubelet/marker-process.ts';
import type {
  Component,
  ComponentContext,
  ComponentStatus,
  ComponentTable,
  Stoppable,
} from '../lib/components/component.ts';
import { healthChecksOf, withHealthChecks } from '../lib/components/health-checks.ts';
import type { Logger } from '../lib/logger.ts';
import { ownedLogger, reportUncaught } from '../lib/uncaught-errors.ts';
import type { NetworkPolicyEnforcer } from '../network/policy/network-policy.ts';
import type { PluginHost } from '../plugins/plugin-host.ts';
import type { RoundWatch } from '../volumes/backups/round-watch.ts';
import * as agent from './agent.ts';
import * as access from './agent-access.ts';
import { changeRuntime } from './change-runtime.ts';
import * as checkpoint from './checkpoint.ts';
import { deleteObjectsOfDisabledParts, removeDisabledParts, withdrawNetworkReports } from './disabled-parts.ts';
import { canUseFallbackAddress, holdFallbackAddress } from './fallback-address.ts';
import type { ImportHold } from './import-hold.ts';
import type { Leader } from './leader.ts';
import type { LeaderWatchdog } from './leader-watchdog.ts';
import { fromServer, loadServer } from './load-server.ts';
import { prepareNetworkEncryption, setNetworkEncryption } from './network-encryption.ts';
import { type OfflineMode, waitForServer } from './offline.ts';
import { watchOptions } from './option-warnings.ts';
import * as routes from './routes.ts';
import type { EarlyControl } from './server-control.ts';
import type { Certificates, ServerStore } from './server-store.ts';
import { applySettings, followSettings } from './settings.ts';
import type { SharedPlugins } from './shared-plugins.ts';

/** What every component of a node is given. */
export interface NodeEnv {
  /** The cluster's options in it change when the row `applied-settings` starts. */
  readonly config: Config;
  readonly settings: NodeSettings;
  readonly membership: Membership | undefined;
  readonly startup: Startup;
  /** The URLs of the cluster's API servers; kept up to date in place. */
  readonly servers: string[];
  /** Returns a logger with another `component` than the row's name. Its uncaught errors and health checks are still the row's. */
  readonly log: (component: string) => Logger;
  readonly node: {
    isLeader: boolean;
    /** `balsactl migrate import` has paused the leader's components. */
    isHeldByImport?: boolean;
    /** Set while the embedded store runs. */
    isOnlyServer?: () => Promise<boolean>;
    /** Set while the API server runs. */
    removal: NodeRemoval | undefined;
    kubeletDialer?: ApiServer['kubeletDialer'] | undefined;
    /** Set on a server that has had a quorum. */
    serverSettings?: ServerSettings;
    sharedPlugins?: SharedPlugins;
    /** Set on a server. */
    plugins?: PluginHost;
    /** Set on a server. */
    leaderWatchdog?: LeaderWatchdog;
    readonly offline: OfflineMode;
    readonly components: () => readonly ComponentStatus[];
    /** What the Node says of the components. Absent in a test cluster. */
    readonly componentReport?: () => ComponentReport;
    readonly failedServerComponents: () => string | undefined;
  };
}

/** What rows give to the rows below. */
export interface NodeParts {
  containerd: Containerd | undefined;
  'cri-dockerd': CriDockerd | undefined;
  plugins: PluginHost | undefined;
  certificates: Certificates;
  'secrets-encryption': SecretsKeys;
  store: ServerStore;
  snapshots: RunningSchedule;
  'early-control': EarlyControl;
  'membership-check': MembershipCheck;
  settings: ServerSettings | undefined;
  'applied-settings': unknown;
  api: ApiServer;
  'certificate-changes': RotationSecretFollower;
  'import-hold': ImportHold;
  leader: Leader;
  informers: SharedInformers;
  'plugin-controllers': Stoppable | undefined;
  'agent-certificates': access.AgentPki;
  'agent-membership-check': MembershipCheck | undefined;
  checkpoint: CheckpointWriter | undefined;
  access: access.AgentAccess;
  addresses: string[];
  'network-policy': NetworkPolicyEnforcer;
  kubelet: Kubelet;
  proxy: agent.Proxy;
  haproxy: Router;
}

export type NodeNeeds<Name extends keyof NodeParts> = Pick<NodeParts, Name>;
export type NodeContext = NodeEnv & ComponentContext<NodeParts>;

const isServer = ({ config }: NodeEnv): boolean => config.role.includes('server');
const isAgent = ({ config }: NodeEnv): boolean => config.role.includes('agent');

const places = {
  any: (): boolean => true,
  server: isServer,
  /** The server whose store leads or, on an external etcd, that holds the Lease. */
  leader: (env: NodeEnv): boolean => isServer(env) && env.node.isLeader && !env.node.isHeldByImport,
  /** Every node that runs pods. */
  agent: isAgent,
  'agent-only': (env: NodeEnv): boolean => !isServer(env),
};

type Row<Value, Needs extends keyof NodeParts> = Omit<Component<NodeParts, NodeEnv, Value, Needs>, 'enabled'> & {
  readonly when?: (config: Config) => boolean;
  /** `--disable` of this part turns the row off. */
  readonly part?: Part;
};

/** A row, and where it runs. A node does not wait for the leader's components. */
function on<Value, Needs extends keyof NodeParts = never>(
  place: keyof typeof places,
  { when, part, ...row }: Row<Value, Needs>,
): Component<NodeParts, NodeEnv, Value> & { readonly place: keyof typeof places } {
  const enabled = (env: NodeEnv): boolean =>
    places[place](env) && (when?.(env.config) ?? true) && (part === undefined || !isDisabled(env.config, part));
  const start: typeof row.start = (needs, context) =>
    row.start(needs, {
      ...context,
      log: (component) =>
        ownedLogger(withHealthChecks(context.log(component), healthChecksOf(context.logger)), (uncaught) =>
          reportUncaught(context.logger, uncaught),
        ),
    });
  return { ...row, start, place, enabled, ...(place === 'leader' ? { mode: 'background', fencedBy: 'leader' } : {}) };
}

const startsOffline = (config: Config): boolean => config.offlineStart;
const usesEtcd = (config: Config): boolean => config.storeEndpoints.length > 0;
const embedsStore = (config: Config): boolean => !usesEtcd(config);
const disablesParts = (config: Config): boolean => (config.disable ?? []).length > 0;
const backsUp = (config: Config): boolean => config.backupConfig !== '';
const hasPool = (config: Config): boolean => config.loadBalancerPool.length > 0;

/** Everything that starts and stops on a node, in the order of the start. */
export const nodeComponents = {
  'k3s-config': on('any', {
    when: (config) => (config.k3s?.notes.length ?? 0) > 0,
    start: (_, { config }) => config.k3s?.notes.map(({ source }) => source),
    warning: (sources) => `not honoured: ${sources?.join(', ')}; balsactl doctor on this node says why`,
  }),
  'network-guard': on('agent', { start: prepareNetworkEncryption }),
  'fallback-address': on('agent', { when: canUseFallbackAddress, start: holdFallbackAddress }),
  'runtime-change': on('agent', { start: changeRuntime }),
  'kubelet-link': on('agent', {
    start: (_, { config, logger }) => linkKubeletDirectory(kubeletLinkOf(config.dataDir), logger),
  }),
  'kubelet-marker': on('agent', {
    when: (config) => kubeletLinkOf(config.dataDir) !== undefined,
    start: (_, { logger }) => startMarkerProcess(logger),
  }),
  // It needs a second to come up, and does so beside the store and the API.
  containerd: on('agent', {
    when: usesOwnContainerd,
    mode: 'parallel',
    start: agent.startOwnContainerd,
    health: (containerd) => containerd?.problem,
  }),
  'cri-dockerd': on('agent', {
    when: (config) => config.docker,
    mode: 'parallel',
    start: agent.startOwnCriDockerd,
    health: (criDockerd) => criDockerd?.problem,
  }),

  'disabled-parts': on('agent', { start: removeDisabledParts }),

  // They load beside the store. The API waits for them, so that it admits no request without them.
  plugins: on('server', {
    mode: 'parallel',
    // Each plug-in restarts by itself, and none may take the API down.
    onUncaught: 'report',
    start: fromServer(({ plugins }) => plugins.startPlugins),
    children: (host) => host.components(),
  }),
  // A restart of this row or of `store` would take the member out of its quorum. A store that fails ends the process.
  certificates: on('server', {
    onUncaught: 'report',
    start: fromServer(({ store }) => store.openCertificates),
    health: ({ rotation }) => rotation.problem(),
  }),
  'secrets-encryption': on('server', { start: (_, { config }) => new SecretsKeys(config) }),
  store: on('server', {
    onUncaught: 'report',
    needs: ['certificates'],
    start: fromServer(({ store }) => store.startStore),
  }),
  // Runs the pods while the rows below wait for a quorum or a server.
  offline: on('agent', {
    when: startsOffline,
    mode: 'background',
    needs: ['containerd', 'store'],
    start(needs, context) {
      const running = context.node.offline.start(needs, context);
      return { stop: () => running.stop(), status: () => context.node.offline.status };
    },
    health: (offline) => offline.status(),
  }),
  snapshots: on('server', {
    when: embedsStore,
    needs: ['store'],
    start: fromServer(({ control }) => control.startSnapshots),
    health: (schedule) => schedule.problem(),
    advisoryHealth: (schedule) => schedule.localProblem(),
  }),
  'early-control': on('server', {
    needs: ['certificates', 'secrets-encryption', 'store', 'snapshots'],
    ignores: isApiError,
    start: fromServer(({ control }) => control.startEarlyControl),
  }),
  'membership-check': on('server', {
    needs: ['certificates', 'store'],
    start: fromServer(({ store }) => store.checkServerMembership),
  }),
  quorum: on('server', {
    needs: ['store', 'membership-check', 'secrets-encryption'],
    start: fromServer(({ store }) => store.joinQuorum),
  }),
  online: on('server', { start: (_, { node, logger }) => node.offline.end(logger) }),
  settings: on('server', { needs: ['store'], start: followSettings }),
  'applied-settings': on('any', { needs: ['settings', 'certificates', 'secrets-encryption'], start: applySettings }),
  options: on('any', {
    needs: ['applied-settings'],
    start: (_, { config, logger }) => watchOptions(config, logger),
    warning: (options) => options.warning(),
  }),
  'shared-plugins': on('server', {
    needs: ['plugins', 'store'],
    start: fromServer(({ plugins }) => plugins.sharePlugins),
    children: (shared) => shared.problems(),
  }),
  api: on('server', {
    needs: ['applied-settings', 'plugins', 'certificates', 'store', 'secrets-encryption'],
    ignores: isApiError,
    start: fromServer(({ api }) => api.startApi),
    children: (server) => server.components(),
  }),
  // The next server may restart its API.
  'settings-served': on('server', { needs: ['settings', 'api'], start: ({ settings }) => settings?.serving() }),
  'plugin-clients': on('server', {
    needs: ['plugins', 'api'],
    start: ({ plugins, api }) => plugins?.connect(api),
  }),
  'api-address': on('server', {
    when: (config) => config.apiAddress !== undefined,
    needs: ['store', 'api'],
    start: fromServer(({ api }) => api.startApiAddress),
    health: (holder: ApiAddressHolder) => holder.problem(),
  }),
  'node-metrics': on('server', { needs: ['api'], start: fromServer(({ api }) => api.startNodeMetrics) }),
  'server-list': on('server', { needs: ['certificates', 'api'], start: fromServer(({ api }) => api.followServerList) }),
  'certificate-changes': on('server', {
    needs: ['certificates', 'store', 'api'],
    start: fromServer(({ api }) => api.followCertificateChanges),
  }),
  'cluster-defaults': on('server', {
    needs: ['store', 'api'],
    start: fromServer(({ api }) => api.applyClusterDefaults),
  }),
  'network-encryption': on('server', {
    when: (config) => config.networkEncryption !== undefined,
    needs: ['api'],
    start: setNetworkEncryption,
  }),

  // Above the leader's components, so that a server that stops releases the Lease after them.
  'leader-election': on('server', {
    when: usesEtcd,
    needs: ['store', 'api'],
    start: fromServer(({ leader }) => leader.startLeaderElection),
  }),
  'import-hold': on('server', {
    needs: ['store'],
    start: fromServer(({ imports }) => imports.followImportHold),
    health: (hold) => hold.problem,
  }),
  leader: on('leader', {
    needs: ['store', 'api', 'import-hold'],
    start: fromServer(({ leader }) => leader.becomeLeader),
  }),
  'leader-leases': on('leader', {
    needs: ['store', 'leader'],
    start: fromServer(({ leader }) => leader.startLeaderLeases),
  }),
  scheduler: on('leader', {
    part: 'scheduler',
    needs: ['plugins', 'leader'],
    start: fromServer(({ leader }) => leader.startLeaderScheduler),
  }),
  informers: on('leader', { needs: ['leader'], start: fromServer(({ leader }) => leader.createControllerInformers) }),
  'server-labels': on('leader', {
    needs: ['store', 'leader', 'informers'],
    start: fromServer(({ leader }) => leader.startServerLabels),
  }),
  'volume-operations': on('leader', {
    needs: ['certificates', 'store', 'api', 'leader', 'informers'],
    start: fromServer(({ volumes }) => volumes.startVolumeOperations),
  }),
  'volume-backups': on('leader', {
    when: backsUp,
    needs: ['store', 'leader', 'informers'],
    start: async (needs, context) => (await import('./server-backups.ts')).startVolumeBackups(needs, context),
    children: (backups: { statuses(): ComponentStatus[] }) => backups.statuses(),
  }),
  controllers: on('leader', {
    part: 'controllers',
    needs: ['certificates', 'api', 'leader', 'informers'],
    start: fromServer(({ leader }) => leader.startLeaderControllers),
  }),
  'plugin-controllers': on('leader', {
    needs: ['plugins', 'leader'],
    start: ({ plugins, leader }) => plugins?.lead(leader),
  }),
  'ingress-status': on('leader', {
    part: 'ingress',
    when: routes.serversHaveIngressPort,
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startLeaderIngressStatus),
  }),
  'unserved-ingresses': on('leader', {
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startUnservedIngresses),
  }),
  'gateway-status': on('leader', {
    part: 'gateway',
    when: routes.serversHaveIngressPort,
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startLeaderGatewayStatus),
  }),
  acme: on('leader', {
    when: (config) => config.acmeEmail !== '',
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startAcmeController),
    health: (controller) => controller.problem(),
  }),
  'load-balancer': on('leader', {
    part: 'load-balancer',
    when: hasPool,
    needs: ['api', 'leader', 'informers'],
    start: fromServer(({ leader }) => leader.startLoadBalancer),
  }),
  'disabled-objects': on('leader', {
    when: disablesParts,
    needs: ['settings', 'leader'],
    start: deleteObjectsOfDisabledParts,
  }),
  'dns-config': on('leader', {
    part: 'dns',
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startDnsConfigCheck),
  }),
  'dns-metrics': on('leader', {
    part: 'dns',
    when: (config) => !isDisabled(config, 'network'),
    needs: ['leader', 'informers'],
    start: fromServer(({ leader }) => leader.startDnsMetricsTargets),
  }),
  'node-load-balancer': on('leader', {
    when: agent.balancesOnNodes,
    needs: ['api', 'leader', 'informers'],
    start: fromServer(({ leader }) => leader.startNodeLoadBalancer),
  }),
  helm: on('leader', {
    part: 'helm',
    needs: ['certificates', 'leader'],
    start: fromServer(({ leader }) => leader.startHelmController),
    children: (controller) => controller.statuses(),
  }),
  // Without the setting, it ends after one look for what Traefik may have left.
  traefik: on('leader', {
    part: 'helm',
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startTraefikSwitch),
    health: (traefik) => traefik.problem(),
    warning: (traefik) => traefik.warning(),
  }),
  // The last of the leader's components, so that it stops first.
  'leader-requests': on('leader', {
    onUncaught: 'report',
    needs: ['leader'],
    start: ({ leader }) => ({ stop: leader.drainRequests }),
  }),
  // Below the leader's components, so that a server that stops hands over the lead first.
  leadership: on('server', {
    needs: ['store'],
    start: async (needs, context) => (await loadServer()).leader.followLeadership(needs, context, runsOnLeader),
    health: (watchdog: LeaderWatchdog) => watchdog.problem(),
  }),

  'backup-rounds': on('server', {
    when: backsUp,
    needs: ['api'],
    start: async (needs, context) => (await import('./server-backups.ts')).startRoundWatch(needs, context),
    health: (watch: RoundWatch) => watch.problem(),
  }),
  'control-access': on('server', { needs: ['store', 'api'], start: fromServer(({ control }) => control.provideApi) }),
  // These two started early, without the API. They stop here, before it.
  'snapshot-schedule': on('server', {
    onUncaught: 'report',
    when: embedsStore,
    needs: ['snapshots'],
    start({ snapshots }) {
      snapshots.poll();
      return snapshots;
    },
  }),
  control: on('server', {
    needs: ['early-control'],
    ignores: isApiError,
    async start({ 'early-control': server }) {
      await server.open();
      return server;
    },
  }),
  join: on('server', {
    needs: ['certificates', 'secrets-encryption', 'store', 'api', 'certificate-changes'],
    start: fromServer(({ control }) => control.startJoin),
    health: (join) => join.problem,
  }),
  manifests: on('server', {
    needs: ['certificates', 'store', 'api'],
    start: fromServer(({ control }) => control.startManifests),
    children: (manifests) => manifests.failures(),
  }),

  'agent-certificates': on('agent-only', { start: access.openAgentCertificates }),
  'agent-membership-check': on('agent-only', { needs: ['agent-certificates'], start: access.checkAgentMembership }),
  checkpoint: on('agent', {
    when: startsOffline,
    needs: ['store'],
    start: checkpoint.startCheckpoint,
    health: (writer) => writer.problem,
  }),
  'checkpoint-off': on('any', {
    when: (config) => !startsOffline(config) || !config.role.includes('agent'),
    start: checkpoint.discardCheckpoint,
  }),
  access: on('agent', {
    needs: ['applied-settings', 'certificates', 'api', 'agent-certificates', 'checkpoint'],
    start: (needs, context) =>
      access.recorded((isServer(context) ? access.localAccess : access.remoteAccess)(needs, context), needs.checkpoint),
  }),
  'agent-server-list': on('agent-only', {
    needs: ['agent-certificates', 'access'],
    start: access.followServersRemotely,
  }),
  'api-relay': on('agent', { needs: ['access'], start: access.startApiRelay }),
  addresses: on('agent', { start: (_, { config }) => agent.nodeIpsOf(config) }),
  tunnel: on('agent', {
    needs: ['access', 'addresses', 'agent-membership-check'],
    start: access.startTunnels,
    // A server that reaches the node directly needs none.
    warning: (tunnels) => tunnels.problem(),
  }),
  'agent-online': on('agent-only', { needs: ['access'], start: waitForServer }),

  // Above the kubelet, which asks it before a pod's containers start.
  'network-policy': on('agent', {
    part: 'network-policy',
    needs: ['access'],
    start: agent.startPolicyEnforcement,
    health: (policies) => policies.problem(),
  }),
  kubelet: on('agent', {
    needs: ['access', 'addresses', 'containerd', 'cri-dockerd', 'checkpoint'],
    start: agent.startNodeKubelet,
    health: (kubelet) => kubelet.problem(),
    children: (kubelet) => kubelet.troubledParts(),
  }),
  network: on('agent', {
    part: 'network',
    mode: 'parallel',
    needs: ['access'],
    start: (needs, context) => agent.startPodNetwork(needs, context),
    health: (network) => network.problem(),
  }),
  'cni-add-ons': on('agent', {
    part: 'network',
    mode: 'parallel',
    needs: ['kubelet'],
    start: agent.startNetworkAddOns,
    health: (addOns) => addOns.problem(),
  }),
  'disabled-network': on('agent', {
    when: (config) => isDisabled(config, 'network'),
    mode: 'parallel',
    needs: ['access'],
    start: withdrawNetworkReports,
  }),
  proxy: on('agent', {
    part: 'proxy',
    mode: 'parallel',
    needs: ['access', 'addresses'],
    start: agent.startServiceProxy,
    health: (proxy) => proxy?.problem(),
  }),
  dns: on('agent', {
    part: 'dns',
    mode: 'parallel',
    needs: ['access'],
    start: agent.startClusterDns,
    health: (dns) => dns.problem(),
    advisoryHealth: (dns) => dns.silence(),
  }),
  'network-record': on('agent', { needs: ['proxy'], start: agent.recordNetwork }),
  announcer: on('agent', {
    part: 'load-balancer',
    when: hasPool,
    needs: ['access', 'addresses', 'proxy'],
    start: agent.startAddressAnnouncer,
  }),
  haproxy: on('agent', {
    when: routes.runsHaproxy,
    needs: ['access'],
    start: routes.startRouter,
    health: (router) => router.problem(),
    advisoryHealth: (router) => router.silence(),
    children: (router) => router.configurationProblems(),
  }),
  ingress: on('agent', {
    when: routes.servesIngress,
    needs: ['access', 'haproxy'],
    start: routes.startIngressRoutes,
  }),
  gateway: on('agent', {
    when: routes.servesGateway,
    needs: ['access', 'haproxy'],
    start: routes.startGatewayRoutes,
  }),
  // HAProxy outlives balsad, and would keep the ports from another Ingress controller.
  'haproxy-off': on('agent', {
    when: (config) => !routes.runsHaproxy(config),
    start: (_, { config }) => stopHaproxy(config.dataDir, config.runDir),
  }),
  node: on('agent', { needs: ['access'], start: agent.waitUntilReady }),
} satisfies ComponentTable<NodeParts, NodeEnv>;

function runsOnLeader({ name }: ComponentStatus): boolean {
  return nodeComponents[name as keyof typeof nodeComponents]?.place === 'leader';
}
