import { isDisabled } from '../config/parts.ts';
import { usesOwnContainerd } from '../config/runtime-options.ts';
import { stopHaproxy } from '../haproxy/haproxy.ts';
import { certificateWarning, diskWarning, nodejsWarning } from '../health/rules/host-warnings.ts';
import { watchUnreadableFiles } from '../host/unreadable-files.ts';
import { repairCopiedData } from '../kubelet/copied-data.ts';
import { kubeletLinkOf, linkKubeletDirectory } from '../kubelet/customary-link.ts';
import { startMarkerProcess } from '../kubelet/marker-process.ts';
import { warningOf } from '../lib/components/component.ts';
import { canUseFallbackAddress, holdFallbackAddress } from '../network/fallback-address.ts';
import { certificateDates } from '../pki/certificate-dates.ts';
import * as agent from './agent.ts';
import * as access from './agent-access.ts';
import { changeRuntime } from './change-runtime.ts';
import * as checkpoint from './checkpoint.ts';
import { hasPool, isServer, type NodeRows, on, startsOffline } from './component-rows.ts';
import { removeDisabledParts, withdrawNetworkReports } from './disabled-parts.ts';
import { watchDisks } from './disks.ts';
import { prepareNetworkEncryption } from './network-encryption.ts';
import { waitForServer } from './offline.ts';
import { guardPods } from './pod-guard.ts';
import * as routes from './routes.ts';

/** The rows that prepare the host and start the container runtime. They need no API. */
export const hostComponents = {
  'k3s-config': on('any', {
    when: (config) => (config.k3s?.notes.length ?? 0) > 0,
    start: (_, { config }) => config.k3s?.notes.map(({ source }) => source),
    warning: (sources) => `not honoured: ${sources?.join(', ')}; balsactl doctor on this node says why`,
  }),
  nodejs: on('any', { start: () => process.versions.node, warning: nodejsWarning }),
  disks: on('any', {
    reads: ['storeSyncs'],
    start: (_, { config, logger, state }) => watchDisks(config.dataDir, logger, () => state.storeSyncs),
    advisoryHealth: (disks) => disks.problem(),
    warning: (disks) => diskWarning(disks.filling()) ?? warningOf('SlowDisk', disks.warning()),
  }),
  'data-files': on('any', {
    start: (_, { config, logger }) => watchUnreadableFiles(config.dataDir, logger),
    advisoryHealth: (files) => files.problem(),
  }),
  'network-guard': on('agent', { start: prepareNetworkEncryption }),
  'pod-guard': on('agent', { start: guardPods }),
  'fallback-address': on('agent', { when: canUseFallbackAddress, start: holdFallbackAddress }),
  'runtime-change': on('agent', { start: changeRuntime }),
  'kubelet-link': on('agent', {
    start: (_, { config, logger }) => linkKubeletDirectory(kubeletLinkOf(config.dataDir), logger),
  }),
  'copied-data': on('agent', {
    start: (_, { config, logger }) => repairCopiedData(config.dataDir, logger),
    warning: (copied) => copied.warning(),
  }),
  'kubelet-marker': on('agent', {
    when: (config) => kubeletLinkOf(config.dataDir) !== undefined,
    start: (_, { logger }) => startMarkerProcess(logger),
  }),
  // containerd takes a second to start, so it starts in parallel with the store and the API.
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
} satisfies NodeRows;

/** The rows that reach the API as a node, and run its pods and their network. */
export const agentComponents = {
  'agent-certificates': on('agent-only', {
    start: access.openAgentCertificates,
    warning: ({ pairs }) => certificateWarning(certificateDates(pairs), Date.now()),
  }),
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
    needs: ['access', 'addresses', 'containerd', 'cri-dockerd', 'checkpoint', 'disks'],
    reads: ['isOnlyServer'],
    start: agent.startNodeKubelet,
    health: (kubelet) => kubelet.problem(),
    warning: (kubelet) => diskWarning(kubelet.fillingDisks?.() ?? []),
    children: (kubelet) => kubelet.troubledParts(),
  }),
  reachability: on('agent', { needs: ['access'], start: agent.startReachabilityJudge }),
  network: on('agent', {
    part: 'network',
    mode: 'parallel',
    needs: ['access', 'reachability'],
    start: (needs, context) => agent.startPodNetwork(needs, context),
    health: (network) => network?.problem(),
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
    needs: ['access', 'addresses', 'reachability'],
    start: agent.startServiceProxy,
    health: (proxy) => proxy?.problem(),
  }),
  dns: on('agent', {
    part: 'dns',
    mode: 'parallel',
    needs: ['access', 'reachability'],
    start: agent.startClusterDns,
    health: (dns) => dns.problem(),
    advisoryHealth: (dns) => dns.silence(),
  }),
  'network-record': on('agent', { needs: ['proxy'], start: agent.recordNetwork }),
  announcer: on('agent', {
    part: 'load-balancer',
    when: hasPool,
    needs: ['access', 'addresses', 'network', 'proxy', 'reachability'],
    start: agent.startAddressAnnouncer,
  }),
  // From here to its stop, the kubelet renews the Lease, and the announcer the pool addresses.
  'restart-heartbeat-off': on('agent', {
    needs: ['restart-heartbeat'],
    start({ 'restart-heartbeat': heartbeat }, { onStop }) {
      heartbeat.onStarted();
      onStop(() => heartbeat.onStopping());
    },
  }),
  haproxy: on('agent', {
    when: routes.runsHaproxy,
    needs: ['access', 'reachability'],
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
} satisfies NodeRows;
