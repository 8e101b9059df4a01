import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import type { RouteStatusWriter } from '../haproxy/serving-nodes.ts';
import type { LeaderWatchdog } from '../leader-election/leader-watchdog.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import * as agent from './agent.ts';
import { backsUp, hasPool, type NodeRows, on, usesEtcd } from './component-rows.ts';
import { deleteObjectsOfDisabledParts } from './disabled-parts.ts';
import { fromServer, loadServer } from './load-server.ts';
import * as routes from './routes.ts';

const disablesParts = (config: Config): boolean => (config.disable ?? []).length > 0;

/** The rows that run on the leader, between those that decide which server leads. */
export const leaderComponents = {
  // Above the leader's components, so that a server that stops releases the Lease after them.
  'leader-election': on('server', {
    when: usesEtcd,
    needs: ['store', 'api'],
    start: fromServer(({ leader }) => leader.startLeaderElection),
  }),
  'import-hold': on('server', {
    needs: ['store'],
    writes: ['isPausedByImport'],
    start: fromServer(({ imports }) => imports.followImportHold),
    health: (hold) => hold.problem,
  }),
  leader: on('leader', {
    needs: ['store', 'api', 'import-hold'],
    start: fromServer(({ leader }) => leader.becomeLeader),
  }),
  migrations: on('leader', {
    needs: ['certificates', 'store', 'leader'],
    start: fromServer(({ leader }) => leader.startMigrations),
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
  informers: on('leader', {
    needs: ['leader'],
    writes: ['leaderObjects'],
    start: fromServer(({ leader }) => leader.createControllerInformers),
  }),
  'server-labels': on('leader', {
    needs: ['store', 'leader', 'informers'],
    start: fromServer(({ leader }) => leader.startServerLabels),
  }),
  'foreign-mirror-pods': on('leader', {
    when: (config) => config.strictNamespaces,
    needs: ['leader', 'informers'],
    start: fromServer(({ leader }) => leader.startMirrorPodCleaner),
  }),
  'volume-operations': on('leader', {
    needs: ['certificates', 'store', 'api', 'leader', 'informers'],
    start: fromServer(({ volumes }) => volumes.startVolumeOperations),
  }),
  'volume-backups': on('leader', {
    when: backsUp,
    needs: ['certificates', 'store', 'api', 'leader', 'informers'],
    start: async (needs, context) => (await import('./server-backups.ts')).startVolumeBackups(needs, context),
    children: (backups: { statuses(): ComponentStatus[] }) => backups.statuses(),
  }),
  'missing-backups': on('leader', {
    part: 'controllers',
    when: (config) => !backsUp(config),
    needs: ['informers'],
    start: fromServer(({ volumes }) => volumes.watchMissingBackups),
    warning: (watch) => watch.warning(),
  }),
  'node-loss': on('leader', {
    part: 'controllers',
    needs: ['certificates', 'api', 'leader', 'informers'],
    start: fromServer(({ nodeLoss }) => nodeLoss.startNodeLossMonitor),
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
    warning: (writer: RouteStatusWriter) => writer.warning(),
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
    warning: (writer: RouteStatusWriter) => writer.warning(),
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
  'dns-service': on('leader', {
    part: 'dns',
    needs: ['leader'],
    start: fromServer(({ leader }) => leader.startDnsService),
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
    writes: ['isLeader', 'leaderWatchdog'],
    start: async (needs, context) => (await loadServer()).leader.followLeadership(needs, context, runsOnLeader),
    health: (watchdog: LeaderWatchdog) => watchdog.problem(),
  }),
} satisfies NodeRows;

/** The leader's rows that need one of the agent's, and so come after those. They write nothing to the store. */
export const leaderAgentComponents = {
  'leader-suspicions': on('leader', {
    part: 'controllers',
    when: (config) => config.fastFailover,
    needs: ['leader', 'informers', 'controllers', 'reachability'],
    start: fromServer(({ suspicions }) => suspicions.startLeaderSuspicions),
  }),
} satisfies NodeRows;

function runsOnLeader(name: string): boolean {
  return leaderComponents[name as keyof typeof leaderComponents]?.place === 'leader';
}
