import type { ApiAddressHolder } from '../api-address/api-address.ts';
import { isApiError } from '../apimachinery/api-error.ts';
import type { Notifier } from '../health/notifications/notifier.ts';
import { certificateWarning, snapshotWarning } from '../health/rules/host-warnings.ts';
import { certificateDates } from '../pki/certificate-dates.ts';
import { SecretsKeys } from '../secrets-encryption/secrets-keys.ts';
import { backsUp, embedsStore, type NodeRows, on, startsOffline } from './component-rows.ts';
import { fromServer } from './load-server.ts';
import { setNetworkEncryption } from './network-encryption.ts';
import { watchOptions } from './option-warnings.ts';
import { applySettings, followSettings } from './settings.ts';
import { startRestartHeartbeat } from './start-heartbeat.ts';

/** The rows that bring up the store and the API server. */
export const serverComponents = {
  // Plugins load in parallel with the store. The API waits for them, so that it admits no request without them.
  plugins: on('server', {
    mode: 'parallel',
    // Each plug-in restarts by itself, and none may take the API down.
    onUncaught: 'report',
    writes: ['plugins'],
    start: fromServer(({ plugins }) => plugins.startPlugins),
    children: (host) => host.components(),
  }),
  // A restart of this row or of `store` would take the member out of its quorum. A store that fails ends the process.
  certificates: on('server', {
    onUncaught: 'report',
    start: fromServer(({ store }) => store.openCertificates),
    health: ({ rotation }) => rotation.problem(),
    warning: ({ pki }) => certificateWarning(certificateDates({ ...pki.cas, ...pki.leaves }), Date.now()),
  }),
  'secrets-encryption': on('server', { start: (_, { config }) => new SecretsKeys(config) }),
  store: on('server', {
    onUncaught: 'report',
    needs: ['certificates'],
    writes: ['isOnlyServer', 'storeSyncs'],
    start: fromServer(({ store }) => store.startStore),
  }),
  'restart-heartbeat': on('agent', { needs: ['store'], start: startRestartHeartbeat }),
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
    reads: ['removal'],
    start: fromServer(({ control }) => control.startSnapshots),
    health: (schedule) => schedule.problem(),
    advisoryHealth: (schedule) => schedule.localProblem(),
  }),
  'early-control': on('server', {
    needs: ['certificates', 'secrets-encryption', 'store', 'snapshots'],
    ignores: isApiError,
    reads: ['servingApi', 'removal', 'kubeletDialer', 'serverSettings', 'sharedPlugins', 'plugins'],
    writes: ['acceptControl'],
    start: fromServer(({ control }) => control.startEarlyControl),
  }),
  'shared-port': on('server', {
    needs: ['certificates', 'store'],
    reads: ['acceptJoin', 'acceptControl'],
    // A restart would take the API server along.
    onUncaught: 'report',
    start: fromServer(({ api }) => api.sharePort),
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
  settings: on('server', { needs: ['store'], writes: ['serverSettings'], start: followSettings }),
  'applied-settings': on('any', { needs: ['settings', 'certificates', 'secrets-encryption'], start: applySettings }),
  options: on('any', {
    needs: ['applied-settings'],
    start: (_, { config, logger }) => watchOptions(config, logger),
    warning: (options) => options.warning(),
  }),
  'shared-plugins': on('server', {
    needs: ['plugins', 'store'],
    writes: ['sharedPlugins'],
    start: fromServer(({ plugins }) => plugins.sharePlugins),
    children: (shared) => shared.problems(),
  }),
  api: on('server', {
    needs: ['applied-settings', 'shared-port', 'plugins', 'certificates', 'store', 'secrets-encryption'],
    ignores: isApiError,
    reads: ['isLeader', 'removal', 'leaderWatchdog'],
    writes: ['servingApi'],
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
  health: on('server', {
    needs: ['certificates', 'store'],
    reads: ['serverSettings', 'plugins', 'servingApi', 'leaderObjects'],
    start: fromServer(({ control }) => control.startHealthMonitor),
  }),
  'node-metrics': on('server', {
    needs: ['api', 'health'],
    reads: ['isLeader'],
    start: fromServer(({ api }) => api.startNodeMetrics),
  }),
  'old-agents': on('server', { needs: ['certificates', 'api'], start: fromServer(({ api }) => api.refuseOldAgents) }),
  'server-list': on('server', { needs: ['certificates', 'api'], start: fromServer(({ api }) => api.followServerList) }),
  'certificate-changes': on('server', {
    needs: ['certificates', 'api'],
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
} satisfies NodeRows;

/** The rows that serve `balsactl`, joining nodes and the manifest directory. */
export const controlComponents = {
  'backup-cache': on('server', {
    when: backsUp,
    needs: ['api'],
    start: async (_, context) => (await import('./server-backups.ts')).limitResticCache(context),
  }),
  'control-access': on('server', {
    needs: ['store', 'api'],
    reads: ['servingApi'],
    writes: ['removal', 'kubeletDialer'],
    start: fromServer(({ control }) => control.provideApi),
  }),
  // These two components started early, without the API. They are listed here so that they stop before the API does.
  'snapshot-schedule': on('server', {
    onUncaught: 'report',
    when: embedsStore,
    needs: ['snapshots'],
    start({ snapshots }) {
      snapshots.poll();
      return snapshots;
    },
    warning: (schedule) => snapshotWarning(schedule.areOnOneDisk(), schedule.areExposed()),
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
    writes: ['acceptJoin'],
    start: fromServer(({ control }) => control.startJoin),
    health: (join) => join.problem,
  }),
  notifications: on('server', {
    when: (config) => config.notifyUrl !== '' || config.heartbeatUrl !== '',
    needs: ['store', 'settings', 'applied-settings', 'health'],
    reads: ['isLeader'],
    async start({ store: { running }, settings, health: observe }, { config, state, logger }) {
      const { Notifier } = await import('../health/notifications/notifier.ts');
      const clusterName = (): string => settings?.clusterNameIn(config) ?? config.nodeName;
      return new Notifier({ config, running, clusterName, observe, isLeader: () => state.isLeader, logger });
    },
    health: (notifier: Notifier) => notifier.problem(),
  }),
  manifests: on('server', {
    needs: ['store', 'api'],
    reads: ['servingApi'],
    start: fromServer(({ control }) => control.startManifests),
    children: (manifests) => manifests.failures(),
  }),
} satisfies NodeRows;
