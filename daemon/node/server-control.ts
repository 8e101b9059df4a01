import { join } from 'node:path';
import { authenticated } from '../api/authentication/authenticator.ts';
import { ApiCallFilters, type ServingApi } from '../api/filters/call-filters.ts';
import { apiError } from '../apimachinery/api-error.ts';
import type { Config } from '../config/config.ts';
import type { ControlServerOptions } from '../control-api/control-server.ts';
import { openControlEarly } from '../control-api/early-control.ts';
import { type ClusterStore, isExternal, requireEmbedded } from '../external-etcd/cluster-store.ts';
import { type Observe, observe } from '../health/monitor.ts';
import { type Server, serverStatus } from '../health/server-status.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { hostOf, isWildcard } from '../lib/host-port.ts';
import { isIpv6 } from '../lib/ip.ts';
import { version } from '../lib/version.ts';
import { recordsInStore } from '../manifests/applied-records.ts';
import { ManifestDirectory } from '../manifests/manifest-directory.ts';
import { claimManifest } from '../manifests/manifest-versions.ts';
import { storeJoinSecrets } from '../membership/join/join-secrets.ts';
import { startJoinServer } from '../membership/join/join-server.ts';
import type { LivePki } from '../pki/live-pki.ts';
import { inProcessCaller, type RestCaller, type RestEndpoint } from '../rpc/rest-caller.ts';
import type { RunningSchedule } from '../snapshots/snapshot-schedule.ts';
import { startSnapshotSchedule } from '../snapshots/snapshot-schedule.ts';
import { live } from '../transport/tls/live.ts';
import { readState } from '../volumes/backups/rules/backup-state.ts';
import { type Kubelets, nodeTrash, runCallersJob } from '../volumes/entries/leader/index.ts';
import { auditOptionsOf } from './audit-options.ts';
import { administrator } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { clientTlsOf, gatewaySecretOf } from './server-api.ts';
import { openKubelets } from './server-kubelets.ts';
import { reportOf } from './support/report.ts';

export type EarlyControl = ReturnType<typeof openControlEarly>;

export const ownApi = (config: Config, pki: LivePki): RestEndpoint => ({
  host: isWildcard(config.bindAddress) ? '127.0.0.1' : config.bindAddress,
  // A test cluster learns it when the API server listens.
  get port() {
    return config.apiPort;
  },
  tls: clientTlsOf(pki, pki.leaves.admin),
});

export function startSnapshots(
  { store }: NodeNeeds<'store'>,
  { config, state, logger }: NodeContext<'removal'>,
): RunningSchedule {
  const embedded = requireEmbedded(store.running, 'snapshots');
  return startSnapshotSchedule({ client: () => state.removal?.client, store: embedded, config, logger });
}

const serverOf = (
  store: ClusterStore,
  { config, node, state }: Pick<NodeContext<'serverSettings' | 'plugins' | 'servingApi'>, 'config' | 'node' | 'state'>,
): Server => ({
  store,
  version,
  // A server that waits for a file of the settings says so before that row runs.
  components: () => [...node.components(), ...(state.serverSettings?.problems() ?? [])],
  plugins: () => ({ directory: config.pluginDir, items: state.plugins?.status() ?? [] }),
  isApiReady: () => state.servingApi?.isReady() === true,
});

function servingApiIn({ servingApi }: { readonly servingApi: ServingApi | undefined }): ServingApi {
  if (servingApi === undefined) throw apiError('ServiceUnavailable', 'the API server is restarting');
  return servingApi;
}

function administratorCaller(name: string, state: { readonly servingApi: ServingApi | undefined }): RestCaller {
  const user = authenticated({ ...administrator, name });
  return inProcessCaller(user, () => servingApiIn(state).connect({ user }));
}

export function startHealthMonitor(
  { store, certificates: { pki } }: NodeNeeds<'store' | 'certificates'>,
  { config, node, state }: NodeContext<'serverSettings' | 'plugins' | 'servingApi' | 'leaderObjects'>,
): Observe {
  const server = serverOf(store.running, { config, node, state });
  const caller = administratorCaller('system:balsa-health', state);
  const access = { tls: clientTlsOf(pki, pki.leaves.admin), config };
  return () => observe({ server, caller, access, objects: state.leaderObjects });
}

export function startEarlyControl(
  needs: NodeNeeds<'certificates' | 'secrets-encryption' | 'store' | 'snapshots'>,
  {
    config,
    node,
    state,
    log,
    onStop,
  }: NodeContext<
    'servingApi' | 'removal' | 'kubeletDialer' | 'serverSettings' | 'sharedPlugins' | 'plugins',
    'acceptControl'
  >,
): EarlyControl {
  const { pki, removedNodes } = needs.certificates;
  const externalIp = config.nodeExternalIp.find((ip) => !isIpv6(ip) && ip !== config.nodeIp);
  const filters = new ApiCallFilters({
    trust: live({ clientCa: () => pki.cas.ca.cert, isRevoked: () => removedNodes.isRevoked }),
    api: () => state.servingApi,
    audit: () => auditOptionsOf(config),
    logger: log('control'),
  });
  onStop(() => filters.stop());
  const server = serverOf(needs.store.running, { config, node, state });
  const dialerFor: Kubelets['dialerFor'] = (name, address) => {
    if (state.kubeletDialer === undefined) throw apiError('ServiceUnavailable', 'this server is starting');
    return state.kubeletDialer(name, address);
  };
  const kubeletsFor = openKubelets(clientTlsOf(pki, pki.leaves.admin), dialerFor, { config, onStop });
  const control = openControlEarly({
    config,
    snapshots: needs.snapshots,
    listen: { host: config.bindAddress, port: config.controlPort },
    tls: live<ControlServerOptions['tls']>({
      cert: () => pki.leaves.control.cert,
      key: () => pki.leaves.control.key,
      clientCa: () => pki.cas.ca.cert,
      renewals: () => pki.renewals,
    }),
    access: {
      tls: clientTlsOf(pki, pki.leaves.admin),
      config,
      kubeletDialer: (name, address) => state.kubeletDialer?.(name, address),
    },
    store: needs.store.running,
    rotation: needs.certificates.rotation,
    filters,
    removal: () => state.removal,
    components: server.components,
    settings: () => state.serverSettings,
    sharedPlugins: () => state.sharedPlugins,
    ownReport: (request) => reportOf({ config, env: process.env, components: node.components }, request),
    trashOfNodes: (client) => nodeTrash(kubeletsFor(client), () => gatewaySecretOf(pki)),
    runVolumeJob: (client, job, caller, signal) => runCallersJob(kubeletsFor(client), job, caller, signal),
    async trySettings(settings, changed) {
      const { clusterOf } = await import('../health/notifications/receiver.ts');
      const { trySettings } = await import('./try-settings.ts');
      const name = state.serverSettings?.clusterNameIn(settings.config) ?? config.nodeName;
      return trySettings(settings, changed, {
        cluster: clusterOf(needs.store.running.clusterId, name),
        async readBackupState() {
          if (state.removal === undefined) throw new Error('the API server is restarting');
          return readState(state.removal.client);
        },
      });
    },
    async testNotifications(settings) {
      const { clusterOf, testReceivers } = await import('../health/notifications/receiver.ts');
      const stored = await settings.storedConfig();
      const cluster = clusterOf(needs.store.running.clusterId, settings.clusterNameIn(stored));
      return { answers: await testReceivers(stored, cluster, new AbortController().signal) };
    },
    async status(caller, request) {
      const { reply, judgement } = await serverStatus(server, caller, request);
      return { ...reply, judgement: JSON.stringify(judgement) };
    },
    secretsKeys: needs['secrets-encryption'],
    joinAddress: `${config.nodeIp}:${config.apiPort}`,
    externalJoinAddress: externalIp && `${externalIp}:${config.apiPort}`,
    version,
    logger: log('control'),
  });
  state.acceptControl = control.accept;
  return control;
}

/** Gives the API to the control server and the snapshot schedule, which start without it. */
export function provideApi(
  { store, api }: NodeNeeds<'store' | 'api'>,
  { config, state, onStop }: NodeContext<'servingApi', 'removal' | 'kubeletDialer'>,
): void {
  const serving = (): ServingApi => servingApiIn(state);
  state.removal = {
    client: api.clientFor(administrator),
    store: store.running,
    forgetServer: (address) => api.forgetServer(address),
    ownName: config.nodeName,
    fastFailover: config.fastFailover,
    images: {
      list: async (node, signal) => (await import('./server-image-copy.ts')).listImagesOn(serving(), node, signal),
      copy: async (transfer, signal) => (await import('./server-image-copy.ts')).copyImage(serving(), transfer, signal),
    },
    unsharedBackupDirectory: async () => (await import('./server-backup-directory.ts')).unsharedBackupDirectory(config),
  };
  state.kubeletDialer = api.kubeletDialer;
  onStop(() => {
    state.removal = undefined;
    state.kubeletDialer = undefined;
  });
}

export async function startJoin(
  needs: NodeNeeds<'certificates' | 'secrets-encryption' | 'store' | 'api' | 'certificate-changes'>,
  { config, settings, state, servers, logger }: NodeContext<never, 'acceptJoin'>,
): Promise<Stoppable & { readonly problem: string | undefined }> {
  const client = needs.api.clientFor(administrator);
  const { hasProviderConfig, set } = needs['secrets-encryption'];
  const isReadableInEtcd = isExternal(needs.store.running) && !hasProviderConfig && set.active === '';
  // Before the first join: a waiting node takes a refusal as final.
  const problem = await storeJoinSecrets({ files: config, client, isReadableInEtcd, logger });
  const server = await startJoinServer({
    recordCall: needs.api.recordCall,
    storedSettings: () => settings.remembered.values,
    config,
    pki: needs.certificates.pki,
    removedNodes: needs.certificates.removedNodes,
    natAddressOf(name) {
      const source = needs.api.natAddressOf(name);
      // A tunnel that another server has forwarded does not tell the node's site.
      return servers.some((url) => hostOf(url) === source) ? undefined : source;
    },
    secretsKeys: needs['secrets-encryption'],
    client,
    store: needs.store.running,
    logger,
  });
  state.acceptJoin = server.accept;
  return { ...server, problem };
}

/** Manifests are applied in the API's wire form, where discovery knows every version of every kind. */
export function startManifests(
  { store }: NodeNeeds<'store' | 'api'>,
  { config, state, logger }: NodeContext<'servingApi'>,
): ManifestDirectory {
  return new ManifestDirectory({
    directory: config.manifestsDir || join(config.dataDir, 'manifests'),
    claim: (manifest, isRewritten) => claimManifest(store.running.store, config.nodeName, manifest, isRewritten),
    records: recordsInStore(() => store.running.store),
    create: !config.manifestsDir,
    api: administratorCaller('system:balsa-manifests', state),
    logger,
  });
}
